import type { Command } from 'commander';
import type { ApiClient } from '@muster/client/client';
import { closestWordWithin } from '@muster/core/text/suggestions';
import type { MachineBody } from '@muster/protocol/bodies';
import { UsageError } from '@muster/cli-base/args/errors';
import { collectRepeatedOption } from '@muster/cli-base/args/option-values';
import { findMachines, withMachineOption } from '@muster/cli-base/connection/find-machine';

export interface FilterOptions {
  /** The names of machines as the user typed them. */
  readonly machine?: readonly string[];
  readonly state?: readonly string[];
}

/** All load and active states, and the most common sub states. @see systemctl(1), --state=help */
export const commonUnitStates = (
  'loaded not-found bad-setting error masked active reloading inactive failed activating ' +
  'deactivating pending running exited dead auto-restart start-pre stop-sigterm waiting listening elapsed ' +
  'unhealthy kept start start-post stop stop-post reload mounted plugged'
).split(' ');

/** Adds the option --state, which can be repeated. @param words - describes the possible states */
export function withStateFilterOption(command: Command, words: string): Command {
  const help = `only those in these states: ${words}`;
  return command.option('--state <states>', help, collectRepeatedOption);
}

/** Adds the options --machine and --state to a list of units. */
export function withUnitFilters(command: Command, words: string): Command {
  withMachineOption(command, 'only units on this machine (repeatable)');
  return withStateFilterOption(command, words);
}

/**
 * Returns the states that --state names; null for all states.
 * @param known - all possible states. If absent, any word is accepted, because systemd may have
 *   states that muster does not know.
 * @throws {UsageError}
 */
export function parseStateFilter(
  { state }: FilterOptions,
  known?: readonly string[],
): ReadonlySet<string> | null {
  if (state === undefined) return null;
  const words = state.flatMap((each) => each.split(',')).map((word) => word.trim());
  const invalid = words.find((word) => word === '' || known?.includes(word) === false);
  if (invalid === undefined) return new Set(words);
  const choice = known === undefined ? '' : `; there are ${known.join(', ')}`;
  throw new UsageError(`--state "${invalid}" is no state${choice}`);
}

/** Warns of unknown states. They are no error, because systemd has more states than muster knows. */
export function misspeltStateWarnings(options: FilterOptions): string[] {
  return [...(parseStateFilter(options) ?? [])].flatMap((word) => {
    const near = closestWordWithin(word, commonUnitStates, 2);
    const advice = near === null ? 'try active, failed or unhealthy' : `did you mean ${near}?`;
    return near === word ? [] : `warning: --state "${word}" is not a known state; ${advice}`;
  });
}

/** The machines that a list needs. */
export interface MachinesForList {
  /** The present machines. Empty if the list neither shows machines nor is filtered by them. */
  readonly machines: readonly MachineBody[];
  /** The ids of the machines that --machine names; null for all. */
  readonly chosenIds: ReadonlySet<string> | null;
}

/** @throws {CommandFailedError} if --machine names no machine, or more than one */
export async function fetchMachinesForList(
  client: ApiClient,
  isShown: boolean,
  { machine }: FilterOptions,
): Promise<MachinesForList> {
  const machines = isShown || machine !== undefined ? await client.machines() : [];
  if (machine === undefined) return { machines, chosenIds: null };
  return { machines, chosenIds: new Set(await findMachines(client, machine, machines)) };
}

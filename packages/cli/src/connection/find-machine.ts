import type { ApiClient } from '@muster/client';
import type { HomesBody, MachineBody, MachinesBody } from '@muster/protocol';
import type { Command } from 'commander';
import { OperationError } from '../args/errors.ts';

/** The help text for the ways to name a machine. */
export const machineWords = 'host name, address, or the beginning of the id';

/** Adds the option --machine, which can be repeated. */
export function withMachines(command: Command, description: string): Command {
  return command.option('--machine <machine>', `${description}: ${machineWords}`, collect);
}

/** Collects the values of an option that can be repeated. */
export function collect(value: string, before: readonly string[] | undefined): readonly string[] {
  return [...(before ?? []), value];
}

/**
 * Finds a machine by the beginning of its id, its host name or its address, and returns its id. A
 * complete id is returned as it is, even if no such machine is present.
 * @throws {OperationError} if no machine or more than one matches
 */
export async function findMachine(client: ApiClient, text: string): Promise<string> {
  const [id] = await findMachines(client, [text]);
  if (id === undefined) throw new OperationError(`no machine is "${text}"`);
  return id;
}

/** Does the same for several machines, and returns each id once. @throws {OperationError} */
export async function findMachines(
  client: ApiClient,
  texts: readonly string[],
): Promise<readonly string[]> {
  const machines = texts.every(isCompleteId) ? [] : await client.machines();
  return chooseMachines(texts, machines);
}

/** Returns a function that gives the host name of a machine, or its id if it is not present. */
export async function readHostnames(client: ApiClient): Promise<(id: string) => string> {
  const hostnames = new Map((await client.machines()).map(({ id, hostname }) => [id, hostname]));
  return (id) => hostnames.get(id) ?? id;
}

/**
 * @param machines - the machines that are present
 * @throws {OperationError} if no machine or more than one matches a text
 */
export function chooseMachines(
  texts: readonly string[],
  machines: readonly Pick<MachineBody, 'id' | 'hostname' | 'address'>[],
): readonly string[] {
  const ids = texts.map((text) => {
    if (isCompleteId(text)) return text;
    const found = machines.filter((machine) => matchesMachine(machine, text));
    const [machine, ...others] = found;
    if (machine === undefined) throw new OperationError(`no machine is "${text}"`);
    if (others.length === 0) return machine.id;
    throw new OperationError(
      `several machines are "${text}": ${found.map(({ id }) => id).join(', ')}`,
    );
  });
  return [...new Set(ids)];
}

/** The help text for absent machines: their host names and addresses are not known any more. */
export const machineIdWords = 'machine id, or its beginning';

/**
 * Finds machines by the beginning of their ids, like `chooseMachines`, but absent ones too.
 * Machines that are present are also returned, so that the caller can explain why it refuses them.
 * @param homes - their machines are found as well, also by host name
 * @throws {OperationError} if no machine or more than one matches a text
 */
export function chooseAbsent(
  texts: readonly string[],
  { machines, absent }: Pick<MachinesBody, 'machines' | 'absent'>,
  homes: HomesBody['homes'] = [],
): readonly string[] {
  const names = new Map(absent.map(({ id }) => [id, '']));
  for (const { machine, hostname } of homes) names.set(machine, hostname ?? '');
  for (const { id } of machines) names.delete(id);
  const gone = [...names].map(([id, hostname]) => ({ id, hostname, address: null }));
  return chooseMachines(texts, [...machines, ...gone]);
}

function isCompleteId(text: string): boolean {
  return /^[0-9a-f]{32}$/.test(text);
}

export function matchesMachine(
  { id, hostname, address }: Pick<MachineBody, 'id' | 'hostname' | 'address'>,
  text: string,
): boolean {
  return (text.length >= 4 && id.startsWith(text)) || hostname === text || address === text;
}

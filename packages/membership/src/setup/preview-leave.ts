import { currentFactsOf } from '@muster/core/data/directories';
import { shortList } from '@muster/core/text/first-few';
import type { EtcdConnection } from './connection.ts';
import { localApiClient } from './services.ts';
import type { Setup } from './setup.ts';

/** Returns a warning if sticky units, also stopped ones, have their data here, and otherwise null. */
export async function stickyUnitsWarning(
  { facts }: Setup,
  { registry }: EtcdConnection,
): Promise<string | null> {
  const snapshot = (await registry.units.cluster()).snapshot();
  const pinned = [...snapshot.pins.values()]
    .filter(({ unit, machine }) => machine === facts.id && currentFactsOf(snapshot, unit).isSticky)
    .map(({ unit }) => unit);
  if (pinned.length === 0) return null;
  return `warning: the data of ${shortList(pinned.sort())} stay here. To take them along first: musterctl move UNIT MACHINE`;
}

/** Prints what a drain would do with each unit of this machine. */
export async function printDrainPreview(setup: Setup): Promise<void> {
  const { units } = await localApiClient(setup).drainStatus(setup.facts.id);
  const effects = {
    moves: 'moves',
    goes: 'moves',
    waits: 'moves',
    stays: 'is stopped',
    held: 'cannot move',
    failed: 'cannot move',
  };
  for (const { unit, type, reason } of units)
    setup.say(`${unit} ${effects[type]}${reason === null ? '' : `: ${reason}`}`);
}

import { isDown } from '@muster/core/status/activity';
import { shortList } from '@muster/core/text/first-few';
import { unitFactsIn } from '@muster/core/unit-facts/unit-facts';
import type { EtcdConnection } from './connection.ts';
import { localApiClient } from './services.ts';
import type { Setup } from './setup.ts';

/** Returns a warning if sticky units run on this machine, and otherwise null. */
export async function stickyUnitsWarning(
  { facts }: Setup,
  { registry }: EtcdConnection,
): Promise<string | null> {
  const snapshot = (await registry.units.cluster()).snapshot();
  const running = [...snapshot.states.values()]
    .flatMap((byMachine) => byMachine.get(facts.id) ?? [])
    .filter((state) => !isDown(state) && unitFactsIn(snapshot, state.unit, state.hash).isSticky)
    .map(({ unit }) => unit);
  if (running.length === 0) return null;
  return `warning: this stops ${shortList(running.sort())}, whose data stay here (Sticky=yes). To take them along first: musterctl move --with-data UNIT MACHINE`;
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

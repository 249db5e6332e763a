import { revokeCertificates } from '@muster/control/access/revoke';
import { forgetMachine } from '@muster/control/machines/write-losses';
import { requestDrain } from '@muster/control/machines/write-maintenance';
import type { DepartureStep, Roster } from '@muster/registry/members/roster';
import { etcdUserOf } from '@muster/trust/names';
import type { MemberContext } from './member-context.ts';

interface DepartureParts extends MemberContext {
  readonly signal: AbortSignal;
}

/**
 * Runs on the leader, and drains or removes machines that leave, which they may not do themselves.
 * A request is deleted last, so that the next leader repeats interrupted work.
 */
export async function processLeaveRequests(parts: DepartureParts, roster: Roster): Promise<void> {
  // A server is removed only after it has left the list of etcd's servers.
  const due = [...roster.departures].filter(
    ([id, step]) =>
      step === 'drain' ||
      (step === 'remove' && !roster.servers.some(({ machine }) => machine === id)),
  );
  const results = await Promise.allSettled(due.map(([id, step]) => serve(parts, id, step)));
  for (const result of results) if (result.status === 'rejected') throw result.reason;
}

async function serve(parts: DepartureParts, machine: string, step: DepartureStep): Promise<void> {
  const { admin, registry, membership, clock, log, signal } = parts;
  const holder = await registry.access.holder(machine);
  const origin = { by: `root@${holder?.hostname ?? machine}`, at: clock.now() };
  const writer = { units: registry.units, clock, origin, signal };
  if (step === 'drain') await requestDrain(writer, machine, {});
  else {
    const { machines } = (await registry.units.cluster()).snapshot();
    // A machine that is still present loses its access all the same, and then its lease.
    if (!machines.has(machine)) await forgetMachine(writer, machine);
    if (holder !== null) {
      await revokeCertificates({ registry: registry.access }, machine, { origin, why: 'revoked' });
      if (membership.etcd === null) await admin.users.remove(etcdUserOf(holder));
    }
    // Delete the presence record. A later pass then finds the machine absent, and forgets it.
    if (machines.has(machine)) return admin.roster.endPresence(machine);
    log.info({ machine }, 'a machine has left the cluster');
  }
  await admin.roster.endDeparture(machine);
}

import type { ClusterSnapshot, Machine } from '@muster/core';
import type { DrainBody } from '@muster/protocol';
import type { ApiContext, WriteContext } from '../http/context.ts';
import { HttpError } from '../http/http-error.ts';
import { renderDrain } from '../render/drain.ts';
import { machineToRebootOrError, rebootRecord } from './write-reboot.ts';

interface Asked {
  readonly machine: string;
  readonly isForced: boolean;
  /** All machines that are to be rebooted. The plan moves no units to them. */
  readonly rebooted: readonly string[];
}

/** Previews the reboot of a machine with the leader's own decision logic. Nothing is written. */
export async function planReboot(
  context: ApiContext,
  writer: WriteContext,
  snapshot: ClusterSnapshot,
  asked: Asked,
): Promise<DrainBody> {
  const { explainer, clock } = context;
  const { machine: id, isForced, rebooted } = asked;
  const known = snapshot.machines.get(id);
  const etcdMembers = known && (await membersOn(context, known));
  const isNeeded = etcdMembers !== undefined && etcdMembers.length > 0;
  const members = isNeeded ? await context.members?.probe().catch(() => null) : null;
  const now = { at: clock.now(), members: members ?? null };
  // Take a new snapshot after the wait, because the view changes the maps of the old one in place.
  const latest = (await context.units.cluster()).snapshot();
  const others = rebooted.filter((each) => each !== id);
  const plan = renderDrain(withReboots(latest, others, { writer, isForced }), explainer, asked);
  const refusal = machineToRebootOrError(latest, id);
  if (refusal instanceof HttpError) return { ...plan, obstacle: refusal.message };
  if (latest.leader === null) return { ...plan, obstacle: 'there is no leader' };
  const requested = withReboots(withMembers(latest, id, etcdMembers), [id], { writer, isForced });
  const step = explainer.reboots(requested, now).get(id);
  return { ...plan, obstacle: step?.isWaiting === true ? step.why : null };
}

/**
 * Returns the ids of a machine's members of etcd, or undefined if they are unknown. The machine's
 * own record has them only when it needs a reboot.
 */
async function membersOn(
  context: ApiContext,
  machine: Machine,
): Promise<readonly string[] | undefined> {
  if (machine.system?.etcdMembers !== undefined) return machine.system.etcdMembers;
  return context.membersOn?.(machine).catch(() => undefined);
}

function withMembers(
  snapshot: ClusterSnapshot,
  id: string,
  etcdMembers: readonly string[] | undefined,
): ClusterSnapshot {
  const machine = snapshot.machines.get(id);
  if (machine?.system === undefined || etcdMembers === undefined) return snapshot;
  const system = { ...machine.system, etcdMembers };
  return { ...snapshot, machines: new Map(snapshot.machines).set(id, { ...machine, system }) };
}

function withReboots(
  snapshot: ClusterSnapshot,
  ids: readonly string[],
  { writer, isForced }: { readonly writer: WriteContext; readonly isForced: boolean },
): ClusterSnapshot {
  const maintenance = new Map(snapshot.maintenance);
  for (const id of ids) {
    const machine = snapshot.machines.get(id);
    if (machine === undefined) continue;
    const record = rebootRecord(writer, snapshot, machine, isForced);
    maintenance.set(id, { ...record, machine: id, modRevision: snapshot.revision });
  }
  return { ...snapshot, maintenance };
}

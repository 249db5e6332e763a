import { clockTime } from '../evidence.ts';
import type { Evidence, Note, PastRestore, Process, StoreChange, Violation } from '../evidence.ts';
import { endsAllProcessesOn, machinesOf } from '../faults/fault.ts';
import { longRunning } from '../units.ts';
import { wasAsked } from './losses.ts';

/** Returns the processes that ran when a restore began, and that it has to leave alone. */
export function processesAt(
  { processes, cast }: Evidence,
  { from }: PastRestore,
): readonly Process[] {
  const names = cast
    .filter(({ kind }) => longRunning.includes(kind) && kind !== 'exclusive')
    .map(({ name }) => name);
  return processes.filter(
    ({ unit, startedAt, seenAt }) => names.includes(unit) && startedAt <= from && seenAt >= from,
  );
}

/** K1: a restore ends no unit but those with `OnPartition=stop`, until the operator lets the backup win. */
export function checkRestoredUnits(evidence: Evidence): Violation[] {
  return evidence.restores.flatMap((restore) =>
    processesAt(evidence, restore).flatMap((process) => {
      const { unit, machine, goneAt } = process;
      if (goneAt === null || goneAt > restore.until) return [];
      if (hasOtherReason(evidence, restore, { ...process, goneAt })) return [];
      const when = goneAt < restore.acceptedAt ? 'before' : 'after';
      const text = `${describeRestore(restore)}: ${unit} ended on machine ${machine} at ${clockTime(goneAt)}, ${when} accept`;
      return { invariant: 'K1', text };
    }),
  );
}

function hasOtherReason(
  evidence: Evidence,
  { kind, from, acceptedAt }: PastRestore,
  { unit: name, machine, seenAt, goneAt }: Process & { readonly goneAt: number },
): boolean {
  const round = evidence.rounds.find((each) => each.from <= from && from <= each.until);
  const unit = evidence.cast.find((each) => each.name === name);
  if (round === undefined || unit === undefined) return false;
  const faults = evidence.faults.filter((past) => round.from <= past.from && past.from <= goneAt);
  if (
    faults.some((past) => endsAllProcessesOn(past.fault).includes(machine) && seenAt <= past.until)
  )
    return true;
  if (goneAt < acceptedAt) return false;
  // A backup is older than the round. `recover` keeps requests and failovers that were under way.
  const isRecovered = kind === 'recover';
  const wasFailingOver =
    faults.some((past) => past.from < from && machinesOf(past.fault).includes(machine)) &&
    evidence.processes.some(
      (other) =>
        other.unit === name &&
        other.machine !== machine &&
        other.startedAt <= goneAt &&
        (other.goneAt ?? Infinity) >= goneAt,
    );
  if (isRecovered && wasFailingOver) return true;
  const requests = evidence.requests.filter(({ wish, askedAt }) => {
    const passesHold = ['stop', 'unload', 'destroy'].includes(wish.action);
    return isRecovered || askedAt >= (passesHold ? from : acceptedAt);
  });
  return wasAsked({ ...evidence, requests }, unit, { from, until: goneAt });
}

/** K2: `recover` keeps every write that its member has confirmed, and every request that was seen stored. */
export function checkRecoveredWrites(evidence: Evidence): Violation[] {
  return evidence.restores.flatMap((restore, i) => {
    if (restore.kind !== 'recover') return [];
    const { confirmed = 0, found = 0 } = restore.counter ?? {};
    const since = evidence.restores[i - 1]?.revision ?? 0;
    const last = new Map<string, StoreChange>();
    for (const change of evidence.changes) {
      const { key, revision } = change;
      const isRequested = key.startsWith('unit/') || key.startsWith('machine-settings/');
      if (isRequested && since < revision && revision < restore.revision) last.set(key, change);
    }
    const lost = [...last.values()]
      .filter((change) => !hasSurvived(evidence, restore, change))
      .map(({ key, revision }) => `the change of ${key} at revision ${revision} is lost`);
    if (confirmed === 0) lost.push('its member had confirmed no write');
    if (found < confirmed) lost.push(`${confirmed} writes were confirmed, and ${found} kept`);
    return lost.map((text) => ({ invariant: 'K2', text: `${describeRestore(restore)}: ${text}` }));
  });
}

function hasSurvived({ requests }: Evidence, restore: PastRestore, change: StoreChange): boolean {
  const kept = restore.records.find(({ key }) => key === change.key);
  if (kept !== undefined) return kept.revision >= change.revision;
  // The member's log may have a later request, whose result nobody has learnt.
  const mayBeDestroyed = requests.some(
    ({ wish, outcome, askedAt, answeredAt }) =>
      wish.action === 'destroy' &&
      `unit/${wish.unit}` === change.key &&
      outcome === 'unknown' &&
      answeredAt >= change.seenAt &&
      askedAt < restore.from,
  );
  return change.record === null || mayBeDestroyed;
}

/** K3: `MUSTER_EPOCH` never falls. It rises with each other machine, and across each restore. */
export function checkEpochs({ cast, notes, restores }: Evidence): Violation[] {
  const describe = ({ epoch, machine, at }: Note): string =>
    `${epoch ?? 'none'} on machine ${machine} at ${clockTime(at)}`;
  return cast.flatMap(({ name, kind }) => {
    const begins = notes
      .filter(({ what, unit }) => kind === 'exclusive' && what === 'begin' && unit === name)
      .toSorted((a, b) => a.at - b.at);
    return begins.flatMap((note, i) => {
      const before = begins[i - 1];
      if (before?.epoch === undefined) return [];
      const mustRise =
        before.machine !== note.machine ||
        restores.some(({ from }) => before.at < from && from < note.at);
      if ((note.epoch ?? 0) >= before.epoch + Number(mustRise)) return [];
      const text = `${name} had the MUSTER_EPOCH ${describe(before)}, and then ${describe(note)}`;
      return { invariant: 'K3', text };
    });
  });
}

/** K4: a server from before a restore neither leads nor starts a unit until it has joined. */
export function checkOldServers({
  restores,
  journal,
  processes,
  notes,
  cast,
}: Evidence): Violation[] {
  // On a server that has kept its power, systemd goes on starting the other kinds.
  const steady = cast.filter(({ kind }) => longRunning.includes(kind)).map(({ name }) => name);
  const starts = [
    ...processes.map(({ unit, machine, startedAt }) => ({ unit, machine, at: startedAt })),
    ...notes.filter(({ what }) => what === 'begin'),
  ];
  return restores.flatMap((restore) =>
    restore.oldServers.flatMap(({ machine, from, until, hasBooted }) => {
      const isThere = (each: { machine: number; at: number }): boolean =>
        each.machine === machine && from <= each.at && each.at <= until;
      const started = starts.filter(
        (each) => isThere(each) && (hasBooted || steady.includes(each.unit)),
      );
      const deeds = new Set([
        ...journal.filter((each) => each.what === 'leads' && isThere(each)).map(() => 'led'),
        ...started.map(({ unit }) => `started ${unit}`),
      ]);
      return [...deeds].map((deed) => ({
        invariant: 'K4',
        text: `${describeRestore(restore)}: the old server ${machine} ${deed} before it joined`,
      }));
    }),
  );
}

function describeRestore({ kind, from }: PastRestore): string {
  return `${kind} at ${clockTime(from)}`;
}

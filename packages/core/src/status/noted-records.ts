import type { ClusterSnapshot } from '../interfaces/cluster-view.ts';
import type { PinNote } from '../model/machine-notes.ts';
import { proxyCredentialPrefixes } from '../model/credential.ts';
import { unitFactsIn } from '../unit-facts/unit-facts.ts';

/* These functions compare the records in etcd with the notes of the machines that are present. */

type PinNotes = ReadonlyMap<string, PinNote>;

/** The scheduler asks for each pair of a unit and a machine, so the result is cached. */
const cache = new WeakMap<ClusterSnapshot, { revision: number; notes: PinNotes }>();

/** Returns the newest note of each sticky unit whose pin in etcd is older or missing. */
export function newerPinNotes(snapshot: ClusterSnapshot): PinNotes {
  const { revision, machines, pins } = snapshot;
  const cached = cache.get(snapshot);
  if (cached?.revision === revision) return cached.notes;
  const notes = new Map<string, PinNote>();
  for (const machine of machines.values()) {
    for (const note of machine.notes?.homes ?? []) {
      const stored = pins.get(note.unit)?.modRevision ?? -1;
      // A note from the future must not outlast an operator's decision.
      const isNewer = stored < 0 || (stored < note.revision && note.revision <= revision);
      if (isNewer && note.revision > (notes.get(note.unit)?.revision ?? 0))
        notes.set(note.unit, note);
    }
  }
  cache.set(snapshot, { revision, notes });
  return notes;
}

/**
 * Returns the note by which a unit has moved away from the pinned machine that a backup has, or
 * null.
 */
export function noteAgainstPin(snapshot: ClusterSnapshot, unit: string): PinNote | null {
  const pin = snapshot.pins.get(unit);
  if (pin === undefined || pin.modRevision >= (snapshot.restore?.firstRevision ?? 0)) return null;
  const note = newerPinNotes(snapshot).get(unit);
  return note === undefined || note.machine === pin.machine ? null : note;
}

/** A credential of which machines keep a newer value than the restored etcd has. */
export interface KeptCredential {
  readonly name: string;
  /** The machines with such a value. The first one has the newest. */
  readonly machines: readonly string[];
  readonly isInBackup: boolean;
}

export function keptCredentials(snapshot: ClusterSnapshot): KeptCredential[] {
  const { machines, credentials } = snapshot;
  const newer = [...machines.values()]
    .flatMap(({ id, notes }) => notes?.credentials.map((note) => ({ ...note, id })) ?? [])
    .filter(({ name, revision }) => revision > (credentials.get(name)?.modRevision ?? 0))
    .filter(({ revision }) => revision <= snapshot.revision)
    .filter(({ name }) => credentials.has(name) || !name.startsWith(proxyCredentialPrefixes.issued))
    .sort((a, b) => b.revision - a.revision || a.id.localeCompare(b.id));
  return [...Map.groupBy(newer, ({ name }) => name)].map(([name, notes]) => ({
    name,
    machines: notes.map(({ id }) => id),
    isInBackup: credentials.has(name),
  }));
}

/** Returns the units that name a credential, and are on a machine that keeps a newer value. */
export function unitsWithKeptCredential(snapshot: ClusterSnapshot, kept: KeptCredential): string[] {
  const copies = [...snapshot.states.values()].flatMap((byMachine) =>
    kept.machines.flatMap((id) => byMachine.get(id) ?? []),
  );
  const using = copies.filter(({ unit, hash }) =>
    unitFactsIn(snapshot, unit, hash).credentials.some(({ name }) => name === kept.name),
  );
  return [...new Set(using.map(({ unit }) => unit))].sort();
}

/** Returns the jobs with `Once=yes` that have run since the backup, and whose result is lost. */
export function jobsWithForgottenRun({ machines, runs, states }: ClusterSnapshot): string[] {
  const jobs = [...machines.values()].flatMap(({ id, notes }) =>
    (notes?.runs ?? []).filter(
      ({ name, revision }) =>
        runs.get(name)?.runs.some((run) => run.id >= revision) !== true &&
        states.get(name)?.get(id)?.mark === undefined,
    ),
  );
  return [...new Set(jobs.map(({ name }) => name))].sort();
}

/** The operator passes the value on, because a worker's word alone must not change a secret. */
export function adviceForKeptCredential(kept: KeptCredential, isOnHold: boolean): string[] {
  const { name, machines, isInBackup } = kept;
  const revert = isInBackup
    ? [`To let the backup win, which loses the newer value: musterctl accept --replace ${name}`]
    : [];
  // Only muster can set the certificates that it has issued.
  if (name.startsWith(proxyCredentialPrefixes.issued)) return revert;
  const read = `musterctl ssh --machine ${machines[0]} sudo cat /var/lib/muster/credstore/${name}`;
  const set = `musterctl secret set ${isOnHold ? '--no-restart ' : ''}${name}`;
  return [`To give it to the cluster: ${read} | ${set}`, ...revert];
}

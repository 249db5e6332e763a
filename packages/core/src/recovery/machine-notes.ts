import { credentialNameProblem } from '../model/credential.ts';
import type { PinNote, MachineNotes, RevisionNote } from '../model/machine-notes.ts';
import type { Revision } from '../model/unit.ts';
import type { JsonFields } from '../text/json-fields.ts';
import { checkUnitName } from '../unit-file/unit-name.ts';

/**
 * Whether a restore has undone a write that a machine has seen.
 * @param stored - the mod revision of the record in the restored etcd, or 0 if it has none
 * @param acceptedAt - the revision at which the machine accepted that etcd
 */
export function isUndoneByRestore(seen: Revision, stored: Revision, acceptedAt: Revision): boolean {
  return stored < seen && seen <= acceptedAt;
}

/** Reads a machine's notes. Invalid names are dropped, because names become keys and paths. */
export function readMachineNotes(f: JsonFields): MachineNotes {
  const readPin = (note: JsonFields): PinNote => ({
    unit: note.text('unit'),
    machine: note.matching('machine', /^\w{1,32}$/, 'an id'),
    ...note.optionalTexts('hostname'),
    revision: note.count('revision'),
  });
  const read = (list: string, problemOf: (name: string) => string | null): RevisionNote[] =>
    f
      .objects(list)
      .map((note) => ({ name: note.text('name'), revision: note.count('revision') }))
      .filter(({ name }) => problemOf(name) === null);
  return {
    homes: f
      .objects('homes')
      .map(readPin)
      .filter(({ unit }) => checkUnitName(unit) === null),
    credentials: read('credentials', credentialNameProblem),
    runs: read('runs', checkUnitName),
  };
}

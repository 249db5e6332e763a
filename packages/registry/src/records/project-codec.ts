import { desiredStates, parseRecord, removals } from '@muster/core';
import type { Fields, Handover, Parsed, Project, ProjectRevision, ProjectUnit } from '@muster/core';
import type { StoredKey } from '../store/store.ts';
import { readOrigin } from './codec.ts';

/** @param nonce - as for `encodeUnit` */
export function encodeProject(project: Project, nonce: string): string {
  const { revision, written, unwritten, done, doneAt, synced } = project;
  return JSON.stringify({ revision, written, unwritten, done, doneAt, synced, nonce });
}

export function parseProject(name: string, stored: StoredKey): Parsed<Project> {
  return parseRecord(stored.value, (f) => ({
    name,
    revision: f.count('revision'),
    written: f.count('written'),
    unwritten: f.listOfTexts('unwritten'),
    done: f.listOfCounts('done'),
    ...f.optionalCounts('doneAt'),
    ...f.optionalTexts('synced'),
    modRevision: stored.modRevision,
  }));
}

/** To keep the record small, `desiredState` is left out for launched units. */
export function encodeRevision(
  revision: Omit<ProjectRevision, 'createRevision'>,
  nonce: string,
): string {
  const { origin, subject, restores, needRoom, handovers } = revision;
  const units = objectOf(revision.units, ({ desiredState, ...rest }) =>
    desiredState === 'launched' ? rest : { ...rest, desiredState },
  );
  const dropped = objectOf(revision.dropped, (removal) => ({ removal }));
  const adopted = objectOf(revision.adopted, (incarnation) => ({ incarnation }));
  const planned = byMachine(revision.planned ?? new Map());
  return JSON.stringify({
    origin,
    subject,
    restores,
    units,
    dropped,
    adopted,
    needRoom,
    handovers: handovers && { all: handovers },
    planned,
    nonce,
  });
}

export function parseRevision(
  { project, number }: Pick<ProjectRevision, 'project' | 'number'>,
  stored: StoredKey,
): Parsed<ProjectRevision> {
  return parseRecord(stored.value, (f) => ({
    project,
    number,
    origin: readOrigin(f.object('origin')),
    ...f.optionalTexts('subject'),
    ...f.optionalCounts('restores'),
    units: f.map('units', readUnit),
    dropped: f.map('dropped', (each) => each.oneOf('removal', removals)),
    adopted: f.map('adopted', (each) => each.count('incarnation')),
    needRoom: f.listOfTexts('needRoom'),
    ...f.optionalPart('handovers', (each) => each.objects('all').map(readHandover)),
    ...f.optionalPart('planned', readPlanned),
    createRevision: stored.createRevision,
  }));
}

/** Each machine is named once, which keeps the record small. undefined: there is none. */
function byMachine(planned: ReadonlyMap<string, string>): object | undefined {
  const machines = new Map<string, string[]>();
  for (const [unit, machine] of planned) {
    const units = machines.get(machine) ?? [];
    units.push(unit);
    machines.set(machine, units);
  }
  return machines.size === 0 ? undefined : objectOf(machines, (units) => ({ units }));
}

function readPlanned(f: Fields): ReadonlyMap<string, string> {
  const machines = f.each((each) => each.listOfTexts('units'));
  return new Map(machines.flatMap(([machine, units]) => units.map((unit) => [unit, machine])));
}

function readHandover(f: Fields): Handover {
  const steps = f.objects('steps').map((step) => ({
    ends: step.listOfTexts('ends'),
    starts: step.listOfTexts('starts'),
    ...step.optionalTexts('machine'),
  }));
  return { steps };
}

function readUnit(f: Fields): ProjectUnit {
  const isLaunched = f.optionalText('desiredState') === undefined;
  return {
    hash: f.text('hash'),
    desiredState: isLaunched ? 'launched' : f.oneOf('desiredState', desiredStates),
    since: f.count('since'),
    ...f.marks('isCounted', 'hasInstances'),
  };
}

function objectOf<T>(map: ReadonlyMap<string, T>, encode: (value: T) => object): object {
  return Object.fromEntries([...map].map(([name, value]) => [name, encode(value)]));
}

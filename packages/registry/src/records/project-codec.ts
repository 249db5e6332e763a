import type { StoredLimits } from '@muster/core/model/limits';
import { removalPolicies } from '@muster/core/model/project';
import type {
  Handover,
  Project,
  ProjectRevision,
  RevisionUnitEntry,
} from '@muster/core/model/project';
import { attemptSteps } from '@muster/core/model/sync-attempt';
import type { SyncAttempt } from '@muster/core/model/sync-attempt';
import { desiredStates } from '@muster/core/model/unit';
import { parseRecord } from '@muster/core/text/json-fields';
import type { JsonFields, ParseResult } from '@muster/core/text/json-fields';
import type { StoredKey } from '../store/store.ts';
import * as field from './fields.ts';
import { namedCodec } from './table-codec.ts';

export const { encode: encodeProject, parse: parseProject } = namedCodec<Project, 'name'>('name', {
  revision: field.count,
  written: field.count,
  unwritten: field.texts,
  done: (f, name) => f.listOfCounts(name),
  doneAt: field.optional(field.count),
  synced: field.optional(field.text),
  syncedRevision: field.optional(field.count),
  source: field.optional(
    field.object({
      url: field.text,
      ref: field.text,
      commit: field.text,
      subject: field.optional(field.text),
      revision: field.count,
      unit: field.text,
      hasReset: field.flag,
      hasPrune: field.flag,
      at: field.count,
    }),
  ),
  notUndone: field.optional(field.object({ number: field.count, why: field.text })),
});

export const { encode: encodeAttempt, parse: parseAttempt } = namedCodec<SyncAttempt, 'project'>(
  'project',
  {
    unit: field.text,
    commit: field.text,
    subject: field.optional(field.text),
    author: field.optional(field.text),
    committedAt: field.optional(field.count),
    step: field.oneOf([...attemptSteps, 'retry']),
    since: field.count,
    run: field.object({
      machine: field.text,
      invocationId: field.text,
      at: field.count,
      revision: field.count,
    }),
    seenAt: field.count,
    retries: field.count,
    failedStep: field.optional(field.oneOf(attemptSteps)),
    releasedUndo: field.optional(field.count),
    isByDeployer: field.flag,
    error: field.text,
    log: field.text,
  },
);

/** To keep the record small, `desiredState` is left out for launched units. */
export function encodeProjectRevision(
  revision: Omit<ProjectRevision, 'createRevision'>,
  nonce: string,
): string {
  const { origin, subject, restores, overlays, needRoom, handovers, forgetsRuns } = revision;
  const { isAtomic, isAtomicByDefault, undoes } = revision;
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
    overlays,
    isAtomic,
    isAtomicByDefault,
    undoes,
    units,
    dropped,
    adopted,
    forgetsRuns,
    needRoom,
    handovers: handovers && { all: handovers },
    planned,
    nonce,
  });
}

export function parseProjectRevision(
  { project, number }: Pick<ProjectRevision, 'project' | 'number'>,
  stored: StoredKey,
): ParseResult<ProjectRevision> {
  return parseRecord(stored.value, (f) => ({
    project,
    number,
    origin: field.readOrigin(f.object('origin')),
    ...f.optionalTexts('subject'),
    ...f.optionalCounts('restores'),
    ...f.optionalLists('overlays'),
    ...f.marks('isAtomic', 'isAtomicByDefault'),
    ...f.optionalPart('undoes', (each) => ({
      number: each.count('number'),
      why: each.text('why'),
      ...each.optionalPart('run', (run) => ({
        unit: run.text('unit'),
        machine: run.text('machine'),
        invocationId: run.text('invocationId'),
      })),
    })),
    units: f.map('units', readUnit),
    dropped: f.map('dropped', (each) => each.oneOf('removal', removalPolicies)),
    adopted: f.map('adopted', (each) => each.count('incarnation')),
    ...f.marks('forgetsRuns'),
    needRoom: f.listOfTexts('needRoom'),
    ...f.optionalPart('handovers', (each) => each.objects('all').map(readHandover)),
    ...f.optionalPart('planned', readPlanned),
    createRevision: stored.createRevision,
  }));
}

/** Groups the planned units by machine, which keeps the record small. Undefined if empty. */
function byMachine(planned: ReadonlyMap<string, string>): object | undefined {
  if (planned.size === 0) return undefined;
  const machines = Map.groupBy(planned, ([, machine]) => machine);
  return objectOf(machines, (entries) => ({ units: entries.map(([unit]) => unit) }));
}

function readPlanned(f: JsonFields): ReadonlyMap<string, string> {
  const machines = f.each((each) => each.listOfTexts('units'));
  return new Map(machines.flatMap(([machine, units]) => units.map((unit) => [unit, machine])));
}

function readHandover(f: JsonFields): Handover {
  const steps = f.objects('steps').map((step) => ({
    ends: step.listOfTexts('ends'),
    starts: step.listOfTexts('starts'),
    ...step.optionalTexts('machine'),
  }));
  return { steps };
}

function readUnit(f: JsonFields): RevisionUnitEntry {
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

export const { encode: encodeLimits, parse: parseLimits } = namedCodec<StoredLimits, 'project'>(
  'project',
  {
    memoryBytes: field.count,
    milliCpus: field.count,
    diskBytes: field.optional(field.count),
    units: field.count,
    ports: field.objects({ first: field.count, last: field.count }),
    connect: field.optional(field.objects({ first: field.count, last: field.count })),
    hosts: field.texts,
    machines: field.texts,
    denyAddresses: field.texts,
    previewHosts: field.optional(field.texts),
    pool: field.optional(field.text),
    isBeingRemoved: field.trueOrAbsent,
    createdAt: field.optional(field.amount),
    origin: field.origin,
  },
);

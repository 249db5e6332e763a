import type { StateReport } from '@muster/core/interfaces/agent-registry';
import { parseCheckState, parseCrashRecord } from '@muster/core/model/check-state';
import { parseProcessExit } from '@muster/core/model/exit-status';
import { jobRunStages } from '@muster/core/model/job-run';
import type { UnitState } from '@muster/core/model/unit-state';
import { parseRecord } from '@muster/core/text/json-fields';
import type { JsonFields, ParseResult } from '@muster/core/text/json-fields';
import { timerStateFields } from './timer-codec.ts';
import * as field from './fields.ts';
import type { StoredKey } from '../store/store.ts';

type OptionalName = {
  [Name in keyof UnitState]-?: undefined extends UnitState[Name] ? Name : never;
}[keyof UnitState];

const addOptionalFields = field.tableReader<Pick<UnitState, OptionalName>>({
  isSkipped: field.trueOrAbsent,
  isFenced: field.trueOrAbsent,
  exit: field.optional(field.objectWith(parseProcessExit)),
  flapping: field.optional(field.count),
  pulling: field.optional(field.text),
  fetching: field.optional(
    field.object({ path: field.text, bytes: field.count, totalBytes: field.count }),
  ),
  awaitsData: field.optional(field.object({ unit: field.text, needsRestore: field.trueOrAbsent })),
  check: field.optional(field.objectWith(parseCheckState)),
  crash: field.optional(field.objectWith(parseCrashRecord)),
  container: field.optional(
    field.object({
      image: field.text,
      imageId: field.text,
      unkeptVolumes: field.texts,
      writtenVolumes: field.optional(field.texts),
    }),
  ),
  wasUp: field.trueOrAbsent,
  cutsRequests: field.trueOrAbsent,
  port: field.optional(field.count),
  mark: field.optional(field.object({ run: field.count, stage: field.oneOf(jobRunStages) })),
  timer: field.optional(field.object(timerStateFields)),
  kept: field.optional(
    field.object({
      desiredState: field.oneOf(['loaded', 'launched']),
      orderedAt: field.count,
      acceptedAt: field.count,
      excerpt: field.optional(field.text),
    }),
  ),
  problemDetails: readProblemDetails,
});

/** States are read often, so the required fields are in a literal, which is faster than a table. */
export function parseUnitState(
  at: Pick<UnitState, 'unit' | 'machine'>,
  stored: StoredKey,
): ParseResult<UnitState> {
  return parseRecord(stored.value, (f) => {
    const state = {
      unit: at.unit,
      machine: at.machine,
      loadState: f.text('loadState'),
      activeState: f.text('activeState'),
      subState: f.text('subState'),
      result: f.textOrNull('result'),
      problem: f.textOrNull('problem'),
      since: f.amount('since'),
      bootId: f.text('bootId'),
      invocationId: f.textOrNull('invocationId'),
      hash: f.text('hash'),
      answers: f.count('answers'),
      modRevision: stored.modRevision,
    };
    addOptionalFields(f, state);
    return state;
  });
}

/** States are written often, and this literal is a quarter faster than encoding by the table. */
export function encodeUnitState(s: StateReport): string {
  return JSON.stringify({
    loadState: s.loadState,
    activeState: s.activeState,
    subState: s.subState,
    result: s.result,
    isSkipped: s.isSkipped,
    isFenced: s.isFenced,
    exit: s.exit,
    flapping: s.flapping,
    pulling: s.pulling,
    fetching: s.fetching,
    awaitsData: s.awaitsData,
    check: s.check,
    crash: s.crash,
    container: s.container,
    wasUp: s.wasUp,
    cutsRequests: s.cutsRequests,
    port: s.port,
    mark: s.mark,
    timer: s.timer,
    kept: s.kept,
    problem: s.problem,
    problemDetails: s.problemDetails,
    since: s.since,
    bootId: s.bootId,
    invocationId: s.invocationId,
    hash: s.hash,
    answers: s.answers,
  } satisfies Record<Exclude<keyof StateReport, 'unit'>, unknown>);
}

/** Reads the code of a unit's problem. A code that only a newer version knows is omitted. */
function readProblemDetails(f: JsonFields): UnitState['problemDetails'] {
  if (f.textOrNull('problem') === null) return undefined;
  const details = f.optionalObject('problemDetails');
  if (details == null) return undefined;
  const code = details.text('code');
  if (code === 'files-unavailable' || code === 'files-no-space' || code === 'files-replaced')
    return { code };
  return code === 'credential-not-set'
    ? { code, credential: details.text('credential') }
    : undefined;
}

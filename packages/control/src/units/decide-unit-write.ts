import type { UnitWrite } from '@muster/core/interfaces/unit-registry';
import {
  bumpRestartCounter,
  bumpRestartsOnMachines,
  carryOverRerun,
} from '@muster/core/model/restart-counters';
import type { RestartCounters } from '@muster/core/model/restart-counters';
import type { ChangeFailure, RollingUpdate } from '@muster/core/model/rolling-update';
import type { DesiredState, Origin, Unit } from '@muster/core/model/unit';
import { isInactiveWhenDone } from '@muster/core/options/service-type';
import type { KeptCopy } from '@muster/core/recovery/kept';
import { unitFactsOf } from '@muster/core/unit-facts/unit-facts';
import { tryParseUnitFile } from '@muster/core/unit-file/parser';
import { unitRefusal } from '../common/errors.ts';
import type { UnitRefusal } from '../common/errors.ts';
import { storedFailureOfUnitFile } from '../rolling-updates/failed-file.ts';
import type { UnitPlacements } from './unit-placements.ts';

/** A unit file that was parsed successfully. */
export interface ParsedUnitFileContent {
  readonly hash: string;
  /** Normalised text. */
  readonly text: string;
}

/** A unit as it is stored in etcd; `file` is null when its `file/` key is missing. */
export interface StoredUnit {
  readonly unit: Unit;
  readonly file: string | null;
}

/** A request for one unit, checked as far as that is possible without data from etcd. */
export interface CheckedUnitRequest {
  readonly name: string;
  /** Name of the template if this is an instance, else null. */
  readonly template: string | null;
  readonly isTemplate: boolean;
  /** The unit file, or null if the request contains none. */
  readonly content: ParsedUnitFileContent | null;
  /** Null if the request names no desired state. */
  readonly desiredState: DesiredState | null;
  /** True restarts the unit on all its machines, and a list only on those machines. */
  readonly restart: boolean | readonly string[];
  /** Starts a launched unit again on machines where it is down, unless it has finished its work. */
  readonly startFailed: boolean;
  /** Stops a loaded unit that its timer, its socket or another unit has started. */
  readonly stop: boolean;
  readonly replace: boolean;
  /** The change reaches the machines one after the other. */
  readonly rolling: boolean;
  /** Skips `containerCheck`. */
  readonly force?: true;
}

/** Whether the decision depends on where the unit runs now. */
export function writeNeedsPlacements({ restart, startFailed }: CheckedUnitRequest): boolean {
  return startFailed || typeof restart !== 'boolean';
}

export interface UnitWriteContext {
  /** The stored unit, or null if it does not exist. */
  readonly current: StoredUnit | null;
  /** The template's file, from the same request or from etcd. Null if there is none. */
  readonly template: ParsedUnitFileContent | null;
  /** The project of the stored template. A new instance belongs to it, too. */
  readonly templateProject?: Unit['project'];
  /** Where the unit runs now. It is `noPlacements` unless `writeNeedsPlacements` is true. */
  readonly placements: UnitPlacements;
  /** The records of rolling updates, by `RollingUpdate.name`. */
  readonly changes: ReadonlyMap<string, RollingUpdate>;
  /** The copies of the unit that machines keep since a restore, if there are any. */
  readonly kept?: readonly KeptCopy[] | undefined;
  readonly origin: Origin;
  /** Identifies the request for a rolling update. */
  readonly requestId: string;
}

type Target = RestartCounters & { readonly desiredState: DesiredState };
type Refused = UnitWriteDecision & { readonly type: 'refused' };
type Written = UnitWrite & { readonly set: NonNullable<UnitWrite['set']> };

export type UnitWriteDecision =
  | {
      readonly type: 'write';
      readonly write: Written;
      /** The unit gets other content, which has to be checked before it is written. */
      readonly isNewContent: boolean;
      /** The write launches a unit that was only loaded, as the service of a timer is. */
      readonly wasLoaded?: true;
      readonly isForced?: true;
    }
  | { readonly type: 'nothing'; readonly stored: StoredUnit }
  | { readonly type: 'refused'; readonly problem: UnitRefusal };

/** Decides what to write for one request. `nothing`: the unit is already as requested. */
export function decideUnitWrite(
  request: CheckedUnitRequest,
  context: UnitWriteContext,
): UnitWriteDecision {
  const { current } = context;
  const content = chooseContent(request, context);
  const failure = 'type' in content ? null : failureOf(request, context, content.hash);
  const wanted = wantedTarget(request, context, failure);
  if ('type' in wanted) return wanted;
  if (request.isTemplate && wanted.desiredState === 'launched') {
    return refuse(request, 'template', `cannot activate template "${request.name}"`);
  }
  if ('type' in content) return content;
  const isOnMachines = request.isTemplate && wanted.desiredState === 'loaded';
  if (isOnMachines && !unitFactsOf(request.name, content.text).isGlobal) {
    if (request.desiredState === null) return refuseLoadedTemplate(request);
    const message = `cannot activate template "${request.name}": only one with Global=true in [X-Fleet] can be loaded, for instances that systemd starts`;
    return refuse(request, 'template', message);
  }
  // A kept unit is written even if nothing changes, because the write releases its kept copies.
  if (
    context.kept === undefined &&
    current?.file != null &&
    content.hash === current.unit.hash &&
    wanted.desiredState === current.unit.desiredState &&
    wanted.restarts === current.unit.restarts &&
    wanted.perMachine === current.unit.perMachine &&
    !changesRolling(request, current.unit, failure)
  ) {
    return { type: 'nothing', stored: current };
  }
  const isLaunchedFromLoaded =
    current?.unit.desiredState === 'loaded' && wanted.desiredState === 'launched';
  const project = current === null ? context.templateProject : current.unit.project;
  return {
    type: 'write',
    isNewContent: content.hash !== current?.unit.hash,
    ...(isLaunchedFromLoaded ? { wasLoaded: true } : {}),
    ...(request.force && { isForced: true }),
    write: {
      name: request.name,
      expect: current?.unit.modRevision ?? 0,
      set: {
        hash: content.hash,
        file: content.text,
        ...wanted,
        ...rerunPart(request, current?.unit, { ...content, ...wanted }),
        ...rollingPart(request, context, { hash: content.hash, ...wanted }, failure),
        ...(project === undefined ? {} : { project }),
        origin: context.origin,
      },
    },
  };
}

/** Returns the stored failure of the file that the unit is to have. */
function failureOf(
  { name, isTemplate }: CheckedUnitRequest,
  { current, changes }: UnitWriteContext,
  hash: string,
): ChangeFailure | null {
  // A new unit that is no instance has no last healthy version, so an old failure does not apply.
  if (isTemplate || (current === null && changes.has(name))) return null;
  return storedFailureOfUnitFile(
    { changes },
    current?.unit.hash === hash ? current.unit : { name, hash },
  );
}

function wantedTarget(
  request: CheckedUnitRequest,
  { current, placements }: UnitWriteContext,
  failure: ChangeFailure | null,
): Target | Refused {
  if (current === null) return newTarget(request);
  const next = nextTarget(request, current, placements);
  if (failure === null || 'type' in next) return next;
  const { name, restart, rolling } = request;
  const { unit } = current;
  if (rolling && restart !== false) {
    const back =
      unit.project === undefined
        ? 'start --replace --rolling with the old file'
        : `rollout undo ${unit.project.name}`;
    const message = `the change of unit "${name}" has failed, and a rolling restart would spread its file: leave out --rolling, correct the file, try it again (rollout retry ${name}), or go back (${back})`;
    return refuse(request, 'change-failed', message);
  }
  const isOnMachines = next.restarts === unit.restarts && next.perMachine !== unit.perMachine;
  if (!isOnMachines || unit.rolling === undefined || unit.rolling.isFileOnly === true) return next;
  return target(next.desiredState, withoutPendingRestart(next, placements));
}

/**
 * Cancels a pending rolling restart, which under `isFileOnly` would hit all copies at once. The
 * copies are restarted when the file gets its turn instead.
 */
function withoutPendingRestart(
  counts: RestartCounters,
  { holders, assigned }: UnitPlacements,
): RestartCounters {
  const restarts = Math.min(counts.restarts, ...(assigned?.values() ?? []));
  if (restarts === counts.restarts) return counts;
  const perMachine = [...holders].sort().map((id) => {
    const own = counts.perMachine?.[id] ?? { restarts: 0, starts: 0 };
    const common = Math.min(counts.restarts, assigned?.get(id) ?? counts.restarts);
    return [id, { ...own, restarts: common - restarts + own.restarts }] as const;
  });
  return { restarts, perMachine: Object.fromEntries(perMachine) };
}

/** Of all requests, only a restart makes a job with `Once=yes` run again. */
function rerunPart(
  { name, restart }: CheckedUnitRequest,
  before: Unit | undefined,
  next: ParsedUnitFileContent & Target,
): Pick<Unit, 'rerun'> {
  const isRerun = before !== undefined && restart !== false && unitFactsOf(name, next.text).isOnce;
  return isRerun ? { rerun: before.modRevision } : carryOverRerun(before, next);
}

/**
 * Decides the field `rolling`. A rolling update applies to a unit that stays launched, and goes on
 * through requests that neither change the file nor restart it everywhere. Other requests apply to
 * all machines at once. After a failure, only `replace` without `rolling` forces the file.
 */
function rollingPart(
  request: CheckedUnitRequest,
  { current, requestId, kept }: UnitWriteContext,
  next: Target & { readonly hash: string },
  failure: ChangeFailure | null,
): Pick<Unit, 'rolling'> {
  const before = current?.unit;
  if (failure !== null) {
    if (request.replace && !request.rolling) return {};
    const id = (before?.hash === next.hash ? before.rolling?.id : undefined) ?? failure.id;
    const isChange = request.rolling && next.desiredState === 'launched';
    return { rolling: isChange ? { id } : { id, isFileOnly: true } };
  }
  if (next.desiredState !== 'launched') return {};
  if (request.rolling && kept !== undefined) return { rolling: { id: requestId } };
  if (before?.desiredState !== 'launched') return {};
  const isSame = before.hash === next.hash && before.restarts === next.restarts;
  if (isSame && !changesRolling(request, before, null)) {
    return before.rolling === undefined ? {} : { rolling: before.rolling };
  }
  return request.rolling ? { rolling: { id: requestId } } : {};
}

/**
 * Whether a request for the same file affects its rolling update, by retrying failed units or by
 * giving the file to all copies now.
 */
function changesRolling(
  { content, replace }: CheckedUnitRequest,
  { rolling: before }: Unit,
  failure: ChangeFailure | null,
): boolean {
  return before !== undefined && replace && (content !== null || failure !== null);
}

function newTarget(request: CheckedUnitRequest): Target | Refused {
  const { desiredState, restart } = request;
  if (typeof restart !== 'boolean') {
    return refuse(request, 'not-found', `unit "${request.name}" does not exist`);
  }
  return { desiredState: desiredState ?? (restart ? 'launched' : 'inactive'), restarts: 0 };
}

function nextTarget(
  request: CheckedUnitRequest,
  { unit, file }: StoredUnit,
  placements: UnitPlacements,
): Target | Refused {
  const { name, restart, startFailed, stop } = request;
  const kept = placements.holders;
  if (typeof restart !== 'boolean') {
    if (unit.desiredState !== 'launched') {
      const message = `unit "${name}" is ${unit.desiredState}, not launched: it cannot be restarted on single machines`;
      return refuse(request, 'not-launched', message);
    }
    const missing = restart.filter((machine) => !kept.has(machine));
    if (missing.length > 0) {
      const message = `unit "${name}" is not on ${missing.join(', ')}`;
      return refuse(request, 'not-on-machine', message);
    }
    const counters = bumpRestartsOnMachines('restarts', unit, { machines: restart, kept });
    return target('launched', counters);
  }
  if (restart) {
    // A loaded unit may run, because a timer or another unit started it. An inactive unit does not.
    return target('launched', unit.desiredState === 'inactive' ? unit : bumpRestartCounter(unit));
  }
  const desiredState = request.desiredState ?? unit.desiredState;
  if (hasToStop(unit, desiredState, stop)) return target(desiredState, bumpRestartCounter(unit));
  const isStart = startFailed && unit.desiredState === 'launched';
  const machines = isStart ? machinesToStart(placements, file) : new Set<string>();
  if (machines.size === 0) return target(desiredState, unit);
  return target(desiredState, bumpRestartsOnMachines('starts', unit, { machines, kept }));
}

/** Whether the request stops the unit. A stop increments `Unit.restarts`; see there. */
function hasToStop(unit: Unit, desiredState: DesiredState, stop: boolean): boolean {
  if (unit.desiredState === 'launched') return desiredState !== 'launched';
  return unit.desiredState === 'loaded' && (stop || desiredState === 'inactive');
}

/** Returns the machines on which a launched unit is down although it should run. */
function machinesToStart(
  { failed, ended }: UnitPlacements,
  file: StoredUnit['file'],
): ReadonlySet<string> {
  return ended.size === 0 || isDoneWhenDown(file) ? failed : failed.union(ended);
}

/**
 * Whether a unit that is down has finished its work, as a oneshot has. Also true for a file that
 * cannot be parsed, so that no work is done twice.
 */
function isDoneWhenDown(text: StoredUnit['file']): boolean {
  const file = tryParseUnitFile(text);
  return file === null || isInactiveWhenDone(file);
}

function target(desiredState: DesiredState, { restarts, perMachine }: RestartCounters): Target {
  return { desiredState, restarts, ...(perMachine === undefined ? {} : { perMachine }) };
}

function chooseContent(
  request: CheckedUnitRequest,
  { current, template }: UnitWriteContext,
): ParsedUnitFileContent | Refused {
  const given = request.content ?? (current === null || request.replace ? template : null);
  if (current === null) return given ?? refuseMissing(request);
  if (given !== null && given.hash !== current.unit.hash && !request.replace) {
    const message = `unit "${request.name}" exists with other content`;
    return refuse(request, 'other-content', message);
  }
  if (given !== null) return given;
  if (current.file !== null) return { hash: current.unit.hash, text: current.file };
  const message = `the content of unit "${request.name}" (${current.unit.hash}) is missing in etcd: submit it again`;
  return refuse(request, 'content-missing', message);
}

function refuseMissing(request: CheckedUnitRequest): Refused {
  const { name, template } = request;
  const why =
    template === null
      ? 'and no unit file was given'
      : `nor does its template "${template}", and no unit file was given`;
  return refuse(request, 'not-found', `unit "${name}" does not exist, ${why}`);
}

/** Refuses a new file without `Global=true` for a template that is currently loaded. */
function refuseLoadedTemplate({ name }: CheckedUnitRequest): Refused {
  const reason =
    'a template that is loaded needs Global=true in [X-Fleet]: add it, or unload the template first';
  return { type: 'refused', problem: unitRefusal(name, 'unit-file', reason) };
}

function refuse({ name }: CheckedUnitRequest, code: UnitRefusal['code'], message: string): Refused {
  return { type: 'refused', problem: { name, code, message, reason: message, line: null } };
}

/**
 * Like `decideUnitWrite`, for a unit that machines keep since a restore. The kept copy stands in
 * for the stored unit: its state is the default, and any other file needs `replace`.
 */
export function decideKeptUnitWrite(
  request: CheckedUnitRequest,
  context: UnitWriteContext,
  kept: readonly KeptCopy[],
): UnitWriteDecision {
  const { name, content, template, replace } = request;
  const isLaunched = kept.some((copy) => copy.kept.desiredState === 'launched');
  const desiredState = request.desiredState ?? (isLaunched ? 'launched' : 'loaded');
  const isKeptFile = (hash: string | undefined): boolean => kept.some((copy) => copy.hash === hash);
  const given = content ?? (template === null ? null : context.template);
  const decision = decideUnitWrite(
    { ...request, desiredState, replace: replace || isKeptFile(given?.hash) },
    { ...context, kept },
  );
  const isStop = request.stop || desiredState === 'inactive';
  const isOtherFile =
    decision.type === 'write' && !isKeptFile(decision.write.set.hash) && !replace && !isStop;
  const isUnknown = decision.type === 'refused' && decision.problem.code === 'not-found';
  if (!isOtherFile && !isUnknown) return decision;
  const [why, way] = isUnknown
    ? ['the cluster lacks', `"musterctl destroy ${name}" ends it`]
    : ['this would replace', `"musterctl accept --replace ${name}" lets the backup win`];
  const reason = `it is unmanaged since the restore, with a file that ${why}: "musterctl accept --save DIR" writes that out, "musterctl start --replace FILE" gives it another one, and ${way}`;
  return { type: 'refused', problem: unitRefusal(name, 'kept', reason) };
}

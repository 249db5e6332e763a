import { holderAssignmentsOf } from '@muster/core/interfaces/cluster-view';
import type { Assignment } from '@muster/core/model/assignment';
import type { ErrorCheck, RollingUpdateFields } from '@muster/core/model/rolling-update';
import { noTraffic } from '@muster/core/model/traffic';
import type { Unit } from '@muster/core/model/unit';
import {
  describeErrorCounts,
  errorCheckBounds,
  errorPercent,
  exceedsErrorLimit,
} from '@muster/core/routes/error-limit';
import { findBlockingFailure } from '@muster/core/status/failed-change';
import { surgeSourceHash } from '@muster/core/unit-facts/surge-file';
import { unitFactsIn } from '@muster/core/unit-facts/unit-facts';
import { isSurgeName, surgeNameOf } from '@muster/core/unit-file/surge-name';
import { hasReachedDesiredState, reportedState } from '../hosts/unit-status.ts';
import type { Model } from '../model/model.ts';
import { turnRestartsCopy } from '../model/rolling-units.ts';
import { instancesOf, workloadOf } from '../model/workload.ts';
import type { PlanState } from '../placement/plan-state.ts';
import type { ChangeFault } from './faults.ts';

type Copy = Pick<Assignment, 'unit' | 'machine'>;

/** Two groups of copies whose responses the leader counts, for as long as the key is asked for. */
export interface ComparedCopies {
  readonly key: string;
  /** These are meant to get requests now. */
  readonly tested: readonly Copy[];
  readonly baseline: readonly Copy[];
}

/** Whether a file with `RouteErrorLimit=` brings a new version, or keeps one that has not passed. */
export function needsErrorCheck(
  model: Model,
  { name, hash, project }: Unit,
  stored: RollingUpdateFields | null,
): boolean {
  const next = model.pending.get(name);
  if (next?.requirements.errorLimitPercent === undefined) return false;
  const revision =
    project && model.snapshot.projectRevisions.get(project.name)?.get(project.revision);
  const isUndo = revision?.restores !== undefined && revision.units.get(name)?.hash === hash;
  if (isUndo || stored?.lastHealthy.get(name) === hash) return false;
  if (stored?.requests.some(({ errorCheck }) => errorCheck?.result === 'pending')) return true;
  return holderAssignmentsOf(model.snapshot, name).some((copy) =>
    turnRestartsCopy(model, next, copy),
  );
}

export function awaitsErrorCheck(
  requests: RollingUpdateFields['requests'],
  { rolling }: Unit,
): boolean {
  return requests.find(({ id }) => id === rolling?.id)?.errorCheck?.result === 'pending';
}

/** Returns the requests of a rolling update that wait for the verdict of `RouteErrorLimit=`. */
export function pendingErrorChecks(model: Model, name: string, record: RollingUpdateFields) {
  return record.requests.flatMap(({ id, errorCheck }) => {
    if (errorCheck?.result !== 'pending') return [];
    const units = workloadOf(model, name).units.filter(
      (unit) =>
        unit.rolling?.id === id &&
        unit.desiredState === 'launched' &&
        findBlockingFailure(record.failures, unit) === null,
    );
    return units.length === 0
      ? []
      : { id, key: `${name} ${id}`, ...copiesByVersion(model, name, units, record) };
  });
}

function copiesByVersion(
  model: Model,
  name: string,
  units: readonly Unit[],
  { lastHealthy }: RollingUpdateFields,
) {
  const { assignments, addresses, files } = model.snapshot;
  const tested: (Copy & { readonly instance: Unit })[] = [];
  const baseline: Copy[] = [];
  const hashes = new Set(units.map(({ hash }) => hash));
  // A version that an earlier request has brought may be just as bad, and is no baseline.
  const healthy = new Set(lastHealthy.values());
  for (const own of instancesOf(model, name)) {
    const instance = units.find((each) => each.name === own);
    const copies = [own, surgeNameOf(own)].flatMap((unit) => [
      ...(assignments.get(unit)?.values() ?? []),
    ]);
    for (const { unit, machine } of copies) {
      const hash = reportedState(model, unit, machine)?.hash ?? '';
      const version = isSurgeName(unit) ? surgeSourceHash(files.get(hash)) : hash;
      const isStandby = addresses.get(unit)?.get(machine)?.isStandby === true;
      // Until a restarted copy is up, its counts are those of the old version.
      const isNew = hashes.has(version ?? '') && hasReachedDesiredState(model, unit, machine);
      if (!isNew && healthy.has(version ?? '')) baseline.push({ unit, machine });
      if (isNew && instance && !isStandby) tested.push({ unit, machine, instance });
    }
  }
  return { tested, baseline };
}

export interface ErrorVerdicts {
  /** The checks that have ended without a failure, by the id of their request. */
  readonly ended: ReadonlyMap<string, ErrorCheck>;
  readonly faults: readonly (ChangeFault & { readonly instance: Unit; readonly machine: string })[];
}

/** Judges the new version by the counts so far. Its time runs while one of its copies serves. */
export function judgeErrorChecks(
  { model, options, upTimer }: PlanState,
  name: string,
  record: RollingUpdateFields,
): ErrorVerdicts {
  const { minRequests, minMs, maxMs } = errorCheckBounds;
  const ended = new Map<string, ErrorCheck>();
  const faults: ErrorVerdicts['faults'][number][] = [];
  for (const { id, key, tested } of pendingErrorChecks(model, name, record)) {
    if (tested[0] === undefined) continue;
    const { instance, machine } = tested[0];
    const { requirements } = unitFactsIn(model.snapshot, instance.name, instance.hash);
    const { errorLimitPercent: limit = 100, replacement } = requirements;
    const silentProxies = model.snapshot.proxies.size;
    const counts = options.errorCounts?.get(key) ?? {
      tested: noTraffic,
      baseline: noTraffic,
      silentProxies,
    };
    const hasLasted = (ms: number): boolean =>
      upTimer.hasRunLasted(key, Math.max(ms, replacement.canaryMs));
    const [isOver, hasEnough] = [hasLasted(maxMs), counts.tested.requests >= minRequests];
    if ((hasEnough || isOver) && exceedsErrorLimit(counts, limit)) {
      const reason = `${describeErrorCounts(counts, 'with the old version')} (RouteErrorLimit=${limit}%)`;
      faults.push({ instance, machine, code: 'errors', reason, invocationId: null });
    } else if (isOver || (hasEnough && errorPercent(counts.tested) <= limit && hasLasted(minMs)))
      ended.set(id, { result: hasEnough ? 'passed' : 'too-few', counts });
  }
  return { ended, faults };
}

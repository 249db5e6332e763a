import type { UnitWrite } from '@muster/core/interfaces/unit-registry';
import type { Origin, Unit } from '@muster/core/model/unit';
import { blockingFailure, rollingUpdateOf } from '@muster/core/status/failed-change';
import { deriveSurgeFile } from '@muster/core/unit-facts/surge-file';
import { hashUnitFile, serializeUnitFile, tryParseUnitFile } from '@muster/core/unit-file/parser';
import { surgeNameOf, withoutSurgePrefix } from '@muster/core/unit-file/surge-name';
import { templateOrName } from '@muster/core/unit-file/unit-name';
import {
  blueGreenStageIn,
  isSurgeCopyServing,
  surgeVersionOf,
} from '../rolling-updates/blue-green.ts';
import { requirementsOf, watchesInParallel } from '../rolling-updates/faults.ts';
import { hasRunningAgent } from '../rolling-updates/members.ts';
import { workloadOf, instancesOf } from '../model/workload.ts';
import { describeMissingResource } from '../constraints/resources.ts';
import {
  conditionOn,
  hasFailedOn,
  hasReachedDesiredState,
  holderOf,
  hostOfHolder,
  isRunning,
} from '../hosts/unit-status.ts';
import type { Model } from '../model/model.ts';
import { needsSurgeCopy } from '../model/rolling-units.ts';
import { staleProxyRoutesReason } from '../moves/ingress-machines.ts';
import type { FailedMachineTimes } from '../placement/plan.ts';
import type { CopyUptimeTimer } from '../placement/up-timer.ts';
import { isAddressUnpublished } from '../model/copy-address.ts';
import { judgeReach } from '../placement/availability.ts';

interface SurgeInput {
  readonly model: Model;
  /** The names of all stored surge copies. */
  readonly surges: Iterable<string>;
  readonly failed: FailedMachineTimes;
  readonly timer: CopyUptimeTimer;
  readonly origin: Origin;
}

/**
 * Returns the writes that create and destroy surge copies. They follow from the stored records
 * alone, so that any leader finds the copies that another one has left. Pure.
 */
export function planSurgeCopies(input: SurgeInput): UnitWrite[] {
  const { model, origin } = input;
  const obsolete = [...input.surges]
    .sort()
    .flatMap((name) => model.snapshot.units.get(name) ?? [])
    .filter(({ name }) => isObsolete(input, name));
  return [
    ...obsolete.map(({ name, modRevision }) => {
      return { name, expect: modRevision, set: null, destroyedBy: origin };
    }),
    ...unitsWithoutSurgeCopy(model).flatMap((unit) => surgeCopyWrite(model, unit, origin) ?? []),
  ];
}

/** Returns the write that creates the surge copy of a unit. Null if its file cannot be read. */
export function surgeCopyWrite(
  { snapshot, affinity }: Model,
  { name, hash }: Pick<Unit, 'name' | 'hash'>,
  origin: Origin,
): UnitWrite | null {
  const source = tryParseUnitFile(snapshot.files.get(hash));
  if (source === null) return null;
  const hasFollowers = affinity.followers.has(name);
  const file = deriveSurgeFile({ name, hash, file: source, hasFollowers });
  const content = { hash: hashUnitFile(file), file: serializeUnitFile(file) };
  const set = { ...content, desiredState: 'launched', restarts: 0, origin } as const;
  return { name: surgeNameOf(name), expect: 0, set };
}

function unitsWithoutSurgeCopy(model: Model): Unit[] {
  const { snapshot } = model;
  return [...snapshot.changes.values()]
    .filter(({ requests }) => requests.some(({ stage }) => stage !== undefined))
    .flatMap(({ name }) => workloadOf(model, name).waiting)
    .filter(({ unit, copy }) => {
      const stage = blueGreenStageIn(rollingUpdateOf(snapshot, unit.name)?.requests, unit);
      if (stage !== 'starting' && stage !== 'switched') return false;
      if (!hasRunningAgent(model, copy.machine) || !needsSurgeCopy(model, copy)) return false;
      return blockingFailure(snapshot, unit) === null && isGone(model, surgeNameOf(unit.name));
    })
    .map(({ unit }) => unit);
}

/** Whether an earlier surge copy has ended, as far as an agent is there to end it. */
function isGone(model: Model, surge: string): boolean {
  const { units, assignments, states } = model.snapshot;
  const machines = [assignments, states].flatMap((of) => [...(of.get(surge)?.keys() ?? [])]);
  return !units.has(surge) && !machines.some((machine) => hasRunningAgent(model, machine));
}

/** A copy that is not needed any more still stays for as long as no instance could take over. */
function isObsolete(input: SurgeInput, surge: string): boolean {
  const { model } = input;
  const { units, addresses, corrupt } = model.snapshot;
  const name = withoutSurgePrefix(surge);
  if (corrupt.some(({ key }) => key.endsWith(`/unit/${name}`))) return false;
  const unit = units.get(name);
  if (unit?.desiredState !== 'launched') return true;
  if (standsInForInstance(input, unit)) return false;
  const own = [...(addresses.get(surge)?.values() ?? [])];
  const isHealthy = own.some(({ isUp }) => isUp) || isAboutToServe(model, surge);
  // A copy on a lost machine may still run, and be the only one that serves when the machine returns.
  const isLost = model.absent.has(holderOf(model.snapshot, surge)?.machine ?? '');
  if (!isHealthy && !isLost && !own.some(({ isFailing }) => isFailing === true)) return true;
  if (staleProxyRoutesReason(model) !== null) return false;
  if (outlastsItsUpdate(model, unit)) return takesRoomOfInstance(input, name);
  // An unhealthy instance is as good as an unhealthy surge copy.
  const isReplaced = instancesOf(model, templateOrName(name))
    .flatMap((instance) => [...(addresses.get(instance)?.values() ?? [])])
    // While the surge copy gets the requests, an instance on standby cannot replace it. It runs a
    // different version, so destroying the copy would switch the route to that version.
    .filter(({ isStandby }) => isStandby !== true || !isSurgeCopyServing(model.snapshot, name))
    .some(({ unit: instance, machine, isUp, isFailing }) =>
      isUp ? isRunning(model, instance, machine) : isFailing === true && !isHealthy,
    );
  return isReplaced || takesRoomOfInstance(input, name);
}

/** Whether the copy starts, as after a boot, or is up although its address may not say so yet. */
function isAboutToServe(model: Model, surge: string): boolean {
  const machine = holderOf(model.snapshot, surge)?.machine;
  if (machine === undefined || !hasRunningAgent(model, machine)) return false;
  return ['changing', 'starting', 'up'].includes(conditionOn(model, surge, machine));
}

/**
 * Whether the surge copy of a superseded update is still needed: it has the requests until the next
 * switch, and after that it is the only way back, because its instance has the next version.
 */
function outlastsItsUpdate(model: Model, unit: Unit): boolean {
  const { snapshot } = model;
  const { name, hash } = unit;
  const [version, own] = [surgeVersionOf(snapshot, name), holderOf(snapshot, name)?.hash];
  const isAbandoned = workloadOf(model, templateOrName(name)).abandoned.has(name);
  if (version === own || (version === hash && !isAbandoned)) return false;
  const stage = blueGreenStageIn(rollingUpdateOf(snapshot, name)?.requests, unit);
  const orOnStandby = own === hash && (stage === 'starting' || stage === 'switched');
  return isSurgeCopyServing(snapshot, name, { orOnStandby });
}

/**
 * Whether the instance has yet to get the version of its surge copy, or to become available with
 * it.
 */
function standsInForInstance({ model, failed, timer }: SurgeInput, unit: Unit): boolean {
  const { snapshot } = model;
  const copy = holderOf(snapshot, unit.name);
  if (copy === undefined || failed.has(copy.machine)) return false;
  if (workloadOf(model, templateOrName(unit.name)).abandoned.has(unit.name)) return false;
  const version = surgeVersionOf(snapshot, unit.name);
  if (version !== copy.hash)
    return version === unit.hash && blockingFailure(snapshot, unit) === null;
  if (hasFailedOn(model, unit.name, copy.machine)) return false;
  if (!hasReachedDesiredState(model, unit.name, copy.machine)) return true;
  const isReached =
    !isAddressUnpublished(model, unit.name, copy.machine) &&
    judgeReach({ model, upTimer: timer }, copy).type === 'reached';
  if (watchesInParallel(model, copy)) return !isReached;
  const { minReadyMs } = requirementsOf(model, copy).availability;
  return !timer.hasLasted(snapshot, copy, minReadyMs) || !isReached;
}

/** Whether an instance without a machine lacks only the resources that its surge copy reserves. */
function takesRoomOfInstance({ model, failed }: SurgeInput, name: string): boolean {
  const copy = holderOf(model.snapshot, name);
  const [spec, host] = [model.specs.get(name), hostOfHolder(model, surgeNameOf(name))];
  if (copy !== undefined && !failed.has(copy.machine)) return false;
  if (spec === undefined || host?.maintenance !== null) return false;
  return (
    model.schedulable.every((each) => describeMissingResource(spec, each) !== null) &&
    describeMissingResource(spec, host, new Set([surgeNameOf(name)])) === null
  );
}

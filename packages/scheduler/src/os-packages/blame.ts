import type { Canary, PackageUpdates, SoakFault } from '@muster/core/model/package-updates';
import { formatTimeSpan } from '@muster/core/text/time-span';
import { templateOrName } from '@muster/core/unit-file/unit-name';
import { isExcused } from '@muster/core/updates/package-rollout';
import type { Model } from '../model/model.ts';
import { copiesOnOldPackages, hashOnCanary, isNewUnitFile } from '../reboots/old-packages.ts';
import { crashesOn, isAiling, unitFailures } from './soak.ts';
import type { Soak } from './soak.ts';

/** The copies of a service notice the same outage at different times, and report it late. */
const comparisonMs = 30_000;
/** The canary may be what makes the other copies fail, which only a rollback can show. */
const outageLimitMs = 15 * 60_000;
const maxOutages = 2;

export type Verdict =
  | { readonly type: 'blame'; readonly why: string }
  | { readonly type: 'note'; readonly soak: Soak }
  /** The last fault has ended, and the soak has to begin again. */
  | { readonly type: 'repeat'; readonly soak: Soak }
  | { readonly type: 'wait'; readonly until: number };

interface Evidence {
  readonly model: Model;
  readonly updates: PackageUpdates;
  readonly canary: Canary;
  readonly soak: Soak;
  /** The current time in ms since the epoch. */
  readonly at: number;
}

/** Decides whether the packages have caused the failures of the canary's units. Null without any. */
export function judgeUnits(evidence: Evidence): Verdict | null {
  const { model, updates, canary, soak, at } = evidence;
  const faults = [...(soak.faults ?? [])];
  for (const { unit, why } of unitFailures(model, updates, canary, at)) {
    if (faults.some((each) => templateOrName(each.unit) === templateOrName(unit))) continue;
    faults.push({ unit, hash: hashOnCanary(model, canary, unit), why, since: at });
  }
  if (faults.length === 0) return null;
  const verdicts = faults.flatMap((fault) => {
    const others = faults.filter((each) => each !== fault);
    const judge = fault.cause === undefined ? findCause : awaitRecovery;
    return judge(evidence, fault, others) ?? [];
  });
  const verdict = verdicts.find(({ type }) => type === 'blame') ?? verdicts[0];
  if (verdict !== undefined) return verdict;
  // A unit that has failed may leave the canary, or recover, before the other copies are judged.
  if (faults.length !== soak.faults?.length) return { type: 'note', soak: { ...soak, faults } };
  const ends = faults.flatMap(({ cause, since }) => (cause ? [] : since + comparisonMs));
  return { type: 'wait', until: Math.min(at + comparisonMs, ...ends) };
}

function findCause(
  { model, canary, soak, at }: Evidence,
  fault: SoakFault,
  others: readonly SoakFault[],
): Verdict | null {
  const copies = copiesOnOldPackages(model, canary, fault);
  const isShared = copies.some(({ unit, machine }) => isAiling(model, unit, machine, at));
  if (isNewUnitFile(canary, fault.hash) && (isShared || copies.length === 0))
    return { type: 'note', soak: { ...soak, faults: [...others, { ...fault, cause: 'deploy' }] } };
  if (!isShared) {
    const isOpen = copies.length > 0 && Math.abs(at - fault.since) < comparisonMs;
    return isOpen ? null : { type: 'blame', why: fault.why };
  }
  const service = templateOrName(fault.unit);
  const outages = [...(soak.outages ?? []), service];
  if (outages.filter((each) => each === service).length > maxOutages)
    return { type: 'blame', why: `${fault.why}. It keeps failing on other machines too` };
  const faults = [...others, { ...fault, cause: 'outage' as const }];
  return { type: 'note', soak: { ...soak, faults, outages } };
}

function awaitRecovery(
  { model, canary, soak, at }: Evidence,
  fault: SoakFault,
  others: readonly SoakFault[],
): Verdict | null {
  const service = templateOrName(fault.unit);
  const isOfService = (name: string): boolean => templateOrName(name) === service;
  const isAilingHere = [...(model.hosts.get(canary.machine)?.placed.keys() ?? [])].some(
    (name) =>
      isOfService(name) &&
      !isExcused(canary, name) &&
      hashOnCanary(model, canary, name) === fault.hash &&
      isAiling(model, name, canary.machine, at),
  );
  const isOverdue = fault.cause === 'outage' && Math.abs(at - fault.since) >= outageLimitMs;
  if (isAilingHere) {
    const why = `${fault.why}. It has failed on other machines too, and has not recovered within ${formatTimeSpan(outageLimitMs)}`;
    return isOverdue ? { type: 'blame', why } : null;
  }
  // A unit that has left the canary would fail there again while the outage lasts.
  const isAilingElsewhere = copiesOnOldPackages(model, canary, fault).some(({ unit, machine }) =>
    isAiling(model, unit, machine, at),
  );
  if (isAilingElsewhere && Math.abs(at - fault.since) < outageLimitMs) return null;
  const { faults: _faults, unexercised: _unexercised, ...rest } = soak;
  const next = {
    ...rest,
    ...(others.length > 0 && { faults: others }),
    forgiven: [...new Set([...soak.forgiven, ...crashesOn(model, canary.machine, isOfService)])],
    repeatedFor: soak.repeatedFor?.filter((each) => each !== service) ?? [],
  };
  return { type: 'repeat', soak: next };
}

import type { StateReport } from '@muster/core/interfaces/agent-registry';
import { drainingSubState } from '@muster/core/model/unit-state';
import { isServing } from '@muster/core/status/condition';
import { isSameDownload } from '../decide/states.ts';

/** The state of a unit that etcd has, and how many more writes the unit may cause. */
export interface RateLimitedUnitState {
  readonly report: StateReport;
  readonly credit: Credit;
}

/** The tokens that are left in the unit's two buckets. Each write takes one. */
interface Credit {
  readonly short: number;
  readonly long: number;
  /** When the tokens were counted, in ms on the boot clock. */
  readonly at: number;
}

/** The limit for all writes: three at once, then one each second. */
const short = { max: 3, regainMs: 1_000 };
/**
 * The limit for writes that nobody waits for: 20 at once, then one in 20 s. For a flapping unit it
 * is one in 5 minutes.
 */
const long = { max: 20, regainMs: 20_000, flappingRegainMs: 300_000 };
/** A state that has lasted this long is always written. That is at most one write each minute. */
const lastingMs = 60_000;

/**
 * Limits how often the state of one unit is written to etcd, with two token buckets. Reports that a
 * user may wait for are exempt from the long-term limit.
 * @param published - the state in etcd, if there is one
 * @param unchangedSince - when the report last changed, in ms on the boot clock
 * @returns what to remember after the write, or null if the write has to wait
 */
export function rateLimitStateWrite(
  published: RateLimitedUnitState | undefined,
  report: StateReport,
  { now, unchangedSince }: { readonly now: number; readonly unchangedSince: number },
): RateLimitedUnitState | null {
  // podman's answer follows each start once. It must not delay the result of the first check.
  const isSameRun = published?.report.invocationId === report.invocationId;
  if (isSameRun && published.report.container === undefined && report.container !== undefined)
    return { report, credit: published.credit };
  const { short: shortCredit, long: longCredit } = creditAt(published, now);
  const isExempt = published === undefined || isAwaited(published.report, report);
  const isWithinLongLimit = isExempt || longCredit >= 1 || now - unchangedSince >= lastingMs;
  if ((shortCredit < 1 && !endsPass(published?.report, report)) || !isWithinLongLimit) return null;
  const longLeft = isExempt ? longCredit : Math.max(0, longCredit - 1);
  return { report, credit: { short: shortCredit - 1, long: longLeft, at: now } };
}

/**
 * Returns whether a checked copy has stopped serving. Clients must learn that at once, so this
 * write may overdraw the short-term bucket. The next healthy report then waits longer.
 */
function endsPass(published: StateReport | undefined, report: StateReport): boolean {
  return published?.check !== undefined && isServing(published) && !isServing(report);
}

function creditAt(published: RateLimitedUnitState | undefined, now: number): Omit<Credit, 'at'> {
  if (published === undefined) return { short: short.max, long: long.max };
  const { credit, report } = published;
  const passed = now - credit.at;
  const longRegainMs = report.flapping === undefined ? long.regainMs : long.flappingRegainMs;
  return {
    short: Math.min(short.max, credit.short + passed / short.regainMs),
    long: Math.min(long.max, credit.long + passed / longRegainMs),
  };
}

/**
 * Returns whether a user may wait for this report: it acknowledges a request, brings a failure or a
 * problem, or starts or ends flapping or draining. Check results and crashes count too, since a
 * check limits its own changes and frequent crashes are flapping. So does a timer's last trigger,
 * without which the next machine would repeat a run.
 */
function isAwaited(published: StateReport, report: StateReport): boolean {
  return (
    published.answers !== report.answers ||
    published.hash !== report.hash ||
    published.port !== report.port ||
    published.timer?.stamp !== report.timer?.stamp ||
    published.kept?.acceptedAt !== report.kept?.acceptedAt ||
    (published.subState === drainingSubState) !== (report.subState === drainingSubState) ||
    !isSameDownload(published, report) ||
    published.problem !== report.problem ||
    (published.flapping === undefined) !== (report.flapping === undefined) ||
    (report.activeState === 'failed' && published.activeState !== 'failed') ||
    (report.check?.status === 'failing' && published.check?.status === 'passing') ||
    (report.crash !== undefined && published.crash === undefined) ||
    (report.flapping === undefined && hasNewVerdict(published, report))
  );
}

function hasNewVerdict(published: StateReport, { check, crash }: StateReport): boolean {
  return (
    published.check?.status !== check?.status ||
    published.check?.isOutdated !== check?.isOutdated ||
    published.crash?.invocationId !== crash?.invocationId
  );
}

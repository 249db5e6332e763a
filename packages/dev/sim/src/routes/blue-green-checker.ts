import { isSurgeName, withoutSurgePrefix } from '@muster/core/unit-file/surge-name';
import { backendNameOf } from '@muster/ingress/haproxy/tables';
import { serversOf } from './haproxy.ts';
import type { RoutesScene, Site } from './scene.ts';
import type { StopChecker } from './stop-checker.ts';
import { shopHost, stemOf, webStems } from './units.ts';

type Run = StopChecker['runs'][number];

/** A leader may decide from a state that was replaced this long ago. */
const lagMs = 2_000;

function isWeb(unit: string): boolean {
  return webStems.includes(stemOf(unit));
}

/** Checks X6 to X8 on the programs that really run, in the scenario `blue-green`. */
export class BlueGreenChecker {
  readonly #scene: RoutesScene;
  readonly #stops: StopChecker;
  /** When each run that has passed its check was last seen, unless muster has stopped it. */
  readonly #seenAt = new Map<Run, number>();
  /** When each run was last reported as failing its check without ever having passed it. */
  readonly #failedAt = new Map<Run, number>();

  constructor(scene: RoutesScene, stops: StopChecker) {
    this.#scene = scene;
    this.#stops = stops;
  }

  /** X7: a proxy sends the requests of the shop to one version. Called at each step. */
  look(): void {
    const { sites, clock, records, report, count } = this.#scene;
    const runs = this.#stops.runs.filter(({ unit }) => isWeb(unit));
    for (const run of runs) {
      if (this.#seenAt.has(run) || run.site.prober.answerOf(run.unit) === 'passes')
        this.#seenAt.set(run, clock.monotonic());
      const { check } = records.fields(`state/${run.site.id}/${run.unit}`);
      if (check?.status === 'failing' && check.hasPassed === false)
        this.#failedAt.set(run, clock.monotonic());
    }
    for (const { id, haproxy } of sites) {
      const servers = serversOf(haproxy.worker, backendNameOf(`${shopHost}/`));
      const used = runs.filter(({ site, port }) => servers.includes(`${site.ip}:${port}`));
      if (used.some(({ unit }) => isSurgeName(unit))) count('steps in which surge copies served');
      const versions = new Set(used.map(versionOf));
      // A rename is no blue-green update: the old and the new template serve side by side.
      if (new Set(used.map(({ unit }) => stemOf(unit))).size > 1) continue;
      // A proxy that is cut off or hangs keeps its table, while the programs behind it change.
      if (versions.size < 2 || haproxy.isHung || sites.some(({ faults }) => faults > 0)) continue;
      report('X7', ['web@', id], `${id} sends requests to ${[...versions].join(' and ')}`);
    }
  }

  /** Notes a run that gets requests, because it may pass its check only between two steps. */
  committed(key: string): void {
    const { clock, records } = this.#scene;
    if (!key.startsWith('address/') || records.fields(key).isUp !== true) return;
    const run = this.#stops.runs.find(({ unit, site }) => key === `address/${unit}/${site.id}`);
    if (run !== undefined && isWeb(run.unit) && run.site.prober.answerOf(run.unit) === 'passes')
      this.#seenAt.set(run, clock.monotonic());
  }

  /** X6: musterd asks for a stop or a restart. */
  stopping(site: Site, unit: string): void {
    const { clock, report, count } = this.#scene;
    const run = this.#stops.runs.find((each) => each.site === site && each.unit === unit);
    if (run === undefined || !isWeb(unit) || site.prober.answerOf(unit) !== 'passes') return;
    this.#seenAt.delete(run);
    // The decision precedes the wait for clients, in which the other copies may have been lost.
    const decidedAt = (run.wait?.since ?? clock.monotonic()) - lagMs;
    // This run has never served, and no probe had shown yet that it would now.
    if ((this.#failedAt.get(run) ?? -Infinity) >= decidedAt) return;
    const isCovered =
      [...this.#seenAt.values()].some((at) => at >= decidedAt) ||
      this.#stops.runs.some(
        (other) =>
          other !== run && isWeb(other.unit) && other.site.prober.answerOf(other.unit) === 'passes',
      );
    if (isCovered) count('stops while another copy served');
    else report('X6', ['web@'], `${unit} is stopped on ${site.id}, and no other copy serves`);
  }

  /** X8: returns a surge copy that is left although an instance serves as well, or null. */
  leftover(): string | null {
    const { records } = this.#scene;
    const runs = this.#stops.runs.filter(({ unit }) => isWeb(unit));
    const left = [...records.names('unit'), ...runs.map(({ unit }) => unit)].find(isSurgeName);
    const healthOf = ({ site, unit }: Run): number => {
      if (site.prober.answerOf(unit) === 'passes') return 2;
      return records.fields(`address/${unit}/${site.id}`).isFailing ? 1 : 0;
    };
    const best = (ofSurges: boolean): number =>
      Math.max(0, ...runs.filter(({ unit }) => isSurgeName(unit) === ofSurges).map(healthOf));
    // After a failed update, the surge copies of the one before it keep the requests.
    const isHalted = records
      .names('change')
      .some((name) => records.fields(`change/${name}`).failures?.length);
    const hasRequests = ({ site, unit }: Run): boolean => {
      const { isUp, isStandby } = records.fields(`address/${unit}/${site.id}`);
      return isUp === true && isStandby !== true;
    };
    const surges = runs.filter(({ unit }) => isSurgeName(unit));
    // An undo to the last healthy version stores no failure, even if that version is unhealthy now.
    const hasInstanceFailed = (surge: Run): boolean =>
      runs.some(
        ({ site, unit }) =>
          unit === withoutSurgePrefix(surge.unit) &&
          records.fields(`state/${site.id}/${unit}`).hash === records.fields(`unit/${unit}`).hash &&
          records.fields(`address/${unit}/${site.id}`).isFailing === true,
      );
    const isNeeded = (run: Run): boolean =>
      hasRequests(run) && (isHalted || hasInstanceFailed(run));
    if (surges.length > 0 && surges.every(isNeeded)) return null;
    return best(true) > best(false) ? null : (left ?? null);
  }
}

function versionOf({ site, unit }: Run): string {
  const text = site.machine.systemd.peek(unit)?.startedWith ?? '';
  return text.match(/(?:VERSION|HEALTH)=\S+/g)?.join(' ') ?? '';
}

import { backendNameOf } from '@muster/ingress/haproxy/tables';
import type { Revert } from '../scene.ts';
import { serversOf } from './haproxy.ts';
import type { RoutesScene, Site } from './scene.ts';
import type { StopChecker } from './stop-checker.ts';
import { shopHost, stemOf, webStems, workerStems } from './units.ts';

type Run = StopChecker['runs'][number];

/** This long after a fault, its effects on the units are over. */
const recoveryMs = 10_000;

/** Checks X10 and X11 on the programs that really run, in the scenario `rollouts`. */
export class RolloutsChecker {
  /** The number of the newest version of the shop. Each new file has a higher one. */
  newest = 0;
  /** The fewest workers that any revision has asked for. */
  fewestWorkers = 0;
  /** The workers' `MaxUnavailable=`. */
  maxUnavailable = 1;
  readonly #scene: RoutesScene;
  readonly #stops: StopChecker;
  /** The newest version to which each proxy sent requests at the last step, by `MACHINE STEM`. */
  readonly #served = new Map<string, number>();
  /** Requests may go back from the versions up to this one. */
  #excused = 0;
  #faults = 0;

  constructor(scene: RoutesScene, stops: StopChecker) {
    this.#scene = scene;
    this.#stops = stops;
  }

  /** Something has failed or was undone, so requests may leave any version that exists by now. */
  excuse(): void {
    this.#excused = this.newest;
  }

  /** Suspends X10 and X11 for as long as a fault lasts. */
  during(revert: Revert): Revert {
    this.#faults += 1;
    return () => {
      revert();
      this.#scene.clock.after(recoveryMs, () => (this.#faults -= 1));
    };
  }

  /** X11. Called at each step. */
  look(): void {
    const { sites, records, report, count } = this.#scene;
    if (this.#faults > 0 || hasFailure(records, webStems)) this.excuse();
    for (const { id, haproxy } of sites) {
      const servers = serversOf(haproxy.worker, backendNameOf(`${shopHost}/`));
      const used = this.#stops.runs.filter((run) => servers.includes(`${run.site.ip}:${run.port}`));
      for (const stem of webStems) {
        const own = used.filter(({ unit }) => stemOf(unit) === stem);
        if (own.length === 0) continue;
        const [before = 0, now] = [
          this.#served.get(`${id} ${stem}`),
          Math.max(...own.map(versionOf)),
        ];
        // A version that fails its check may lose its requests before the failure is stored.
        const isFailing = own.some((run) => textOf(run).includes('HEALTH=until'));
        // Copies on standby get requests only while no other is up, which is no switch to them.
        const isStandIn = own.every(
          ({ unit, site }) => records.fields(`address/${unit}/${site.id}`).isStandby,
        );
        if (isStandIn && now > before) continue;
        this.#served.set(`${id} ${stem}`, isFailing ? 0 : now);
        if (now > before && before > 0) count('switches to a newer version');
        if (now >= before) continue;
        if (before <= this.#excused) count('switches back after a failure or an undo');
        else report('X11', [`${stem}@`, 'client'], `${id} goes from version ${before} to ${now}`);
      }
    }
  }

  /** X10: musterd stops or restarts these units, or reboots their machine. */
  stopping(site: Site, units: readonly string[]): void {
    const { report, count } = this.#scene;
    const up = this.#stops.runs.filter(
      (run) =>
        workerStems.includes(stemOf(run.unit)) && run.site.prober.answerOf(run.unit) === 'passes',
    );
    const left = up.filter((run) => run.site !== site || !units.includes(run.unit));
    if (left.length === up.length || this.#faults > 0) return;
    if (left.length >= this.fewestWorkers - this.maxUnavailable)
      return count('stops of workers within the budget');
    const seen = `${units.join(', ')} on ${site.id}: ${left.length} of ${this.fewestWorkers} workers stay up`;
    report('X10', [...workerStems.map((stem) => `${stem}@`), 'client'], seen);
  }
}

function hasFailure(records: RoutesScene['records'], stems: readonly string[]): boolean {
  return stems.some(
    (stem) => (records.fields(`change/${stem}@.service`).failures ?? []).length > 0,
  );
}

function textOf({ site, unit }: Run): string {
  return site.machine.systemd.peek(unit)?.startedWith ?? '';
}

function versionOf(run: Run): number {
  return Number(/VERSION=(\d+)/.exec(textOf(run))?.[1]);
}

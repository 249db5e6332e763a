import type { ClusterSnapshot, ClusterView } from '@muster/core/interfaces/cluster-view';
import type { UnitRegistry } from '@muster/core/interfaces/unit-registry';
import { builderProjectOf, maxBuilderLoadMs } from '@muster/core/projects/builder-unit';
import { warnOnce } from '@muster/core/runtime/log';
import type { ClockAndLog } from '@muster/core/runtime/log';
import { ReconcileLoop } from '@muster/core/runtime/reconcile-loop';
import { destroyUnits } from '../units/destroy-units.ts';

/** The driver of a build starts its run and destroys the builder as soon as the machine has loaded it. */
const maxUnusedMs = 60_000;

/** Destroys the builders whose driver has died before their runs began, while this musterd leads. */
export function destroyAbandonedBuilders(
  { units, clock, log }: ClockAndLog & { readonly units: UnitRegistry },
  view: Pick<ClusterView, 'snapshot'>,
  signal: AbortSignal,
): Promise<void> {
  let deadlines = new Map<string, number>();
  const pass = async (): Promise<void> => {
    const now = clock.monotonic();
    deadlines = builderDeadlines(view.snapshot(), deadlines, now);
    const due = [...deadlines].flatMap(([name, deadline]) => (deadline <= now ? name : []));
    if (due.length > 0) await destroyUnits(units, due, { by: 'leader', at: clock.now() });
  };
  const onFailure = warnOnce(log, 'cannot destroy the unit of an abandoned build, will try again');
  return new ReconcileLoop({ clock, pass, resyncMs: 15_000, onFailure }).run(signal);
}

function builderDeadlines(
  { units, states }: ClusterSnapshot,
  earlier: ReadonlyMap<string, number>,
  now: number,
): Map<string, number> {
  const deadlines = new Map<string, number>();
  for (const { name, desiredState, project } of units.values()) {
    if (desiredState !== 'loaded' || project || builderProjectOf(name) === null) continue;
    const isLoaded = [...(states.get(name)?.values() ?? [])].some(
      ({ loadState, problem }) => loadState === 'loaded' && problem === null,
    );
    const deadline = now + maxUnusedMs + (isLoaded ? 0 : maxBuilderLoadMs);
    deadlines.set(name, Math.min(deadline, earlier.get(name) ?? Infinity));
  }
  return deadlines;
}

import { holderAssignmentsOf } from '@muster/core/interfaces/cluster-view';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import { formatUnitFailure } from '@muster/core/model/exit-status';
import { hasTimerRunFailed } from '@muster/core/model/timer';
import type { TimerJobRun } from '@muster/core/model/timer';
import type { Unit } from '@muster/core/model/unit';
import { mergeTimerHistory } from '@muster/core/unit-facts/timer-history';
import { unitFactsIn } from '@muster/core/unit-facts/unit-facts';
import { parseUnitName } from '@muster/core/unit-file/unit-name';
import type { TimersBody } from '@muster/protocol/bodies';
import { snapshotGetOperation } from '../lists/list-handlers.ts';
import { defineOperations } from '../v1/define-operations.ts';

type Row = TimersBody['timers'][number];

export const timerOperations = defineOperations({
  '/v1/timers': {
    GET: snapshotGetOperation(
      'Lists the timers, with their next and last runs.',
      (snapshot, _, context) => ({
        revision: snapshot.revision,
        timers: [...snapshot.units.values()]
          .filter(({ name }) => name.endsWith('.timer') && !parseUnitName(name).isTemplate)
          .sort((a, b) => (a.name < b.name ? -1 : 1))
          .flatMap((unit) => rowsOf(snapshot, unit, context.clock.now())),
      }),
    ),
  },
});

function rowsOf(snapshot: ClusterSnapshot, { name, hash }: Unit, now: number): Row[] {
  const history = mergeTimerHistory(snapshot, name, now);
  const holders = holderAssignmentsOf(snapshot, name);
  const machines = holders.length === 0 ? [null] : holders.map(({ machine }) => machine).sort();
  return machines.map((machine) => {
    const state = snapshot.states.get(name)?.get(machine ?? '');
    const own = state?.timer?.run && { ...state.timer.run, machine: state.machine };
    const run = history?.run ?? own;
    return {
      unit: name,
      machine,
      activates: unitFactsIn(snapshot, name, hash).triggered,
      next: state?.timer?.next ?? null,
      last: history?.last ?? state?.timer?.last ?? null,
      run: run === undefined ? null : renderRun(name, run),
      ...(history?.missed && { missed: history.missed }),
    };
  });
}

function renderRun(unit: string, run: TimerJobRun & { readonly machine: string }): Row['run'] {
  const { at, machine, result, exit = null } = run;
  const failure = hasTimerRunFailed(run) ? formatUnitFailure(unit, result, exit) : null;
  return { at, machine, result, failure };
}

import type { PlacementRefusal } from '@muster/core/interfaces/explainer';
import type { Log } from '@muster/core/runtime/log';
import type { UnplacedUnit } from '../placement/plan.ts';
import { PlanProblemLog } from './plan-problem-log.ts';

function reported() {
  const lines: { unit: string; reasons: string[] }[] = [];
  const write = (fields: object): void => {
    const { unit, machines } = fields as UnplacedUnit;
    lines.push({ unit, reasons: machines.map(({ reason }) => reason) });
  };
  const silent = (): void => {};
  const log: Log = { debug: silent, info: silent, warn: write, error: silent };
  const report = new PlanProblemLog(log);
  const logReasons = (...refusals: PlacementRefusal[]): void => {
    const machines = refusals.map((refusal, i) => ({ machine: `m${i}`, ...refusal }));
    const unplaced = [{ unit: 'a.service', reason: 'no machine can take it', machines }];
    report.log({ unplaced, cycles: [], exhausted: [] });
  };
  return { lines, report, logReasons };
}

const lacks = (left: string, wanted = '4G'): PlacementRefusal => ({
  reason: `MemoryMax=${wanted} wants ${wanted} of memory, the machine has ${left} of 8G left`,
  scarce: `MemoryMax=${wanted}`,
});

test('does not log again if only amounts or machines have changed', () => {
  const { lines, logReasons } = reported();
  logReasons(lacks('1.5G'), lacks('512M'));
  logReasons(lacks('0'), lacks('512M'));
  logReasons(lacks('0'));
  expect(lines).toEqual([
    { unit: 'a.service', reasons: [lacks('1.5G').reason, lacks('512M').reason] },
  ]);
});

test('logs again if the kind of reason has changed, or the unit waits again', () => {
  const { lines, report, logReasons } = reported();
  logReasons(lacks('1.5G'));
  logReasons({ reason: 'it failed there and has still to end' });
  logReasons(lacks('1.5G', '2G'));
  report.log({ unplaced: [], cycles: [], exhausted: [] });
  logReasons(lacks('1.5G'));
  expect(lines.map(({ reasons }) => reasons[0])).toEqual([
    lacks('1.5G').reason,
    'it failed there and has still to end',
    lacks('1.5G', '2G').reason,
    lacks('1.5G').reason,
  ]);
});

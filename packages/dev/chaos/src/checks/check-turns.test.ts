import type { Evidence } from '../evidence.ts';
import type { PastFault } from '../faults/fault.ts';
import { history, ran, requested, restored, unit, wrote } from '../testing/history.ts';
import { checkEnds } from './check-processes.ts';
import { checkTurnHarm, checkTurnOrder } from './check-turns.ts';
import { checkCoverage } from './check.ts';

type Absence = readonly [member: number, from: number, until: number];

/**
 * Returns a round of maintenance. Each member answers once a second, except between these seconds.
 * @param stops - systemd stops the member, and has started it half a second later
 */
function maintained(
  stops: readonly Absence[],
  parts: Partial<Evidence> = {},
  silences: readonly Absence[] = [],
): Evidence {
  const isOut = (member: number, second: number): boolean =>
    [...stops, ...silences].some(
      ([each, from, until]) => each === member && from <= second && second < until,
    );
  return history({
    shape: 'installed',
    journal: stops.flatMap(([machine, from]) => [
      { what: 'etcd-stops', machine, at: from * 1000 },
      { what: 'etcd-started', machine, at: from * 1000 + 500 },
    ]),
    answers: Array.from({ length: 100 }, (_, second) =>
      [1, 2, 3]
        .filter((member) => !isOut(member, second))
        .map((member) => ({ member, at: second * 1000 })),
    ).flat(),
    ...parts,
    faults: [{ fault: { kind: 'maintenance' }, from: 0, until: 100_000 }, ...(parts.faults ?? [])],
  });
}

const first: Absence = [1, 20, 23];
const reboot = (from: number, until: number): PastFault => ({
  fault: { kind: 'reboot', machine: 2 },
  from: from * 1000,
  until: until * 1000,
});

test('E1: the next member may stop only when the last one answers again', () => {
  expect(checkTurnOrder(maintained([first, [2, 24, 26]]))).toEqual([]);
  expect(checkTurnOrder(maintained([first, [2, 22, 26]]))).toEqual([
    {
      invariant: 'E1',
      text: 'member 2 of etcd was stopped for maintenance at 22.00 s, while member 1 was out',
    },
  ]);
});

test('E1: no turn begins while a member is down, but a member may fail during a turn', () => {
  expect(checkTurnOrder(maintained([first], {}, [[3, 10, 30]]))).toHaveLength(1);
  expect(checkTurnOrder(maintained([first, [2, 22, 26]], { faults: [reboot(21, 26)] }))).toEqual(
    [],
  );
});

test('E2: a turn ends no unit and no lease', () => {
  const processes = [ran(3, [1, 24])];
  expect(checkTurnHarm(maintained([first], { processes }))).toEqual([
    {
      invariant: 'E2',
      text: 'member 1 of etcd was stopped for maintenance at 20.00 s, and a.service ended on machine 3 at 24.00 s',
    },
  ]);
  const requests = [requested({ action: 'stop', unit: 'a.service' })];
  expect(checkTurnHarm(maintained([first], { processes, requests }))).toEqual([]);
  const changes = [wrote(25, 'machine/id3', null)];
  expect(checkTurnHarm(maintained([first], { changes }))).toHaveLength(1);
});

test('I2: a turn is no reason for an end, unless another member fails during it', () => {
  const parts = { cast: [unit({ kind: 'exclusive' })], processes: [ran(3, [1, 26])] };
  expect(checkEnds(maintained([first], parts))).toHaveLength(1);
  expect(checkEnds(maintained([first], { ...parts, faults: [reboot(5, 10)] }))).toHaveLength(1);
  expect(checkEnds(maintained([first], { ...parts, faults: [reboot(21, 26)] }))).toEqual([]);
});

test('a run without a restore or without a turn fails', () => {
  const { journal, ...turn } = maintained([first]);
  const leads = { what: 'leads', machine: 1, at: 40_000 } as const;
  const whole: Evidence = {
    ...turn,
    restores: [restored()],
    journal: [...journal, leads],
    notes: [1000, 60_000].map((at) => ({
      what: 'begin',
      unit: 'a.service',
      machine: 1,
      innerPid: 1,
      at,
      epoch: at,
    })),
  };
  const lacks = (parts: Partial<Evidence>) =>
    checkCoverage({ ...whole, ...parts }).map(({ text }) => text);
  expect(lacks({})).toEqual([]);
  expect(lacks({ restores: [] })).toContain('the run had no restore');
  expect(lacks({ journal: [leads] })).toEqual(['the run had no turn of maintenance']);
  expect(lacks({ journal })).toHaveLength(1);
  for (const note of whole.notes) expect(lacks({ notes: [note] })).toHaveLength(1);
});

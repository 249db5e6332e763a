import { drainPlanLines } from './drain-lines.ts';

test('a dry run says when a finished job will run again', () => {
  const job = { order: null, runsAgain: true, isLeftRunning: false } as const;
  const units = [
    { ...job, unit: 'a.service', type: 'goes', to: 'm2', reason: null },
    { ...job, unit: 'b.service', type: 'stays', to: null, reason: 'it has finished its work' },
  ] as const;
  expect(drainPlanLines({ units }, (id) => id).slice(1)).toEqual([
    expect.stringMatching(/m2 +goes +the job will run again there, unless it gets Once=yes$/),
    expect.stringMatching(/stays +it has finished its work; the job will run again after a reboot/),
  ]);
});

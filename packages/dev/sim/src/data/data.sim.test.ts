import { DataSimulation } from './simulation.ts';
import type { DataDefect, DataDefects } from './simulation.ts';

jest.setTimeout(900_000);

const run = (seed: number, defects?: DataDefects) =>
  new DataSimulation({ seed, minutes: 1, without: new Set(), print: null }, defects).run();

/** Returns what has happened in the seeds. */
async function expectNoViolation(seeds: number): Promise<string[]> {
  const seen: string[] = [];
  for (let seed = 1; seed <= seeds; seed += 1) {
    const { violation, trace, counts } = await run(seed);
    expect({ seed, violation, trace }).toEqual({ seed, violation: null, trace: [] });
    seen.push(...Object.keys(counts));
  }
  return seen;
}

test('moves and restores keep the data while machines are lost', async () => {
  expect(await expectNoViolation(5)).toEqual(
    expect.arrayContaining(['move: done', 'restore: done']),
  );
});

test('[nightly] 100 seeds pass, with faults and restored backups in each phase', async () => {
  const phases = ['copying', 'stopped', 'switching', 'starting'];
  expect(await expectNoViolation(100)).toEqual(
    expect.arrayContaining([
      ...['leader', 'source', 'target'].map((role) => `lost: ${role}`),
      ...phases.map((phase) => `faults in a move: ${phase}`),
      ...phases.map((phase) => `restored backups: ${phase}`),
      'faults in a restore: switching',
      'waits in status',
      'undo: done',
      'a restore goes back: load fails',
      ...['move', 'restore'].flatMap((kind) => [
        `a ${kind} goes back: start fails`,
        `a ${kind} keeps both copies: start fails after a write`,
        `lost leaders while a ${kind} goes back`,
      ]),
    ]),
  );
});

const resumesRestoredRecords: DataDefect = (context) => {
  const dataOperations = { ...context.units.dataOperations, isFromBackup: () => false };
  Object.defineProperty(context.units, 'dataOperations', {
    value: dataOperations,
    configurable: true,
  });
  return context;
};

function fakesStep(faked: string, output = ''): DataDefect {
  return ({ machines, ...context }) => ({
    ...context,
    machines: {
      ...machines,
      steps: (...connection) => {
        const steps = machines.steps(...connection);
        const runStep = steps.run.bind(steps);
        steps.run = (step, ...rest) =>
          step === faked ? Promise.resolve(output) : runStep(step, ...rest);
        return steps;
      },
    },
  });
}

test.each([
  ['resumes a record from a restored backup', resumesRestoredRecords],
  ['does not install the copy', fakesStep('install')],
  ['goes back although the unit has written', fakesStep('fingerprint', 'same /var/lib/db')],
])('[nightly] a leader that %s is found', async (_, defect) => {
  let violation = null;
  for (let seed = 1; seed <= 30 && violation === null; seed += 1)
    ({ violation } = await run(seed, { leader: defect }));
  expect(violation).toMatchObject({ invariant: 'N1' });
});

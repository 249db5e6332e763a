import type { StatusDefect } from './operator.ts';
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

test('moves, restores and the advice of status keep the data while machines are lost', async () => {
  expect(await expectNoViolation(5)).toEqual(
    expect.arrayContaining(['move: done', 'restore: done', 'advice: use-copy', 'advice: restore']),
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
      'refused moves',
      'a move leaves its lost target: switching',
      ...['use-copy', 'undo', 'keep-data', 'restore'].map((code) => `advice: ${code}`),
      ...['loss', 'return', 'return and loss'].map((fault) => `second faults: ${fault}`),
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

const ignoresCopies: StatusDefect = (snapshot) => ({ ...snapshot, machineData: new Map() });

const ignoresStoppedUnits: StatusDefect = (snapshot) => ({
  ...snapshot,
  dataOperations: new Map(
    [...snapshot.dataOperations].map(([unit, operation]) => [unit, { ...operation, launched: [] }]),
  ),
});

const pricesLatestBackup: StatusDefect = (snapshot) => ({
  ...snapshot,
  timers: new Map(
    [...snapshot.timers].map(([name, timer]) => {
      const { listedAt = 0, chosen } = timer.snapshots ?? {};
      const snapshots = { listedAt, chosen: chosen && { ...chosen, at: listedAt } };
      return [name, { ...timer, snapshots }];
    }),
  ),
});

const forgetsEarlierOperation: DataDefect = (context) => {
  const stored = context.units.dataOperations;
  const write: typeof stored.write = (unit, operation, expect) =>
    stored.write(unit, operation && { ...operation, previous: undefined }, expect);
  Object.defineProperty(context.units, 'dataOperations', {
    value: { ...stored, write },
    configurable: true,
  });
  return context;
};

test.each([
  ['offers a restore beside a complete copy', { status: ignoresCopies }, /complete copy/],
  ['hides that an operation keeps the unit down', { status: ignoresStoppedUnits }, /is down/],
  ['prices another snapshot than it restores', { status: pricesLatestBackup }, /beyond the price/],
  ['changes after a refused move', { leader: forgetsEarlierOperation }, /the way back was/],
])('[nightly] advice that %s is found', async (_, defects, seen) => {
  const violations: string[] = [];
  for (let seed = 1; seed <= 60 && !violations.some((each) => seen.test(each)); seed += 1)
    violations.push((await run(seed, defects)).violation?.seen ?? '');
  expect(violations).toContainEqual(expect.stringMatching(seen));
});

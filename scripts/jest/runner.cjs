const { readFileSync } = require('node:fs');
const { default: TestRunner, EmittingTestRunner } = require('jest-runner');

/** More labs than this exceed the kernel's default limits for inotify. */
const maxLanes = 6;

/** The duration of a lab file that does not state one. */
const usualSeconds = 30;

/** A new worker has to load the modules again, so it gets this many files that only compute. */
const filesPerBatch = 12;

const isOfKind = (kind) => (test) => new RegExp(`\\.${kind}\\.test\\.ts$`).test(test.path);
const needsWholeComputer = (test) =>
  isOfKind('release')(test) || readFileSync(test.path, 'utf8').startsWith('// lab: alone\n');
const longestFirst = (list) => list.toSorted((a, b) => b.seconds - a.seconds);

/**
 * Returns lists of lab files that must run one after the other, the longest list first, so that the
 * lanes end together. The files that share a cluster are one list, and the busy ones `busyLists`.
 * A file's comment `// lab: 90 s` or `// lab: 90 s, busy` says how long it takes in `npm run test:lab`,
 * or as a whole if all of it is nightly.
 */
function chainsOf(tests, busyLists) {
  const files = tests.map((test) => {
    const text = readFileSync(test.path, 'utf8');
    const [, seconds = usualSeconds, busy] = /^\/\/ lab: (\d+) s(, busy)?$/m.exec(text) ?? [];
    return { test, seconds: Number(seconds), busy, isShared: text.includes('useSharedCluster(') };
  });
  const chains = new Map();
  let busyFiles = 0;
  for (const { test, seconds, busy, isShared } of longestFirst(files)) {
    const key = isShared ? 'shared' : busy ? `busy ${busyFiles++ % busyLists}` : test.path;
    const before = chains.get(key) ?? { tests: [], seconds: 0 };
    chains.set(key, { tests: [...before.tests, test], seconds: before.seconds + seconds });
  }
  return longestFirst([...chains.values()]).map((chain) => chain.tests);
}

/**
 * Runs the integration tests, and then one lab file for each core beside the files that only compute.
 * More at a time would not be faster, because the cores are then busy.
 */
module.exports = class LanesRunner extends EmittingTestRunner {
  #config;
  #context;
  #listeners = new Set();

  constructor(globalConfig, context) {
    super(globalConfig, context);
    this.#config = globalConfig;
    this.#context = context;
  }

  on(...listener) {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  async runTests(tests, watcher, { serial }) {
    const run = async (files, workers) => {
      if (files.length === 0) return;
      const maxWorkers = Math.min(workers, files.length);
      const runner = new TestRunner({ ...this.#config, maxWorkers }, this.#context);
      for (const listener of this.#listeners) runner.on(...listener);
      await runner.runTests(files, watcher, { serial });
    };
    if (serial) return run(tests, 1);

    const cores = this.#config.maxWorkers;
    const half = Math.ceil(cores / 2);
    const alone = tests.filter(needsWholeComputer);
    const lab = tests.filter(isOfKind('lab')).filter((test) => !alone.includes(test));
    const integration = tests.filter(isOfKind('int'));
    const computing = tests.filter((test) => !isOfKind('(lab|int|release)')(test));
    const chains = chainsOf(lab, half);
    const hasFewLabs = chains.length <= half;
    const integrating = run(integration, cores + half);
    if (!hasFewLabs) await integrating;
    // The first lane computes and the others run labs. A lane that has finished helps the others.
    const takeLabs = () => chains.length > 0 && run(chains.shift(), 1);
    // Without many labs there are more workers than cores, because some tests wait for real timers.
    const [batchSize, workers] = hasFewLabs
      ? [Infinity, cores + half]
      : [filesPerBatch * half, half];
    const takeBatch = () => computing.length > 0 && run(computing.splice(0, batchSize), workers);
    const lane = async (_, index) => {
      const [first, second] = index === 0 ? [takeBatch, takeLabs] : [takeLabs, takeBatch];
      while (chains.length + computing.length > 0) await (first() || second());
    };
    await Promise.all([
      integrating,
      ...Array.from({ length: Math.min(cores + 1, maxLanes) }, lane),
    ]);
    await run(alone, 1);
  }
};

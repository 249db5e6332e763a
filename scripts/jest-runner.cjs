const { readFileSync } = require('node:fs');
const { default: TestRunner } = require('jest-runner');

/** Lab tests mostly wait for their machines, so two cores are enough for this many files. */
const lanes = 3;

/** A worker keeps some memory of each file that it has run, so it is replaced after this many. */
const filesPerWorker = 100;

/** The duration of a lab file that does not state one. */
const usualSeconds = 30;

/**
 * Reads the comment `// lab: 90 s` or `// lab: 90 s, busy` of a lab file. The duration only decides
 * the order. A busy file needs a whole core at times, or has little margin for delays.
 */
function describeLabFile(test) {
  const text = readFileSync(test.path, 'utf8');
  const [, seconds = usualSeconds, busy] = /^\/\/ lab: (\d+) s(, busy)?$/m.exec(text) ?? [];
  const chain = text.includes('useSharedCluster(') ? 'shared' : busy ? 'busy' : test.path;
  return { test, seconds: Number(seconds), chain };
}

const longestFirst = (list) => list.toSorted((a, b) => b.seconds - a.seconds);

/**
 * Returns lists of files that must run one after the other, the longest list first, so that no lane
 * ends much later than the others. The busy files are one list, and so are those that share a cluster.
 */
function chainsOf(tests) {
  const chains = new Map();
  for (const { test, seconds, chain } of longestFirst(tests.map(describeLabFile))) {
    const before = chains.get(chain) ?? { tests: [], seconds: 0 };
    chains.set(chain, { tests: [...before.tests, test], seconds: before.seconds + seconds });
  }
  return longestFirst([...chains.values()]).map((chain) => chain.tests);
}

/** Runs the tests without a lab in one lane, and lab files in the others and in that one afterwards. */
module.exports = class LanesRunner extends TestRunner {
  constructor(globalConfig, context) {
    super({ ...globalConfig, maxWorkers: 1 }, context);
  }

  async runTests(tests, watcher, options) {
    if (tests.length === 1) return super.runTests(tests, watcher, options);
    const inLab = tests.filter(({ path }) => path.endsWith('.lab.test.ts'));
    const queue = [tests.filter((test) => !inLab.includes(test)), ...chainsOf(inLab)];
    const lane = async () => {
      while (queue.length > 0) {
        const chain = queue.shift();
        for (let i = 0; i < chain.length; i += filesPerWorker) {
          const files = chain.slice(i, i + filesPerWorker);
          await super.runTests(files, watcher, { ...options, serial: false });
        }
      }
    };
    await Promise.all(Array.from({ length: lanes }, lane));
  }
};

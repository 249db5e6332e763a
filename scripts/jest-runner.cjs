const { default: TestRunner } = require('jest-runner');

/** These compare the whole system before and after, or do not tolerate a second lab's load. */
const onlyLab = /\/(?:lab|chaos|apply|drain|partition|rolling|lost-server)\.lab\.test\.ts$/;

/** A worker gets slower with each file that it has run, several times after some hundred. */
const filesPerWorker = 20;

/**
 * Runs two test files at a time, because more would slow each other down too much. One lane runs lab
 * tests, which mostly wait for machines. The other runs the remaining tests, and then helps out.
 */
module.exports = class LanesRunner extends TestRunner {
  constructor(globalConfig, context) {
    super({ ...globalConfig, maxWorkers: 1 }, context);
  }

  async runTests(tests, watcher, options) {
    const inLab = tests.filter(({ path }) => path.endsWith('.lab.test.ts'));
    const others = tests.filter((test) => !inLab.includes(test));
    if (tests.length === 1 || others.length === 0) return super.runTests(tests, watcher, options);
    const run = async (lane) => {
      for (let i = 0; i < lane.length; i += filesPerWorker) {
        const files = lane.slice(i, i + filesPerWorker);
        await super.runTests(files, watcher, { ...options, serial: false });
      }
    };
    const queue = inLab.filter(({ path }) => !onlyLab.test(path));
    const share = async () => {
      while (queue.length > 0) await run([queue.shift()]);
    };
    const first = run(inLab.filter((test) => !queue.includes(test)));
    await Promise.all([first.then(share), Promise.all([first, run(others)]).then(share)]);
  }
};

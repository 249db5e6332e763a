const { jest } = require('../../package.json');

/** `npm run test:fast` runs each NAME.test.ts, and no NAME.KIND.test.ts. */
module.exports = {
  ...jest,
  rootDir: '../..',
  testMatch: [...jest.testMatch, '!**/*.*.test.ts'],
  // Many of these tests import etcd3, but none connects with it.
  transform: { ...jest.transform, '/node_modules/etcd3/': '<rootDir>/scripts/jest/load-once.cjs' },
  runner: 'jest-runner',
  // Some files wait for sockets and timers, so a third worker keeps two cores busy.
  maxWorkers: 3,
};

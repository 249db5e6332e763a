const { jest } = require('../../package.json');

/** `npm run test:fast` runs the test files that need no build, no etcd and no lab. */
module.exports = {
  ...jest,
  rootDir: '../..',
  testMatch: [...jest.testMatch, '!**/*.{int,lab,process,sim}.test.ts'],
  runner: 'jest-runner',
  maxWorkers: 2,
};

const { jest } = require('../../package.json');

/** `npm run test:fast` runs each NAME.test.ts, and no NAME.KIND.test.ts. */
module.exports = { ...jest, rootDir: '../..', testMatch: [...jest.testMatch, '!**/*.*.test.ts'] };

const { mkdtempSync, rmSync } = require('node:fs');
const { tmpdir } = require('node:os');
const path = require('node:path');

/** Creates a directory for files that all tests of this run share. It ends with the process. */
module.exports = function beginRun() {
  const directory = mkdtempSync(path.join(tmpdir(), 'muster-test-run-'));
  process.env.TEST_RUN_DIRECTORY = directory;
  process.once('exit', () => rmSync(directory, { recursive: true, force: true }));
};

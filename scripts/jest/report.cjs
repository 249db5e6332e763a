// node report.cjs RESULT STATUS FILES [LEFT-OUT…]: prints the end of a test run from jest's JSON and
// exit status, the number of files that it was given, and a line for each file that could not run.
// In CI, what did not run counts as failed.
const { readFileSync, writeFileSync } = require('node:fs');
const path = require('node:path');

const [file, status, expectedFiles, ...leftOutFiles] = process.argv.slice(2);
const result = JSON.parse(readFileSync(file, 'utf8'));
const print = (line) => process.stdout.write(`${line}\n`);

const slowest = result.testResults
  .map(({ name, startTime, endTime }) => ({ name, seconds: (endTime - startTime) / 1000 }))
  .sort((a, b) => b.seconds - a.seconds)
  .slice(0, 10);
if (slowest.length > 1) {
  print(`test: the ${slowest.length} slowest files (${file} has all)`);
  for (const { name, seconds } of slowest) {
    print(`${seconds.toFixed(1).padStart(7)} s  ${path.relative('', name)}`);
  }
}

const isLabSuite = path.basename(file) === 'lab.json';
const skipped = result.testResults.flatMap(({ name, assertionResults }) =>
  assertionResults
    .filter((test) => test.status !== 'passed' && test.status !== 'failed')
    .filter((test) => !(isLabSuite && test.fullName.includes('[nightly]')))
    .map(({ fullName }) => `${path.relative('', name)}: ${fullName}`),
);
const leftOut = [...leftOutFiles, ...skipped];
for (const line of leftOut) print(`test: left out ${line}`);

const isCi = !['', 'false', '0'].includes(process.env.CI ?? '');
const missing = isCi ? leftOut.length : 0;
if (missing > 0) print('test: CI is set, so what was left out counts as failed');
const passed = result.numPassedTests;
const lost = Number(expectedFiles) - result.testResults.length;
if (lost > 0) print(`test: ${lost} files have no result`);
const failures = result.numFailedTests + result.numRuntimeErrorTestSuites + missing + lost;
const isEmpty = passed + failures === 0;
if (isEmpty) print('test: no test has run; check the pattern of -t');
const failed = Math.max(failures, status === '0' && !isEmpty ? 0 : 1);
writeFileSync(file.replace(/\.json$/, '.total'), `${passed} ${failed}\n`);
print(`${passed} passed, ${failed} failed`);
if (failed > 0) process.exitCode = 1;

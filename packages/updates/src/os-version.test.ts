import { parseOsVersion } from './os-state-reporter.ts';

test.each([
  ['ID=debian\nVERSION="12 (bookworm)"\nVERSION_ID="12"\n', '12'],
  ['ID=flatcar\nVERSION_ID=4230.2.1\nIMAGE_VERSION=7\n', '4230.2.1'],
  ["VERSION_ID=42\nIMAGE_VERSION='7.1'", '7.1'],
  ['ID=debian\n#VERSION_ID=13\nBUILD_ID=""\n', null],
])('%j has the version %s', (text, version) => {
  expect(parseOsVersion(text)).toBe(version);
});

// lab: 160 s
// needs: deb root:podman release:58d4c967 release:e52583ee release:6898ae91a
// suite: nightly
import { previousCommit } from '@muster/lab/releases';
import { testUnitDataUpgradeFrom } from './unit-data-tests.ts';

jest.setTimeout(600_000);

describe.each([
  ['0.4.0', '58d4c967'],
  ['0.5.0', 'e52583ee'],
])('%s, upgraded through 0.7.0', (_, commit) => {
  testUnitDataUpgradeFrom(commit, { through: [previousCommit] });
});

// lab: 60 s
// suite: nightly
// needs: deb root:podman release:e52583ee
import { testUnitDataUpgradeFrom } from './unit-data-tests.ts';

jest.setTimeout(600_000);

testUnitDataUpgradeFrom('e52583ee');

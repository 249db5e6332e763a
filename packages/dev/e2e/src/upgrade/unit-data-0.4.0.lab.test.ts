// lab: 60 s
// needs: deb root:podman release:58d4c967
// suite: nightly
import { testUnitDataUpgradeFrom } from './unit-data-tests.ts';

jest.setTimeout(600_000);

testUnitDataUpgradeFrom('58d4c967');

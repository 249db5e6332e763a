// lab: 280 s, busy
// needs: curl deb root:trixie release:e52583ee
// suite: nightly
import { testUpgradeFrom } from './upgrade-tests.ts';

jest.setTimeout(300_000);

testUpgradeFrom('e52583ee');

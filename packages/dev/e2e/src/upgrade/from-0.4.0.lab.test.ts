// lab: 280 s, busy
// needs: curl deb root:trixie release:58d4c967
// suite: nightly
import { testUpgradeFrom } from './upgrade-tests.ts';

jest.setTimeout(300_000);

testUpgradeFrom('58d4c967');

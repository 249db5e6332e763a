// lab: 280 s, busy
// needs: curl deb root:trixie release:8d2aef9dd
import { testUpgradeFrom } from './upgrade-tests.ts';

jest.setTimeout(300_000);

testUpgradeFrom('8d2aef9dd');

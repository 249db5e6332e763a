// lab: 280 s, busy
// needs: curl deb root:trixie release:3bfc87dc
// suite: nightly
import { testUpgradeFrom } from './upgrade-tests.ts';

jest.setTimeout(300_000);

testUpgradeFrom('3bfc87dc');

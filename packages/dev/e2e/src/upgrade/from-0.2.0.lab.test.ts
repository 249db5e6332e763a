// lab: 230 s, busy
// needs: curl deb root:trixie release:e3ac9b08
// suite: nightly
import { testUpgradeFrom } from './upgrade-tests.ts';

// packaging/old-releases.release.test.ts has the earlier releases.

jest.setTimeout(300_000);

testUpgradeFrom('e3ac9b08', { knowsAccessRules: false });

// lab: 85 s
// needs: deb root:podman release:8d2aef9dd
import { testUnitDataUpgradeFrom } from './unit-data-tests.ts';

jest.setTimeout(600_000);

testUnitDataUpgradeFrom('8d2aef9dd', { hasUndo: true });

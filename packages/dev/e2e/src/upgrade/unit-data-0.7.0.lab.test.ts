// lab: 85 s
// needs: deb etcdctl root:podman release:6898ae91a
import { previousCommit } from '@muster/lab/releases';
import { testUnitDataUpgradeFrom } from './unit-data-tests.ts';

jest.setTimeout(600_000);

testUnitDataUpgradeFrom(previousCommit, { hasUndo: true });

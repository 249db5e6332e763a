import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { inspectUnitDirectories } from '../directory/read-directory.ts';
import { writeFiles } from '../testing/write-files.ts';
import { selectDeployment } from './select-environment.ts';

let root: string;
beforeEach(() => {
  root = mkdtempSync(path.join(tmpdir(), 'muster-environment-'));
});
afterEach(() => rmSync(root, { recursive: true }));

test('in a folder that uses [Install], an environment calls only the job that nothing awaits unused', () => {
  const job = '[Service]\nType=oneshot\nExecStart=/bin/true\n';
  writeFiles(root, {
    'migrate.service': job,
    'restore.service': job,
    'web.service':
      '[Unit]\nAfter=migrate.service\n[Service]\nExecStart=/bin/web\n[Install]\nWantedBy=multi-user.target\n',
  });
  const directory = inspectUnitDirectories([root], {});
  const { units } = selectDeployment(directory, { project: 'shop', env: 'staging' }, [root]);
  expect(units.map(({ name, startHint }) => [name, startHint])).toEqual([
    ['staging-migrate.service', undefined],
    ['staging-restore.service', 'unused-job'],
    ['staging-web.service', undefined],
  ]);
});

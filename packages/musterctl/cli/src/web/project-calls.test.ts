import { createApiClient } from '@muster/client/client';
import { MadeUpCluster } from '../../../../api/src/testing/made-up-cluster.ts';
import { readAboutProject } from './project-calls.ts';

test('the plan of an undo says how to remove the units that it leaves', async () => {
  const made = await MadeUpCluster.open(1, 0);
  try {
    await made.rollOut('blog', 'old.service');
    await made.rollOut('blog', 'new.service');
    const client = createApiClient({ endpoint: made.endpoint });
    const plan = await readAboutProject(client, '/undo', new URLSearchParams('project=blog&to=1'));
    expect(plan?.lines.join('\n')).toContain('musterctl rollout undo --prune blog 1');
  } finally {
    await made.api.close();
  }
});

import { createApiClient } from '@muster/client/client';
import { MadeUpCluster } from '../../../../api/src/testing/made-up-cluster.ts';
import { readAboutProject } from './project-calls.ts';

test('the plan of an undo destroys the units that were added since', async () => {
  const made = await MadeUpCluster.open(1, 0);
  try {
    await made.rollOut('blog', 'old.service');
    await made.rollOut('blog', 'new.service');
    const client = createApiClient({ endpoint: made.endpoint });
    const plan = await readAboutProject(client, '/undo', new URLSearchParams('project=blog&to=1'));
    expect(plan?.lines.join('\n')).toContain('Destroyed:\n  new.service');
  } finally {
    await made.api.close();
  }
});

import { rmSync } from 'node:fs';
import { CliCluster, simple } from '../../testing/cli-cluster.ts';

test('app.container means app.container.service as long as there is one', async () => {
  const cli = await CliCluster.open();
  try {
    for (const name of ['app.service', 'app.container.service']) cli.unitFile(name, simple);
    expect((await cli.musterctl('start', 'app', 'app.container')).out).toContain(
      'app.container.service launched',
    );
    rmSync(`${cli.dir}/app.container.service`);
    expect((await cli.musterctl('destroy', 'app.container')).out).toBe(
      'Destroyed app.container.service\n',
    );
    expect((await cli.musterctl('cat', 'app.container')).out).toBe(simple);
  } finally {
    await cli.close();
  }
});

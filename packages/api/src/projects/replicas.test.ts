import type { ProjectPlanBody } from '@muster/protocol/bodies';
import { MadeUpCluster } from '../testing/made-up-cluster.ts';

const plain = '[Service]\nExecStart=/bin/true\n';
const compose = `${plain}\n[X-Compose]\nService=web\n`;
const two = ['web@', 'web@1', 'web@2'];
let made: MadeUpCluster;

beforeEach(async () => {
  made = await MadeUpCluster.open(1, 0);
});
afterEach(() => made.api.close());

test.each([
  { file: compose, from: two, to: ['web'], gone: two },
  { file: compose, from: ['web'], to: two, gone: ['web'] },
  { file: compose, from: [...two, 'web@3'], to: two, gone: ['web@3'] },
  { file: compose, from: [...two, 'db'], to: ['db'], gone: [] },
  { file: plain, from: two, to: ['web'], gone: [] },
])('without --prune, $from to $to destroys $gone', async ({ file, from, to, gone }) => {
  const post = (verb: string, stems: readonly string[]) => {
    const units = stems.map((stem) => ({
      name: `${stem}.service`,
      file,
      desiredState: 'inactive',
    }));
    return made.api.request('POST', `/v1/projects/wiki/${verb}`, { body: { units } });
  };
  expect(JSON.parse((await post('revisions', from)).text)).toMatchObject({ hasChanges: true });
  // This cluster has no leader that would create the units.
  const { store, units } = made.api.cluster;
  const revision = (await units.cluster()).snapshot().projectRevisions.get('wiki')?.get(1);
  for (const [name, { hash, desiredState }] of revision?.units ?? []) {
    const project = { name: 'wiki', revision: 1 };
    store.put(
      `/muster/unit/${name}`,
      JSON.stringify({
        hash,
        desiredState,
        restarts: 0,
        perMachine: {},
        project,
        origin: { by: 'root' },
      }),
    );
  }
  const { changes, refusals }: ProjectPlanBody = JSON.parse((await post('plan', to)).text);
  const destroyed = changes.filter(({ action }) => action === 'destroy').map(({ unit }) => unit);
  expect(destroyed.sort()).toEqual(gone.map((stem) => `${stem}.service`));
  expect(refusals).toEqual([]);
});

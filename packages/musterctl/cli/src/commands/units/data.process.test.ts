import { useCliCluster } from '../../testing/cli-cluster.ts';
import { ApiProxy } from '../../testing/api-proxy.ts';

jest.setTimeout(120_000);

const cli = useCliCluster();
let proxy: ApiProxy;

beforeEach(async () => {
  proxy = await ApiProxy.open(cli());
});
afterEach(() => proxy.close());

test('status lists the operations, and cancel needs a unit', async () => {
  expect(await proxy.run('data status -o json')).toMatchObject({ status: 0, out: '[]\n' });
  expect(await proxy.run('data cancel')).toMatchObject({ status: 2 });
});

test.each(['status', 'cancel'])(
  '"data %s" asks for the snapshots of a project with that name',
  async (project) => {
    const backups = [{ unit: 'db.service', units: ['db.service'], project }];
    proxy.before = (call, answer) => {
      if (call === 'GET /v1/data-backups') answer.end(JSON.stringify({ backups }));
    };
    expect((await proxy.run(`data ${project}`)).err).toContain(`secret set ${project}-backup.env`);
    expect(await proxy.run('data status --operations -o json')).toMatchObject({ out: '[]\n' });
  },
);

test.each([
  [{ state: 'absent' }, 'is down: start it, and try again'],
  [{ state: 'former', isDown: true }, 'is down: start it, and try again'],
  [{ state: 'former' }, 'is down or was removed from the cluster'],
])('undo asks no question if the machine with the old data is %j', async (known, reason) => {
  const [unit, id] = ['db.service', 'f'.repeat(32)];
  const answers: Record<string, object> = {
    'GET /v1/data-backups': { backups: [{ unit, units: [unit], project: null }] },
    'GET /v1/data-operations': { operations: [{ unit, at: 0, canUndo: true, oldDataOn: id }] },
    'GET /v1/machine-names': { machines: [{ id, ...known, hostname: 'node-9', names: [] }] },
  };
  proxy.before = (call, answer) => {
    if (call in answers) answer.end(JSON.stringify(answers[call]));
  };
  expect(await proxy.run('data undo db')).toMatchObject({
    status: 1,
    err: `error: the old data of db.service are on node-9, which ${reason}\n`,
  });
});

describe('with a machine that is down', () => {
  const [unit, id] = ['db.service', 'f'.repeat(32)];
  const error = 'node-9 is down\ndb.service is back on node-1.\nSee musterctl status';
  const copy = { unit, id: 'a:left', hostname: 'a', paths: [], writtenAt: null, price: 'Free.' };
  const answers: Record<string, object> = {
    'GET /v1/data-backups': { backups: [{ unit, units: [unit], project: null }] },
    'GET /v1/data-operations': {
      operations: [
        { unit, units: [], kind: 'move', to: id, at: 0, phase: 'over', result: 'failed', error },
      ],
    },
    'GET /v1/data-copies': { copies: [{ ...copy, bytes: null }], snapshots: [] },
    'GET /v1/machine-names': { machines: [{ id, state: 'absent', hostname: 'node-9', names: [] }] },
    'GET /v1/homes': { homes: [{ unit, machine: id, hostname: 'node-9' }] },
    [`GET /v1/units/${unit}/data-restore-plan`]: {
      machine: 'a',
      from: null,
      finishedJobs: [],
      omitted: [],
    },
  };

  beforeEach(() => {
    proxy.before = (call, answer) => {
      if (call in answers) answer.end(JSON.stringify(answers[call]));
    };
  });

  test('status names it, and keeps the lines of an error apart', async () => {
    expect((await proxy.run('data status')).out).toMatch(
      /move +node-9 .* failed: node-9 is down\. db.service is back on node-1\. See musterctl status\n/,
    );
  });

  test.each(['use-copy db a:left', 'restore --empty db'])(
    '"data %s" says to make sure that it is off',
    async (command) => {
      expect((await proxy.run(`data ${command}`)).err).toContain('Make sure that node-9 is off');
    },
  );
});

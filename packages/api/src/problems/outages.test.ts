import type { ClusterProblemsBody } from '@muster/protocol/bodies';
import { idOf, MadeUpCluster } from '../testing/made-up-cluster.ts';

let made: MadeUpCluster;

beforeEach(async () => {
  made = await MadeUpCluster.open(3, 0);
  made.addUnit('db.service', 1, { fleet: 'Sticky=yes' });
  made.addUnit('web.service', 0, { fleet: '[Unit]\nAfter=db.service' });
});
afterEach(() => made.api.close());

async function problems(): Promise<ClusterProblemsBody['causes']> {
  const { revision } = made.api.cluster.store;
  const { text } = await made.api.request('GET', `/v1/causes?afterRevision=${revision}`);
  return JSON.parse(text).causes;
}

test('a named instance is down although another one of its template is up', async () => {
  for (const name of ['queue@mail.service', 'queue@video.service']) made.addUnit(name, 0);
  made.fail('queue@mail.service', 1);
  expect((await problems())[0]?.title).toMatch(/, so the service is down$/);
});

test('a database that crashes comes before other units, and names its backup', async () => {
  made.addUnit('db.service', 1, {
    fleet: 'Sticky=yes\nBackup=daily\n[Service]\nStateDirectory=db',
  });
  made.setProject('db.service', 'shop');
  made.addUnit('db-check.service', 1);
  made.fail('db-check.service', 1);
  made.fail('db.service', 1);
  expect(JSON.stringify(await problems())).not.toContain('data restore');

  await made.api.request('PUT', '/v1/credentials/shop-backup.env', {
    body: { value: btoa('A=b') },
  });
  const [database, check] = await problems();
  expect(database).toMatchObject({
    units: ['db.service'],
    remedy: expect.stringMatching(
      /^Correct .*\n.* only if .* damaged\.\nA restore loses .*: musterctl data restore db.service/,
    ),
  });
  expect(check?.units).toEqual(['db-check.service']);
});

describe('one cause is one problem', () => {
  test('a dead machine explains the service that needs its database, and no other', async () => {
    made.addUnit('other.service', 0);
    made.fail('other.service', 1);
    made.fail('web.service', 1);
    await made.cutPower(1);
    const [machine, other, web] = await problems();
    expect(machine?.title).toBe(
      `db.service is down, because the machine ${idOf(1)} is unreachable`,
    );
    expect(machine?.why).toContain('Probably as a result: web.service has failed');
    expect(machine?.remedy).toMatch(
      /^Start .* loses nothing\.\n[^]*empty: musterctl machine forget \w+$/,
    );
    expect(web).toMatchObject({
      code: 'unit-failed',
      units: ['web.service'],
      partOf: machine?.key,
    });
    expect(other).not.toHaveProperty('partOf');
  });

  test('a full disk leads with the service that it has stopped', async () => {
    const lowDataDisks = [{ path: '/var/lib/db', lacks: 'space' as const, units: ['db.service'] }];
    made.setMachine(1, { lowDataDisks, diskProblem: 'no space left on device' });
    made.fail('db.service', 1);
    made.fail('web.service', 1);
    const all = await problems();
    expect(all).toHaveLength(4);
    expect(all.filter(({ partOf }) => partOf === undefined)).toMatchObject([
      {
        code: 'disk-unwritable',
        title: expect.stringMatching(/^db.service, web.service are down, /),
      },
    ]);
  });

  test('a disk that is only nearly full does not hide why a unit has failed', async () => {
    made.setMachine(1, {
      lowDataDisks: [{ path: '/var/lib/db', lacks: 'space', units: ['db.service'] }],
    });
    made.fail('db.service', 1);
    expect((await problems()).filter(({ partOf }) => partOf === undefined)).toMatchObject([
      {
        code: 'unit-failed',
        why: expect.stringMatching(/^1\/FAILURE.*\n.* is nearly full/),
        remedy: expect.stringContaining('Enlarge the file system'),
      },
    ]);
  });

  test('of two units that are ordered after each other, one is shown', async () => {
    made.addUnit('db.service', 1, { fleet: '[Unit]\nAfter=web.service' });
    made.fail('db.service', 1);
    made.fail('web.service', 1);
    expect((await problems()).filter(({ partOf }) => partOf === undefined)).toHaveLength(1);
  });
});

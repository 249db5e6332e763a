import type { AccessRole } from '@muster/core/model/access';
import { createKey } from '@muster/trust/keys';
import { joinCluster } from '../../../client/src/join-cluster.ts';
import { until } from '../testing/process-runner.ts';
import { TrustedCluster } from '../testing/trusted-cluster.ts';

const day = 86_400_000;
const worker = 'b'.repeat(32);
let cluster: TrustedCluster;

beforeEach(async () => {
  cluster = await TrustedCluster.open();
});
afterEach(() => cluster.close());

/** Returns the problems with a code, some days from now, once the last write is known. */
async function problemsIn(days: number, code: string) {
  const { access } = cluster.registry;
  const [view, stored] = [await access.follow(), await access.holders()];
  await until(() =>
    stored.every((each) => view.holders().get(each.name)?.modRevision === each.modRevision),
  );
  cluster.aheadMs = Math.max(cluster.aheadMs + 2000, days * day);
  const { causes } = await cluster.root.problems();
  return causes.filter((problem) => problem.code === code);
}

async function logIn(role: AccessRole, name: string, validDays: number): Promise<string> {
  const { id, token } = await cluster.root.createToken({
    role,
    name,
    validSeconds: validDays * 86_400,
  });
  await joinCluster({ addresses: [cluster.first.url], token, key: createKey() });
  return id;
}

test('a worker that does not renew its certificate is reported a month before its end', async () => {
  await cluster.enrol('worker', worker);
  await cluster.enrol('admin', 'kim');
  expect(await problemsIn(330, 'certificate-expiring')).toEqual([]);
  const ofWorker = async (days: number) =>
    (await problemsIn(days, 'certificate-expiring')).filter(({ key }) => !key.endsWith('aaaa'));
  expect(await ofWorker(340)).toMatchObject([
    { title: expect.stringContaining(`${worker} expires on`), machines: [worker] },
  ]);
  expect(await ofWorker(370)).toMatchObject([{ title: expect.stringContaining('expired on') }]);
  await cluster.root.revokeCertificates(worker);
  expect(await ofWorker(370)).toEqual([]);
});

test('a token in use is reported in its last two weeks, and after its end until it is unused', async () => {
  await logIn('admin', 'ci', 20);
  await logIn('admin', 'kim', 7);
  await logIn('reader', 'prometheus', 20);
  await logIn('admin', 'seldom', 50);
  expect(await problemsIn(5, 'token-expiring')).toEqual([]);
  expect(await problemsIn(7, 'token-expiring')).toMatchObject([
    {
      title: expect.stringContaining('The token of ci expires on'),
      remedy: expect.stringContaining('musterctl token create admin ci --valid 90d'),
    },
  ]);
  expect(await problemsIn(21, 'token-expiring')).toMatchObject([
    { title: expect.stringContaining('expired on') },
  ]);
  expect(await problemsIn(40, 'token-expiring')).toEqual([]);
});

test('a login with a new token, or revoking the old one, ends the problem', async () => {
  await logIn('admin', 'replaced', 20);
  await logIn('admin', 'replaced', 90);
  const id = await logIn('admin', 'revoked', 20);
  expect(await problemsIn(7, 'token-expiring')).toMatchObject([{ key: 'token-expiring revoked' }]);
  expect(await problemsIn(21, 'token-expiring')).toHaveLength(1);
  // A new token removes expired ones, but this one can still be revoked.
  await cluster.root.createToken({ role: 'worker' });
  await cluster.root.revokeToken(id);
  expect(await problemsIn(21, 'token-expiring')).toEqual([]);
});

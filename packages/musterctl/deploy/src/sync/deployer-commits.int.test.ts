// needs: curl git
import { execFileSync } from 'node:child_process';
import { hash } from 'node:crypto';
import { once } from 'node:events';
import { readdirSync, symlinkSync } from 'node:fs';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import path from 'node:path';
import { writeFiles } from '@muster/project-files/testing/write-files';
import { makeTls } from '../../../../api/src/testing/make-tls.ts';
import { firstId, TrustedCluster } from '../../../../api/src/testing/trusted-cluster.ts';
import { useCliCluster } from '../../../cli/src/testing/cli-cluster.ts';

// The commit of a deployer gets nothing of the machine on which sync runs.

const current = useCliCluster();
const canary = 'canary-7f3a';
const service = '[Service]\nExecStart=/bin/sleep 1\nMemoryMax=64M\nCPUQuota=10%\n';
let cluster: TrustedCluster;

const at = (name: string): string => path.join(current().dir, name);
const unit = (lines: string) => ({ 'shop-web.service': `${service}${lines}\n` });
const shipping = (source: string, options = '') =>
  unit(`[X-Fleet]\nFiles=${source}:/srv/a${options}`);
const building = (line: string) => ({
  ...shipping('../dist'),
  'muster.yaml': `project: shop\nbuild:\n  command: make\n  ${line}\n`,
});

/** Commits the files to `units` and syncs them. `KEYS` in a file stands for the folder of the canary. */
async function sync(files: Record<string, string>, env: Record<string, string> = {}) {
  for (const [name, text] of Object.entries(files))
    writeFiles(at('repo/units'), { [name]: text.replace('KEYS', at('keys')) });
  const git = 'git -c user.name=test -c user.email=test@example.org';
  const script = `git init -q && git add -A && ${git} commit -q --allow-empty -m change`;
  execFileSync('sh', ['-c', script], { cwd: at('repo') });

  const top = 'compose.yaml' in files ? 'units/compose.yaml' : 'units';
  const args = ['sync', '--as-deployer', 'shop', '--path', top, 'repo'];
  const ended = await current().run('musterctl', args, {
    MUSTER_ENDPOINT: `unix:${cluster.first.socket}`,
    CREDENTIALS_DIRECTORY: at('keys'),
    CACHE_DIRECTORY: at('keys'),
    HOME: at('keys'),
    CURL_CA_BUNDLE: at('web.ca'),
    TOKEN: canary,
    ...env,
  });
  expect(ended.out + ended.err).not.toMatch(new RegExp(`${canary}|${hash('sha256', canary)}`));
  return ended;
}

beforeEach(async () => {
  cluster = await TrustedCluster.open();
  cluster.placed.addMachine('b'.repeat(32), '127.0.0.2', { architecture: 'x86-64' });
  for (const project of ['shop', 'pr7-shop']) await cluster.confine(project);
  await cluster.bundleReplicas.pick(firstId);
  writeFiles(current().dir, {
    'keys/key': canary,
    'repo/main.c': '',
    'repo/units/muster.yaml': 'project: shop\n',
  });
  symlinkSync(at('keys'), at('repo/units/link'));
});
afterEach(() => cluster.close());

const outside = 'outside of the git repository';
test.each([
  ['an absolute source', shipping('KEYS/key'), outside],
  ['a source above the repository', shipping('../../keys'), outside],
  ['a source behind a link', shipping('link/key'), outside],
  ['a file: URL', shipping('file://KEYS/key'), 'Files='],
  ['an environment file behind a link', unit('EnvironmentFile=link/key'), outside],
  ['an absolute environment file', unit('EnvironmentFile=KEYS/key'), 'read by root'],
  ['build sources behind a link', building('source: link'), outside],
  ['an absolute file of the build', building('files: [KEYS/key:/srv/key]'), outside],
  [
    'a build for another project',
    { ...building(''), 'muster.yaml': 'project: bank\nbuild: make' },
    'the commit is for the project bank, and a deployer of shop',
  ],
  [
    'another environment',
    { ...unit(''), 'muster.yaml': 'project: shop\nenvironment: pr7' },
    'a deployer of shop',
  ],
  ['a path as its project', { ...unit(''), 'muster.yaml': 'project: ../keys' }, 'muster.yaml:1'],
  [
    'a Compose variable',
    { 'compose.yaml': 'name: shop\nservices: { web: { image: a, ports: [$TOKEN] } }' },
    'cannot sync a Compose file',
  ],
])('a commit with %s is refused', async (_, files, text) => {
  expect(await sync(files)).toMatchObject({ status: 1, err: expect.stringContaining(text) });
  expect((await cluster.root.bundles()).trees).toEqual([]);
  expect((await cluster.root.projects()).projects).toEqual([]);
  const isOfCache = (name: string): boolean => /^(?:sync|git-clone)-/.test(name);
  expect(readdirSync(at('keys')).filter((name) => !isOfCache(name))).toEqual(['key']);
});

test('a commit whose units are stale gets a warning, for which no link is followed out of it', async () => {
  const inputs = { '"web" of the Procfile': 'web: ./old' };
  const files = { ...unit(''), '.musterctl-new.json': JSON.stringify({ inputs }) };
  expect(await sync({ ...files, '../Procfile': 'web: ./new' })).toMatchObject({
    status: 0,
    err: expect.stringContaining('"web" of the Procfile has changed'),
  });

  symlinkSync(at('keys/key'), at('repo/.nvmrc'));
  expect((await sync(files)).err).toMatch(/cannot tell whether.*leads out of the repository/);
});

test("a download has only the logins of NETRC, and reveals nothing that the commit's author does not know", async () => {
  writeFiles(at('keys'), {
    '.netrc': `machine 127.0.0.1 login root password ${canary}\n`,
    '.curlrc': `header = "Authorization: ${canary}"\n`,
    shop: 'machine 127.0.0.1 login shop password own\n',
  });
  const logins: (string | undefined)[] = [];
  const server = createServer(makeTls(current().dir, 'web'), ({ headers, url }, response) => {
    logins.push(headers.authorization);
    if (url === '/moved') response.writeHead(302, { location: `file://${at('keys/key')}` });
    response.end(url === '/internal' ? canary : 'tool');
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;
  const from = (name: string) =>
    shipping(`https://127.0.0.1:${port}/${name}`, `:sha256=${hash('sha256', 'tool')}`);

  try {
    expect((await sync(from('moved'))).err).toContain('redirects to a URL without https');
    expect(logins).toEqual([undefined]);
    expect((await sync(from('internal'))).err).toContain('does not have the checksum');
    expect(await sync(from('tool'), { NETRC: at('keys/shop') })).toMatchObject({ status: 0 });
    expect(logins.at(-1)).toBe(`Basic ${btoa('shop:own')}`);
  } finally {
    server.close().closeAllConnections();
  }
});

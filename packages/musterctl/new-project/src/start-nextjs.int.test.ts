// suite: nightly
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, realpathSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { promisify } from 'node:util';
import { writeFiles } from '@muster/project-files/testing/write-files';

jest.setTimeout(600_000);

const script = path.join(import.meta.dirname, '../templates/nextjs/units/scripts/start-nextjs.mjs');
const read = (variable: string): string =>
  `require('fs').readFileSync(process.env.${variable}, 'utf8')`;
const page = (variable: string): string => `export default () => <p>{${read(variable)}}</p>;`;
const sources = {
  'package.json': '{}',
  'next.config.js': "module.exports = { output: 'standalone' };",
  'app/layout.js': 'export default ({ children }) => <html><body>{children}</body></html>;',
  'app/page.js': page('DATA'),
  'app/build-only/page.js': page('BUILD_DATA'),
  'app/closed/[id]/page.js': `export const dynamicParams = false;
    export const generateStaticParams = () => [{ id: 'a' }]; ${page('DATA')}`,
  'app/save/route.js': `import { revalidatePath } from 'next/cache';
    export const POST = () => { revalidatePath('/'); return new Response('ok'); };`,
  data: 'built',
};
let root: string;
let stopServer: () => Promise<unknown>;

async function freePort(): Promise<number> {
  const probe = createServer().listen(0, '127.0.0.1');
  await once(probe, 'listening');
  const address = probe.address();
  await once(probe.close(), 'close');
  return typeof address === 'object' && address ? address.port : 0;
}

beforeEach(() => {
  stopServer = () => Promise.resolve();
  root = realpathSync(mkdtempSync(path.join(tmpdir(), 'muster-nextjs-')));
});
afterEach(async () => {
  await stopServer();
  await promisify(execFile)('chmod', ['-R', 'u+w', root]);
  rmSync(root, { recursive: true });
});

test.each([
  [14, 18],
  [15, 19],
  [16, 19],
])('a new process of Next.js %i serves no old page', async (next, react) => {
  writeFiles(root, sources);
  const env = {
    ...process.env,
    NODE_ENV: 'production',
    NODE_EXTRA_CA_CERTS: process.env['TEST_CA_CERTS'],
    NEXT_TELEMETRY_DISABLED: '1',
    DATA: `${root}/data`,
    TMPDIR: root,
  };
  const build = `npm install --no-audit --no-fund next@${next} react@${react} react-dom@${react}
    BUILD_DATA=$DATA node_modules/.bin/next build`;
  await promisify(execFile)('bash', ['-ec', build], { cwd: root, env });

  writeFiles(root, { data: 'changed' });
  const port = String(await freePort());
  const cwd = `${root}/.next/standalone`;
  const started = spawn('node', [script, cwd], {
    cwd,
    env: { ...env, HOSTNAME: '127.0.0.1', PORT: port },
  });
  const exited = once(started, 'exit');
  stopServer = () => {
    started.kill('SIGKILL');
    return exited;
  };
  // Neither Next.js nor the script prints anything before the port is open.
  await once(started.stdout, 'data');

  const get = async (name: string) =>
    /<p>(\w+)/.exec(await (await fetch(`http://127.0.0.1:${port}${name}`)).text())?.[1];
  const texts = await Promise.all(['/', '/closed/a', '/build-only'].map(get));
  expect(texts).toEqual(['changed', 'changed', 'built']);
});

// needs: haproxy
import { resolve } from 'node:path';
import { Cluster } from '@muster/lab/cluster';
import { Outside } from '@muster/lab/fixtures/outside';
import type { Program } from '@muster/lab/fixtures/outside';
import { Lab, longLease, untilText } from '@muster/lab/lab';
import type { Ran } from '@muster/lab/lab';

jest.setTimeout(240_000);

/** Reads its secret and its runtime directory by their usual paths for each request. */
const server = `const { readFileSync, writeFileSync } = require('fs');
const [version, instance] = process.argv.slice(2);
let count = 0;
console.log('this is ' + version);
writeFileSync('/run/site-' + instance + '/version', version);
require('http').createServer((request, response) => {
  const secret = readFileSync('/run/credentials/site@' + instance + '.service/key');
  const noted = readFileSync(process.env.RUNTIME_DIRECTORY + '/version');
  const isUnlucky = version === 'flaky' && request.url !== '/up' && ++count % 5 === 0;
  if (version === 'crashing' && request.url !== '/up') response.on('finish', () => ++count === 10 && process.exit(1));
  response.statusCode = version === 'bad' || isUnlucky ? 500 : 200;
  request.resume().on('end', () => response.end([noted, secret, require('os').userInfo().username].join(' ')));
}).listen(process.env.PORT);`;

/**
 * Sends GETs and small POSTs in turn, and prints each answer that differs from the one before.
 * A line of input begins or ends an upload.
 */
const visitor = `const ask = (method, onAnswer) =>
  require('http').request({ host: process.argv[1], method, headers: { host: 'site.test' } }, async (response) =>
    onAnswer(response.statusCode + ' ' + (await response.toArray()).join('').trim().slice(0, 40)),
  ).on('error', (error) => onAnswer(error.code));
let last, upload, count = 0;
const visit = () => ask(++count % 2 ? 'GET' : 'POST', (answer) => {
  if (answer !== last) console.log((last = answer));
  setTimeout(visit, 10);
}).end(count % 2 ? '' : 'order');
visit();
process.stdin.on('data', () => {
  if (upload) return upload.end('end');
  upload = ask('POST', (answer) => console.log('upload ' + answer));
  upload.write('begin');
});`;

const lab = new Lab();
const outside = new Outside(lab);
let visits: Program;
let socket: string;

function apply(version: string, more = '') {
  outside.write(
    'site@.service',
    `[Service]
ExecStart=node /opt/site.cjs ${version} %i
DynamicUser=yes
SetCredential=key:secret
RuntimeDirectory=site-%i
[X-Fleet]
Files=site.cjs:/opt/site.cjs
Ports=auto
Route=http://site.test
Check=/up
CheckStartSec=${version === 'bad' ? 4 : 60}s
MinReadySec=2s
DrainSec=2min
Strategy=blue-green
RouteReuse=all
${more}
`,
  );
  return lab.musterctl(['apply', '--yes', outside.directory]);
}

function expectSuccess(ran: Ran): void {
  expect(ran).toEqual({ ...ran, status: 0 });
}

const processes = () => lab.sh(1, 'pgrep -af "^node /opt/site.cjs" | sort');

beforeAll(async () => {
  const cluster = await Cluster.up(1, longLease, lab);
  const proxy = resolve(import.meta.dirname, '../../../../../units/proxy/proxy.service');
  expectSuccess(await lab.musterctl(['start', proxy]));
  outside.write('site.cjs', server);
  outside.write('muster.yaml', 'project: site\nunits:\n  site@: 2\n');
  expectSuccess(await apply('v1'));
  const { address } = cluster.at(1);
  ({ socket } = cluster.at(1));
  const curl = `curl -s --noproxy '*' -H 'Host: site.test' ${address} || true`;
  await untilText(() => lab.net('sh', '-c', curl), /^v1/);
  visits = outside.start([process.execPath, '-e', visitor, '--', address]);
  await untilText(async () => visits.lines.join(), /200 v1/);
});
afterAll(async () => {
  await outside.close();
  await lab.down();
});

test('a version that fails its check gets no request, and no old process is touched', async () => {
  const before = await processes();
  const { status, stdout, stderr } = await apply('bad');
  expect({ status, said: stdout + stderr }).toEqual({
    status: 1,
    said: expect.stringMatching(/as a temporary instance, .*500[^]*this is bad/),
  });
  expect(await untilText(processes, /^(?![^]*bad)/)).toBe(before);
  expect(visits.lines).toEqual(['200 v1 secret site']);
  expect((await lab.musterctl(['journal', 'site@1'])).stdout).toContain('this is bad');
});

test('all requests switch to the new version at once, and an upload to the old one survives', async () => {
  visits.child.stdin.write('begin\n');
  const applied = apply('v2');
  // One instance has been restarted, while the other waits for the upload.
  await untilText(() => lab.sh(1, 'systemctl status "site@*" -n0 || true'), /site\.cjs v2/);
  visits.child.stdin.write('end\n');
  expectSuccess(await applied);
  expect(visits.lines).toEqual([
    '200 v1 secret site',
    '200 v2 secret site',
    'upload 200 v1 secret site',
  ]);
  expect(await processes()).toMatch(/^(\d+ node \S+ v2 [12]\n?){2}$/);
  expect((await lab.musterctl(['list-units'])).stdout).not.toContain('surge');
  // On the versions of Debian 12 and 13, the POSTs must have used shared connections.
  if (!/version (?:2\.6|3\.0)\.\S+deb/.test(await lab.sh(1, 'haproxy -v'))) return;
  const requestLog = () => lab.sh(1, 'journalctl -u proxy -o cat -n 20');
  await untilText(requestLog, /once:host:site.test\/slot\d+ .*"POST /);
});

test('a version that fails every fifth request is rolled back, and its errors are shown', async () => {
  const before = await processes();
  expect(await apply('flaky', 'RouteErrorLimit=5%')).toMatchObject({
    status: 1,
    stderr: expect.stringMatching(/\d+ of \d+ responses were 5xx, and 0 of \d+ with the old/),
  });
  expect(await untilText(processes, /^(?![^]*flaky)/)).toBe(before);
  await untilText(async () => `${visits.lines.at(-1)}`, /200 v2/);
  expect((await lab.musterctl(['status', 'site'])).stdout).toMatch(/requests\/s, (?!0%)\S+ 5xx/);
  const metrics = await lab.net('curl', '-s', '--unix-socket', socket, 'http://localhost/metrics');
  expect(metrics).toMatch(/^muster_route_errors_total\{route="http:..site.test"\} [1-9]/m);
});

test('with RouteOnly=yes, both strategies fail no request, and a crash gives the requests back', async () => {
  const seen = visits.lines.length;
  // The empty value restores the default, without which each instance would be watched in turn.
  const fast = 'RouteOnly=yes\nMinReadySec=';
  const served = { status: 0, stdout: expect.stringContaining('new version serves all requests') };
  expect(await apply('blue', fast)).toMatchObject(served);
  expect(await apply('rolled', `${fast}\nStrategy=rolling`)).toMatchObject(served);
  expect(new Set(visits.lines.slice(seen))).toEqual(
    new Set(['200 blue secret site', '200 rolled secret site']),
  );

  const before = await processes();
  expect(await apply('crashing', 'RouteOnly=yes\nMinReadySec=1min')).toMatchObject({ status: 1 });
  expect(visits.lines).toContain('200 crashing secret site');
  expect(await untilText(processes, /^(?![^]*crashing)/)).toBe(before);
  await untilText(async () => `${visits.lines.at(-1)}`, /200 rolled/);
});

test('apply shows the counts of a good version, and warns on an idle site [nightly]', async () => {
  expect(await apply('v3', 'RouteErrorLimit=5%')).toMatchObject({
    status: 0,
    stdout: expect.stringMatching(/has passed RouteErrorLimit=: 0 of \d{3,} responses/),
  });
  visits.child.kill();
  expect(await apply('v4', 'RouteErrorLimit=5%')).toMatchObject({
    status: 0,
    stderr: expect.stringContaining('warning: site@.service had too few requests'),
  });
});

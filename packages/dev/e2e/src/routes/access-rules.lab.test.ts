// needs: haproxy
import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { Cluster } from '@muster/lab/cluster';
import { Outside } from '@muster/lab/fixtures/outside';
import { Lab, longLease, untilText } from '@muster/lab/lab';

jest.setTimeout(240_000);

/** The password is `secret`. */
const ann =
  'ann:$6$abcdefgh$ltjgWl6579NluT/Vi1nwEvcil.G5Nbc4NiXZaNGStk8PSwGfQv72N2CKPPrVACtLtip/cZ/1GM/O6IND4WQhG.';
const shipped = readFileSync(
  resolve(import.meta.dirname, '../../../../../units/proxy/proxy.service'),
  'utf8',
);
const lab = new Lab();
const [project, files] = [new Outside(lab), new Outside(lab)];
let address: string;

async function musterctl(...args: string[]): Promise<string> {
  const { status, stdout, stderr } = await lab.musterctl(args);
  return `${status} ${stdout}${stderr}`;
}

/** Returns the body, or else the status with the target of a redirect. */
function ask(host: string, ...options: string[]): Promise<string> {
  const format = ['-w', ' %{http_code} %{redirect_url}', '-H', `Host: ${host}`];
  return lab.net('curl', '-s', '--noproxy', '*', ...format, ...options, address);
}

afterAll(async () => {
  await Promise.all([project.close(), files.close()]);
  await lab.down();
});

test('the rules in a unit file and in the proxy unit reach HAProxy, and restart nothing', async () => {
  address = (await Cluster.up(1, longLease, lab)).at(1).address;
  expect(await musterctl('start', files.write('proxy.service', shipped))).toMatch(/^0/);
  project.write('muster.yaml', 'project: site\n');
  project.write(
    'site.service',
    `[Service]
ExecStart=node -e "http.createServer((q, r) => r.end(q.headers['x-forwarded-for'])).listen(process.env.PORT)"
[X-Fleet]
Ports=auto
MinReadySec=0
Route=http://site.test
RouteRedirectFrom=www.site.test
RouteAuth=site-users
RouteAllow=192.0.2.0/24
`,
  );
  expect(await musterctl('apply', '--yes', project.directory)).toMatch(
    /^1 [^]*RouteAuth=site-users lets nobody in, because it is not set/,
  );
  const set = (text: string) =>
    musterctl('credential', 'set', 'site-users', files.write('u', text));
  expect(await set('ann:secret')).toMatch(/^[12] .*line 1 has no bcrypt or SHA-2 hash/);
  expect(await set(ann)).toMatch(/^0 [^]*has loaded it/);
  expect(await musterctl('routes')).toContain(
    'http://site.test needs an address in 192.0.2.0/24, and a password from site-users.',
  );
  const forwarded = ['-H', 'X-Forwarded-For: 192.0.2.1'];
  expect(await ask('site.test', '-u', 'ann:secret', ...forwarded)).toMatch(/ 403$/);
  expect(await ask('www.site.test')).toBe('308 http://site.test/');

  const pids = () => lab.sh(1, 'systemctl show -p MainPID proxy site');
  const before = await pids();
  const own = /src (\S+)/.exec(await lab.net('ip', 'route', 'get', address))?.[1];
  const trusting = files.write('proxy.service', `${shipped}TrustedProxies=${own}\n`);
  expect(await musterctl('start', '--replace', trusting)).toMatch(/^0/);
  await untilText(() => ask('site.test', ...forwarded), / 401$/);
  expect(await ask('site.test', '-u', 'ann:secret', ...forwarded)).toBe('192.0.2.1 200');
  expect(await pids()).toBe(before);
  expect(await musterctl('credential', 'remove', 'site-users')).toMatch(/^1 .*named by site/);
});

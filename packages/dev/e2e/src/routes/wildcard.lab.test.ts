// lab: 120 s
// suite: nightly
// needs: root:trixie deb lego
import { execFileSync } from 'node:child_process';
import { Cluster } from '@muster/lab/cluster';
import { examples } from '@muster/lab/fixtures/named-service';
import { Outside } from '@muster/lab/fixtures/outside';
import { Pebble } from '@muster/lab/fixtures/pebble';
import { Lab, untilText } from '@muster/lab/lab';

jest.setTimeout(420_000);

const lab = new Lab();
const outside = new Outside(lab);
const pebble = new Pebble(outside);
let pebbleRoot: string;

/** lego's provider `exec` calls this program, which gives the record to the CA's name server. */
const publishRecord = `#!/usr/bin/env node
const [action, host, value] = process.argv.slice(2);
const path = action === 'present' ? 'set-txt' : 'clear-txt';
fetch('http://ca.test:8055/' + path, { method: 'POST', body: JSON.stringify({ host, value }) });
`;

const sh = (command: string): Promise<string> => lab.sh(1, `cd; ${command}`);

/** Applies a project whose program answers with the project's name and the request's host. */
function deploy(project: string, route: string): Promise<string> {
  const program = `require('http').createServer((q, r) => r.end('${project} ' + q.headers.host)).listen(process.env.PORT)`;
  const text = `[Service]\nExecStart=node -e "${program}"\n[X-Fleet]\nPorts=auto\nRoute=${route}\n`;
  const file = outside.write(`${project}-web.service`, text);
  return sh(`mkdir -p ${project}; cp ${file} ${project}
    musterctl apply --yes --project ${project} ${project} 2>&1`);
}

async function visit(host: string, root: string): Promise<string> {
  const { address } = await lab.machine(1);
  const options = ['-sS', '--noproxy', '*', '--connect-to', `::${address}:`, '--cacert', root];
  return lab.net('curl', ...options, `https://${host}/`);
}

beforeAll(async () => {
  const binds = [outside.directory, examples];
  const options = { servers: 1, system: 'trixie', ...pebble.trust, binds } as const;
  const cluster = await Cluster.up(1, options, lab);
  const { address } = await lab.machine(1);
  pebbleRoot = await pebble.start(cluster, 'unused.test', 90 * 86_400, address);
  execFileSync('sh', ['-c', 'cp "$(command -v lego)" "$0"', outside.directory]);
  await sh(`cp ${outside.directory}/lego /usr/local/bin; cp -r ${examples}/proxy ${examples}/wildcard .
    install ${outside.write('publish-record', publishRecord)} /usr/local/bin
    sed -i 's,^Certificates=.*,Certificates=${pebble.directory},' proxy/proxy.service
    musterctl apply --yes --project proxy proxy`);
});
afterAll(async () => {
  await outside.close();
  await lab.down();
});

test('a project with limits needs its wildcard among its hosts', async () => {
  await sh(
    'musterctl limits set saas --connect any --memory 2G --cpus 2 --units 5 --ports 8000-8009',
  );
  await expect(deploy('saas', '*.example.com')).rejects.toThrow('is not for a host of saas');
  await sh("musterctl limits set saas --hosts '*.example.com'");
  expect(await deploy('saas', '*.example.com')).toContain('it has no trusted certificate yet');
});

test('the wildcard has a temporary certificate, and an exact host of another project wins', async () => {
  const root = outside.write('internal.pem', await sh('musterctl routes --ca'));
  await untilText(() => visit('ann.example.com', root), /^saas ann.example.com$/);
  expect(await sh('musterctl routes')).toMatch(/^\*\.example\.com .* temporary, not trusted/m);
  await deploy('shop', 'shop.example.com');
  await untilText(() => visit('shop.example.com', pebbleRoot), /^shop shop.example.com$/);

  await sh(
    'musterctl limits set bank --connect any --memory 1G --cpus 1 --units 1 --hosts bank.example.com',
  );
  await untilText(() => visit('bank.example.com', root), /^No route has this host/);
});

test('the example gets a certificate with lego, and renews it only when it is due', async () => {
  const variables = `EXEC_PATH=/usr/local/bin/publish-record
LEGO_CA_CERTIFICATES=${pebble.serverRoot}
LEGO_OPTIONS='--dns.disable-cp --dns.resolvers ca.test:8053'`;
  await sh(`musterctl credential set lego.env ${outside.write('lego.env', variables)}
    sed -i 's,=digitalocean,=exec,; s,=https://acme-v02.*,=${pebble.directory},' wildcard/wildcard.service
    musterctl apply --yes wildcard && musterctl run wildcard`);
  await untilText(() => visit('ann.example.com', pebbleRoot), /^saas ann.example.com$/);
  expect(await sh('musterctl routes')).toMatch(/^\*\.example\.com .* own, 89 days left/m);
  expect(await sh('systemctl is-active wildcard.timer')).toContain('active');

  const served = (): Promise<string> => sh('ls /var/lib/muster-proxy/certs');
  const first = await served();
  await sh('musterctl run wildcard');
  expect(await served()).toBe(first);
  await sh(`sed -i 's/--days 30/--days 100/' wildcard/lego/renew.sh
    musterctl apply --yes wildcard && musterctl run wildcard`);
  expect(await served()).not.toBe(first);
  expect(await visit('bob.example.com', pebbleRoot)).toBe('saas bob.example.com');
});

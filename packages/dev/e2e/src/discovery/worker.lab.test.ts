// needs: etcdctl root:trixie
import { FreshMachines } from '@muster/lab/fixtures/fresh-machines';
import { putFiles } from '@muster/lab/fixtures/podman-cluster';
import { Lab, untilText } from '@muster/lab/lab';

jest.setTimeout(300_000);

const lab = new Lab();
let machines: FreshMachines;
/** Each value begins with it. Its length is a multiple of 3, so that it is found in base64, too. */
const planted = 'planted-7f3a';
const tls = '/var/lib/muster/tls';

/** Asks the server's API with the certificate of a machine. Returns the status and the body. */
function get(machine: number, path: string): Promise<string> {
  const script = `const [ca, cert, key] = ['api-ca', 'api-cert', 'key'].map((n) => fs.readFileSync('${tls}/' + n + '.pem'));
    https.get('https://${machines.at(1).address}:7450${path}', { ca, cert, key, agent: false }, (answer) => {
      console.log(answer.statusCode);
      answer.pipe(process.stdout);
    })`;
  return lab.sh(machine, `node -e "${script}"`);
}

async function onBoth(command: string): Promise<string> {
  return (await Promise.all([1, 2].map((machine) => lab.sh(machine, command)))).join('\n');
}

beforeAll(async () => {
  machines = await FreshMachines.up(lab, 2);
  await machines.init(1);
  await lab.sh(2, machines.joinCommand('worker'));
  const unit = (machine: number): string =>
    `[Service]\nLoadCredential=%N\nExecStart=sh -c 'cat %d/%N >/root/seen; exec sleep infinity'\n[X-Fleet]\nPorts=80\nMachineID=${machines.at(machine).id}\n`;
  await putFiles(lab, 1, { '/root/other.service': unit(1), '/root/own.service': unit(2) });
  await lab.sh(
    1,
    `set -e; for name in own other; do echo ${planted} $name | musterctl credential set $name; done
     musterctl start /root/own.service /root/other.service`,
  );
});
afterAll(() => lab.down());

test('a worker gets all names, and the credentials of its own units only', async () => {
  await untilText(() => lab.sh(2, 'cat /root/seen'), `${planted} own`);
  await untilText(() => lab.sh(2, 'getent hosts other.muster'), /other\.muster/);
  expect(await get(2, '/v1/credentials/own')).toMatch(/^200/);
  expect(await get(2, '/v1/credentials/other')).toMatch(/^403/);
  expect(await get(2, '/v1/credentials/unknown')).toMatch(/^403/);
  expect(await lab.sh(2, 'ls /run/credstore')).toBe('own');
  const read = ['get', '/muster.credentials/other'];
  expect(await machines.etcdctl(1, 1, ...read)).toContain(btoa(planted));
  await expect(machines.etcdctl(2, 1, ...read)).rejects.toThrow('permission denied');
});

test('a new value reaches the worker, and is in no list, event, log, metric, error or record', async () => {
  const said = await lab.sh(
    1,
    `exec 2>&1; set -e; echo ${planted} new | musterctl --debug credential set --no-block own
     if yes ${planted} | head -c 1100000 | musterctl credential set own; then exit 1; fi
     if musterctl credential remove own; then exit 1; fi`,
  );
  await untilText(() => lab.sh(2, 'cat /root/seen'), `${planted} new`);
  const lists = ['credential list', 'list-units', 'events', 'status', 'explain own'];
  const metrics = await onBoth(
    `node -e "http.get({ socketPath: '/run/muster/muster.sock', path: '/metrics' }, (answer) => answer.pipe(process.stdout))"`,
  );
  expect(metrics).toContain('# TYPE muster_');
  const texts = [
    said,
    metrics,
    await lab.sh(1, lists.map((verb) => `musterctl ${verb} -o json`).join(' && ')),
    await machines.etcdctl(2, 1, 'get', '--prefix', '/muster/'),
    await onBoth('journalctl --all -o cat'),
  ];
  const leaks = texts
    .flatMap((text) => text.split('\n'))
    .filter((line) => line.includes(planted) || line.includes(btoa(planted)));
  expect(leaks).toEqual([]);
});

test('the worker loses the credential with its unit', async () => {
  await lab.sh(1, 'musterctl destroy own');
  expect(await get(2, '/v1/credentials/own')).toMatch(/^403/);
  const search = `grep -rlsF -e ${planted} -e ${btoa(planted)} /run/credstore /run/muster /var/lib/muster`;
  await untilText(() => lab.sh(2, `${search} || true`), '');
});

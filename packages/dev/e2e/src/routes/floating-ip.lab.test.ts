// needs: curl root:ha
import { resolve } from 'node:path';
import { Cluster } from '@muster/lab/cluster';
import { Lab, longLease, untilText } from '@muster/lab/lab';
import type { Ran } from '@muster/lab/lab';

jest.setTimeout(240_000);

const units = resolve(import.meta.dirname, '../../../../../units');
const lab = new Lab();
let cluster: Cluster;
let address: string;

/** Applies the example with this address, and without its wait for idle clients. */
function apply(value: string): Promise<Ran> {
  return lab.try(
    1,
    `cp -r ${units}/floating-ip /root && cd /root/floating-ip &&
    sed -i 's|ADDRESS=$|&${value}|' floating-ip.service && sed -i s/=80s/=1s/ proxy.service.d/* &&
    musterctl apply --yes ${units}/proxy . 2>&1`,
  );
}

async function holders(): Promise<string> {
  const shown = await Promise.all([1, 2].map((i) => lab.sh(i, `ip address show to ${address}`)));
  return shown.flatMap((text, i) => (text === '' ? [] : i + 1)).join();
}

const curl = ['curl', '-sSm60', '--noproxy', '*', '-w', '%{http_code}'];
const request = (): Promise<string> =>
  lab.net(...curl, `http://${address}/.well-known/muster/alive`);

beforeAll(async () => {
  cluster = await Cluster.up(2, { ...longLease, system: 'ha', binds: [units] }, lab);
  address = cluster.at(1).address.replace(/\d+$/, '250');
});
afterAll(() => lab.down());

test('an apply without an address fails, and says what to write [nightly]', async () => {
  expect(await apply('')).toMatchObject({
    status: 1,
    stdout: expect.stringContaining("ADDRESS='' is no IPv4 address"),
  });
});

test.each([
  ['in another network', () => '192.0.2.100', 'is in no network of this machine'],
  ['of the machine itself', () => cluster.at(1).address, 'this machine has'],
])('an address %s is refused, and the machine keeps its own', async (_, value, message) => {
  const script = `RUNTIME_DIRECTORY=/root ADDRESS=${value()} ${units}/floating-ip/floating-ip`;
  // An update cleans up after the old address, but with the new environment.
  const clean = `echo ${address} >/root/address; ${script} clean`;
  const { stdout, stderr } = await lab.try(1, `${script} start; ${clean}; ip address`);
  expect(stderr).toContain(message);
  expect(stdout).toContain(`${cluster.at(1).address}/24`);
});

test('after an apply, one machine has the address', async () => {
  expect(await apply(address)).toMatchObject({ status: 0 });
  await untilText(holders, /^\d$/);
});

test('status reports several holders, and nothing restarts [nightly]', async () => {
  const onBoth = (script: string) => Promise.all([1, 2].map((i) => lab.sh(i, script)));
  const status = () => lab.sh(1, 'musterctl status --exit-code 2>&1; echo "status $?"');
  const processes = 'systemctl show -P MainPID floating-ip proxy';
  const before = await onBoth(processes);
  await onBoth(
    `nft 'table inet wall { chain input { type filter hook input priority 0; ip protocol 112 drop; }; }'`,
  );
  await untilText(status, /floating-ip.*status 4$/s);
  await onBoth('nft delete table inet wall');
  await untilText(status, /status 0$/);
  expect(await onBoth(processes)).toEqual(before);
});

test('the address follows a running proxy, refuses nobody, and does not move back', async () => {
  const first = Number(await untilText(holders, /^\d$/));
  const second = 3 - first;
  expect(await request()).toBe('200');

  // musterd would start the proxy again.
  await lab.sh(first, 'systemctl stop musterd proxy');
  expect(await request()).toBe('200');
  expect(await holders()).toBe(`${second}`);

  const lastState = `journalctl -o cat -u floating-ip | grep -o 'Entering [A-Z]*' | tail -n 1`;
  await lab.sh(first, 'systemctl start proxy musterd');
  await untilText(() => lab.sh(first, lastState), 'Entering BACKUP');
  expect(await holders()).toBe(`${second}`);

  await lab.kill(second);
  expect(await request()).toBe('200');
});

test('a keepalived that is killed leaves no address and no rule behind', async () => {
  const on = (await lab.status()).machines.find(({ state }) => state === 'running')?.machine ?? 0;
  const kill = 'systemctl kill -s KILL floating-ip; systemctl stop floating-ip';
  const left = await lab.sh(on, `systemctl stop musterd; ${kill}; ip address; nft list tables`);
  expect(left).not.toContain(address);
  expect(left).not.toContain('floating-ip');
});

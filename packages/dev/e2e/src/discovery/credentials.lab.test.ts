// lab: 60 s
// needs: root:trixie
import { Cluster } from '@muster/lab/cluster';
import { Lab, labSystems, untilText } from '@muster/lab/lab';
import type { Ran } from '@muster/lab/lab';
import { SharedFile } from '@muster/lab/shared-file';

jest.setTimeout(300_000);

const storage = SharedFile.path;
const machines = [1, 2, 3];
const instances = [1, 2, 3, 4, 5, 6].map((i) => `app@${i}.service`);

const app = `[Service]
LoadCredential=password
ExecStartPre=grep -qv wrong %d/password
ExecStart=sh -c 'echo up %n $$(cat %d/password) >>${storage}; exec sleep infinity'
ExecStopPost=sh -c 'echo down %n >>${storage}'
[X-Fleet]
MinReadySec=1
`;

/** Appends its epoch every 100 ms. Under a lock, one that is smaller than the last is refused. */
const leader = `[Service]
ExecStart=sh -c 'while sleep 0.1; do ( flock 1; \\
  last=$$(grep -v refused ${storage} | tail -n 1); \\
  if [ $$MUSTER_EPOCH -ge "0$$last" ]; then echo $$MUSTER_EPOCH; else echo refused; fi \\
  ) >>${storage}; done'
[X-Fleet]
OnPartition=stop
Ports=7000
`;

describe.each(labSystems)('credentials and an instance that leads on %s', (system) => {
  const lab = new Lab();
  let cluster: Cluster;
  let file: SharedFile;

  const lines = (): Promise<string[]> => file.lines();
  const untilLines = (pattern: RegExp): Promise<string> => untilText(() => file.text(), pattern);
  const set = (value: string, flags = ''): Promise<Ran> =>
    lab.try(1, `musterctl credential set ${flags} password`, value);

  beforeAll(async () => {
    cluster = await Cluster.up(3, { system, env: { MUSTER_AGENT_OFFLINE: '1s' } }, lab);
    file = await SharedFile.create(lab);
  });
  beforeEach(() => file.clear());
  afterAll(() => lab.down());

  /** Waits for a leader other than the one with this fence, and kills it. Returns its fence. */
  async function killLeader(former: string): Promise<string> {
    const fence = async (): Promise<string> => (await cluster.keys()).get('/muster/leader') ?? '';
    const present = await untilText(fence, new RegExp(`^(?!${former}$).`));
    const id = await untilText(
      async () => (await (await cluster.api()).cluster()).leader?.machine ?? '',
      /./,
    );
    await lab.sh(
      cluster.numbers.get(id) ?? 0,
      'systemctl kill -s KILL --kill-whom=main musterd; systemctl reset-failed musterd; systemctl restart musterd',
    );
    return present;
  }

  test('instance 1 never leads twice when its machine is cut off', async () => {
    const name = 'orders@1.service';
    await cluster.launch([{ name, file: leader }]);
    const machine = await cluster.waitForActive(name, machines, 30_000, 1);
    const others = machines.filter((each) => each !== machine);
    await untilLines(/\d\n/);
    await lab.cut(machine);
    const next = await cluster.waitForActive(name, others, 60_000, Math.min(...others));
    await lab.mend(machine);
    const { address } = cluster.at(next);
    await untilText(() => lab.sh(machine, 'getent hosts 1.orders.muster | cut -d" " -f1'), address);
    await cluster.settled();
    await cluster.destroy([name]);
    const epoch = expect.stringMatching(/^\d+$/);
    expect([...new Set(await lines())]).toEqual([epoch, epoch]);
  });

  test('muster names the lines of an environment file that systemd changes or logs', async () => {
    const value = 'export A=leak\nB=b # c\nC="a\\nb"\nD=a\\b\nE=\'a\\b # c\'\r\n';
    const text = '[Service]\nEnvironmentFile=/run/credstore/vars.env\nExecStart=sleep infinity\n';
    await lab.try(1, 'musterctl credential set vars.env', value);
    const refused = await lab.try(
      1,
      'cd /root; cat >vars.service; musterctl start vars.service',
      text,
    );
    expect(refused.status).toBe(1);
    expect(refused.stderr.match(/(?<=vars\.env \()\w/g)).toEqual(['A', 'B', 'C', 'D']);
    await lab.sh(1, 'musterctl start --force /root/vars.service');
    const machine = await cluster.waitForActive('vars.service', machines, 30_000, 1);
    const variables = 'xargs -0n1 </proc/$(systemctl show -P MainPID vars)/environ | sed -n /^.=/p';
    await untilText(() => lab.sh(machine, variables), 'B=b # c\nC=a\\nb\nD=ab\nE=a\\b # c');
    await untilText(() => lab.sh(machine, 'journalctl -u vars'), /export A=leak/);
    await cluster.destroy(['vars.service']);
    await lab.sh(1, 'musterctl credential remove vars.env');
  });

  test('units wait for their credential, and start once when it is set', async () => {
    const api = await cluster.api();
    await api.writeUnits(instances.map((name) => ({ name, file: app, desiredState: 'launched' })));
    const problems = async (): Promise<string> => (await api.states()).map((s) => s.problem).join();
    await untilText(problems, /(?:password is not set.*){6}/);
    expect(await set('first')).toMatchObject({ status: 0 });
    await untilLines(/(?:up .*){6}/s);
    expect((await lines()).sort()).toEqual(instances.map((name) => `up ${name} first`));
    expect(await lab.sh(2, 'stat -c "%U %a" /run/credstore/password')).toMatch(/^root [46]00$/);
  });

  test('a new value restarts each instance once and alone, also if leaders are killed', async () => {
    expect(await set('second', '--no-block')).toMatchObject({ status: 0 });
    // Elections take time, and do not depend on the version of systemd.
    const kills = system === 'host' ? instances.length - 1 : 1;
    for (let turn = 1, fence = ''; turn <= kills; turn++) {
      await untilLines(new RegExp(`(?:down .*){${turn}}`, 's'));
      fence = await killLeader(fence);
    }
    await untilLines(/(?:up .*){6}/s);
    await cluster.settled();
    await cluster.wait(instances, { until: 'launched' });
    const seen = await lines();
    const order = seen.filter((line) => line.startsWith('down')).map((line) => line.slice(5));
    expect(seen).toEqual(order.flatMap((name) => [`down ${name}`, `up ${name} second`]));
    expect(order.toSorted()).toEqual(instances);
  });

  test('a wrong value takes down one instance, and an undo brings it back [nightly]', async () => {
    expect(await set('wrong')).toMatchObject({ status: 1 });
    expect(await cluster.running(instances)).toHaveLength(5);
    const [down, ...more] = new Set(await lines());
    expect([down, more]).toEqual([expect.stringMatching(/^down/), []]);
    expect(await lab.try(1, 'musterctl credential undo --no-block password')).toMatchObject({
      status: 0,
    });
    await untilLines(/^down (\S+)\n(?:down \1\n)*up \1 second/);
    await untilLines(/(?:up \S+ second.*){6}/s);
  });

  test('a machine that boots without etcd starts its units with their credentials [nightly]', async () => {
    const { id } = cluster.at(2);
    const own = (await cluster.states()).filter(({ machine }) => machine === id);
    expect(own).not.toEqual([]);
    await untilText(() => lab.sh(2, 'cat /run/credstore/password'), 'second');
    await lab.etcd('kill');
    await lab.kill(2);
    await lab.boot(2);
    const expected = own.map(({ unit }) => `up ${unit} second`).sort();
    await untilText(() => lab.sh(2, `sort ${storage}`), expected.join('\n'));
  });
});

// needs: lab deb root:bare-trixie commit:c0c6acb release:d7c09b0
import { copyFileSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { Cluster, sleeper } from '@muster/lab/cluster';
import { Lab, waitFor } from '@muster/lab/lab';
import type { Ran } from '@muster/lab/lab';
import { buildOf, currentBuild, makeLeader } from '@muster/lab/releases';
import { SharedFile } from '@muster/lab/shared-file';

// Runs the releases before the last one and this version in one cluster. Each test continues where
// the one before has ended.

jest.setTimeout(180_000);

type Version = 'old' | 'new';

const directory = mkdtempSync(path.join(tmpdir(), 'muster-upgrade-'));
afterAll(() => rmSync(directory, { recursive: true, force: true }));

describe('with d7c09b0, in a cluster that init has made', () => {
  const lab = new Lab();
  const dists = { old: '', new: currentBuild };
  const [servers, worker] = [[1, 2, 3], 4];
  const machines = [...servers, worker];
  /** In the mixed cluster, these servers have the version. The worker is new, and server 3 is old. */
  const serverWith = { old: 1, new: 2 };
  const instances = machines.map((i) => `web@${i}.service`);
  const names = [...instances, 'db.service', 'alone.service', 'everywhere.service'];

  let cluster: Cluster;
  let log: SharedFile;
  /** The version of the project, and the value of the credential, that the instances should have. */
  const current = { version: 1, password: 1 };

  /** Writes the project, which has one instance for each machine. @returns its directory */
  function writeProject(): string {
    const files = {
      'muster.yaml': `project: shop\nunits:\n  web@: ${instances.length}\n`,
      'web@.service': `[Service]
LoadCredential=password
ExecStart=sh -c 'echo up %n v${current.version} $$(cat %d/password) >>${SharedFile.path}; exec sleep infinity'
ExecStopPost=sh -c 'echo down %n >>${SharedFile.path}'
[X-Fleet]
Conflicts=web@*.service
MinReadySec=1
`,
    };
    const project = path.join(directory, 'shop');
    mkdirSync(project, { recursive: true });
    for (const [name, text] of Object.entries(files)) writeFileSync(path.join(project, name), text);
    return project;
  }

  function writePassword(): string {
    const file = path.join(directory, 'password');
    writeFileSync(file, `p${current.password}`);
    return file;
  }

  /** Runs a version of musterctl against a machine. @returns its output @throws if it fails */
  async function musterctl(version: Version, via: number, args: string): Promise<string> {
    const { status, stdout, stderr } = await tryMusterctl(version, via, args);
    if (status === 0) return stdout;
    throw new Error(`the ${version} musterctl ${args} ended with ${status}:\n${stdout}${stderr}`);
  }

  function tryMusterctl(version: Version, via: number, args: string): Promise<Ran> {
    return lab.musterctl(args.split(' '), via, { dist: dists[version] });
  }

  const pidOf = (machine: number, unit: string): Promise<string> =>
    lab.sh(machine, `systemctl show -P MainPID ${unit}`);

  async function untilEtcdIsNew(): Promise<void> {
    await waitFor(
      'all servers to run the packaged etcd',
      async () => {
        const api = await cluster.api(serverWith.new);
        const [{ servers: rows }, { next }] = [await api.servers(), await api.etcdMaintenance()];
        const saw = rows.map(({ member }) => member?.version ?? 'none');
        const isNew = next === null && new Set(saw).size === 1 && saw[0] !== '3.5.16';
        return isNew ? { done: true, value: undefined } : { done: false, saw: saw.join(' ') };
      },
      150_000,
    );
  }

  /**
   * Installs a version's package, and expects that only musterd is restarted.
   * @param isLastServer - all servers are new afterwards, so that they restart their etcd too
   */
  async function install(version: Version, machine: number, isLastServer = false): Promise<void> {
    const etcds = (): Promise<string[]> =>
      Promise.all(servers.map((server) => pidOf(server, 'muster-etcd')));
    const before = { units: await cluster.running(names), etcds: await etcds() };
    expect(before.units).toHaveLength(names.length + machines.length - 1);
    const musterd = await pidOf(machine, 'musterd');
    await lab.sh(machine, `dpkg --install ${dists[version]}/muster.deb`);
    if (isLastServer) {
      await untilEtcdIsNew();
      before.etcds = await etcds();
    }
    await cluster.settled();
    expect(await pidOf(machine, 'musterd')).not.toBe(musterd);
    // The agent has looked at all its units when it has started and removed another one.
    await cluster.launch([sleeper('probe.service', `MachineID=${cluster.at(machine).id}`)]);
    await cluster.destroy(['probe.service']);
    expect({ units: await cluster.running(names), etcds: await etcds() }).toEqual(before);
    expect(await log.lines()).toEqual([]);
  }

  /** Expects that each instance was restarted once and alone, and has the current values. */
  async function expectOneRestartEach(): Promise<void> {
    const lines = await log.lines();
    const order = lines.filter((line) => line.startsWith('down')).map((line) => line.slice(5));
    const values = `v${current.version} p${current.password}`;
    expect(lines).toEqual(order.flatMap((name) => [`down ${name}`, `up ${name} ${values}`]));
    expect(order.toSorted()).toEqual(instances);
  }

  beforeAll(async () => {
    dists.old = await buildOf('d7c09b0', '--deb');
    await lab.package();
    const options = { servers: 3, dist: dists.old, binds: Object.values(dists) };
    cluster = await Cluster.up(machines.length, options, lab);
    log = await SharedFile.create(lab);
    await musterctl('old', 1, `credential set password ${writePassword()}`);
    await musterctl('old', 1, `apply --yes ${writeProject()}`);
    // The sticky unit would rather be on the worker, so only its pin keeps it on a server.
    await cluster.launch([
      sleeper('db.service', 'Sticky=yes\nPreferMetadata=muster-role=worker\nMinReadySec=0'),
      sleeper('alone.service', 'OnPartition=stop'),
      sleeper('everywhere.service', 'Global=true'),
    ]);
  }, 600_000);
  beforeEach(() => log.clear());
  afterAll(() => lab.down());

  test('the upgrade of a server and a worker restarts neither a unit nor etcd', async () => {
    for (const machine of [serverWith.new, worker]) await install('new', machine);
    const sums = await Promise.all(machines.map((m) => lab.sh(m, 'cksum </usr/bin/musterd')));
    expect(sums).toEqual([sums[0], sums[1], sums[0], sums[1]]);
    expect(sums[0]).not.toBe(sums[1]);
  });

  describe.each<Version>(['old', 'new'])('while the %s musterd leads', (leading) => {
    beforeEach(() => makeLeader(cluster, serverWith[leading], servers));

    describe.each<[Version, Version]>([
      ['old', 'new'],
      ['new', 'old'],
    ])('and the %s musterctl asks the %s musterd', (client, asked) => {
      const ctl = (args: string): Promise<string> => musterctl(client, serverWith[asked], args);

      test('a rolling update restarts each instance once and alone', async () => {
        current.version += 1;
        await ctl(`apply --yes ${writeProject()}`);
        await expectOneRestartEach();
      });

      test('a new credential does so too, and waits for no unit that lacks another one', async () => {
        const file = '[Service]\nLoadCredential=password\nLoadCredential=unset\nExecStart=true\n';
        const waiting = Object.values(serverWith).map((machine) => ({
          name: `waits-on-${machine}.service`,
          file: `${file}[X-Fleet]\nMachineID=${cluster.at(machine).id}\n`,
          desiredState: 'launched' as const,
        }));
        await (await cluster.api(serverWith[asked])).writeUnits(waiting);
        await waitFor(
          'an old and a new agent to wait for the credential',
          async () => {
            const saw = await ctl('list-units waits-on-*');
            const isSaid = saw.match(/unset is not set: /g)?.length === waiting.length;
            return isSaid ? { done: true, value: undefined } : { done: false, saw };
          },
          30_000,
        );
        current.password += 1;
        await ctl(`credential set password ${writePassword()}`);
        await expectOneRestartEach();
        await cluster.destroy(waiting.map(({ name }) => name));
      });

      test('the sticky unit gets a new home by a move, and comes back to it', async () => {
        const home = serverWith[asked];
        await ctl(`move --yes db ${cluster.at(home).name}`);
        await ctl('unload db');
        expect(await cluster.running(['db.service'])).toEqual([]);
        await ctl('start db');
        expect(await cluster.running(['db.service'])).toMatchObject([{ machine: home }]);
        await cluster.settled();
        for (const via of Object.values(serverWith)) {
          expect(await (await cluster.api(via)).pins()).toMatchObject([
            { unit: 'db.service', machine: cluster.at(home).id },
          ]);
        }
      });

      test('a failure is reported from an old and a new agent, and all can be listed', async () => {
        for (const machine of Object.values(serverWith)) {
          const file = path.join(directory, 'missing.service');
          const place = `[X-Fleet]\nMachineID=${cluster.at(machine).id}\n`;
          writeFileSync(file, `[Service]\nExecStart=/no/such/program\n${place}`);
          const ran = await tryMusterctl(client, serverWith[asked], `start ${file}`);
          expect(`${ran.status} ${ran.stdout}${ran.stderr}`).toMatch(/^1 .*203\/EXEC/);
          const listed = await ctl('list-units --no-legend --fields=active,failure missing');
          expect(listed).toMatch(/^failed\s+203\/EXEC$/m);
          await ctl('destroy missing');
        }
        const listed = await ctl('list-units --no-legend --fields=active');
        expect(listed.match(/^active$/gm)).toHaveLength(names.length + machines.length - 1);
        expect(await ctl('status')).toContain(`Machines: ${machines.length}`);
        expect(await ctl('explain db')).toContain(cluster.at(serverWith[asked]).id.slice(0, 8));
        expect(await ctl('events db.service')).toContain('active (running)');
      });
    });
  });

  test('an old leader finishes a drain with more than its own 50 moves at a time', async () => {
    const file = `[Service]
ExecStart=sh -c 'echo up %n >>${SharedFile.path}; exec sleep infinity'
ExecStopPost=sh -c 'echo down %n >>${SharedFile.path}'
[X-Fleet]
MinReadySec=60
`;
    const many = Array.from({ length: 55 }, (_, i) => `many-${i}.service`);
    const ctl = (verb: string, machine: number): Promise<string> =>
      musterctl('new', serverWith.new, `${verb} ${cluster.at(machine).name}`);
    await makeLeader(cluster, serverWith.new, servers);
    for (const server of servers) await ctl('cordon', server);
    await cluster.launch(many.map((name) => ({ name, file })));
    for (const server of servers) await ctl('uncordon', server);
    await ctl('drain --no-block', worker);
    await waitFor(
      'all units to run twice at the same time',
      async () => {
        const lines = await log.lines();
        const isSo = lines.length === 2 * many.length && lines.every((l) => l.startsWith('up'));
        return isSo ? { done: true, value: undefined } : { done: false, saw: lines.join(', ') };
      },
      60_000,
    );
    await makeLeader(cluster, serverWith.old, servers);
    expect(await log.text()).not.toContain('down');
    await ctl('drain', worker);
    const since = (await log.lines()).slice(2 * many.length);
    expect(since.toSorted()).toEqual(many.map((name) => `down ${name}`).toSorted());
    const running = await cluster.running(many);
    expect(running.map(({ machine }) => machine !== worker)).toEqual(many.map(() => true));
    await cluster.destroy(many);
    await ctl('uncordon', worker);
  }, 300_000);

  test('the upgrade of the other servers, and the downgrade of the worker, restart no unit', async () => {
    for (const machine of [1, 3]) await install('new', machine, machine === 3);
    await install('old', worker);
  });

  test('an old worker gets a new credential from new servers', async () => {
    current.password += 1;
    await musterctl('new', 1, `credential set password ${writePassword()}`);
    await expectOneRestartEach();
  });

  test('a server goes back to the old version, which reads all that the new one has stored', async () => {
    await install('old', 1);
    expect(await (await cluster.api(1)).cluster()).toMatchObject({ corrupt: [] });
  });
});

// All machines load musterd from the same directory, so the version of each musterd depends on when
// it was started.
describe('with c0c6acb, in a cluster that was set up by hand', () => {
  let old: string;
  const used = path.join(directory, 'used');
  const built = ['musterd.cjs', 'musterctl.cjs'];
  const machines = [1, 2, 3];

  const units = [
    sleeper('web@1.service', 'Conflicts=web@*.service'),
    sleeper('web@2.service', 'Conflicts=web@*.service'),
    sleeper('alone.service', 'OnPartition=stop'),
    sleeper('everywhere.service', 'Global=true'),
    // The new version writes a different file for this unit.
    {
      name: 'sticky.service',
      file: '[Unit]\nRefuseManualStop=yes\n[Service]\nExecStart=/bin/sleep 9999\n',
    },
  ];
  const names = units.map(({ name }) => name);

  let cluster: Cluster;

  function install(version: Version): void {
    const from = version === 'new' ? currentBuild : old;
    for (const file of built) copyFileSync(path.join(from, file), path.join(used, file));
  }

  /** Restarts musterd on a machine in this version, and waits until the cluster is settled. */
  async function restartAs(version: Version, machine: number): Promise<void> {
    install(version);
    await cluster.lab.sh(machine, 'systemctl restart musterd');
    await cluster.settled();
  }

  beforeAll(async () => {
    mkdirSync(used);
    old = await buildOf('c0c6acb');
    install('old');
    cluster = await Cluster.up(machines.length, { dist: used });
    await cluster.launch(units);
  });
  afterAll(() => cluster?.lab.down());

  test('an upgrade of one machine after the other, and a downgrade, affect no process', async () => {
    const before = await cluster.running(names);
    expect(before).toHaveLength(names.length + machines.length - 1);
    for (const machine of machines) {
      await restartAs('new', machine);
      expect(await cluster.running(names)).toEqual(before);
    }
    await restartAs('old', 1);
    expect(await cluster.running(names)).toEqual(before);
    const { id } = cluster.at(1);
    await expect((await cluster.api(2)).cordon(id, {})).rejects.toThrow(
      new RegExp(`the musterd of machine ${id} \\(.*\\) is too old and would ignore this`),
    );
    await restartAs('new', 1);
    expect(await cluster.running(names)).toEqual(before);
  });

  test('the new version can stop, restart and destroy units that the old one has started', async () => {
    const api = await cluster.api();
    const { revision } = await api.writeUnits([{ name: 'web@1.service', restart: true }]);
    await cluster.wait(['web@1.service'], { until: 'launched', afterRevision: revision });
    await cluster.destroy(['sticky.service']);
    expect(await cluster.running(['sticky.service'])).toEqual([]);
  });

  test('a machine that shuts down hands its units over even if the leader has the old version', async () => {
    await restartAs('old', 1);
    install('new');
    await makeLeader(cluster, 1, machines);
    const [alone] = await cluster.running(['alone.service']);
    if (alone === undefined) throw new Error('alone.service runs nowhere');
    const victim = alone.machine === 1 ? 2 : alone.machine;
    const lost = (await cluster.running(names)).filter(({ machine }) => machine === victim);
    const moved = lost.map(({ unit }) => unit).filter((unit) => unit !== 'everywhere.service');
    await cluster.lab.sh(victim, 'systemctl poweroff');
    await waitFor(
      `${moved.join(' and ')} to run elsewhere`,
      async () => {
        const found = (await cluster.running(moved)).filter(({ machine }) => machine !== victim);
        return found.length === moved.length
          ? { done: true, value: undefined }
          : { done: false, saw: JSON.stringify(found) };
      },
      60_000,
    );
  });
});

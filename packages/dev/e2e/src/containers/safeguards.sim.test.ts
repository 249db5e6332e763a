import { setCredential } from '@muster/control/credentials/write-credential';
import { findClusterProblems } from '@muster/control/problems/find-problems';
import { createExplainer } from '@muster/scheduler/explain/explainer';
import { FakeContainers } from '@muster/systemd/fake/fake-containers';
import { ProjectCluster } from '../projects/project-cluster.ts';
import type { Units } from '../projects/project-cluster.ts';

let cluster: ProjectCluster;
let podmans: FakeContainers[];
async function begin(...versions: string[]): Promise<void> {
  cluster = new ProjectCluster(versions.length);
  podmans = cluster.machines.map((machine, i) => {
    machine.containers = new FakeContainers(cluster.clock);
    machine.containers.version = versions[i] ?? '';
    machine.containers.registry.set('web:1', 10);
    return machine.containers;
  });
  await cluster.start();
}
afterEach(() => cluster.stop());

const has = (text: string): unknown => expect.stringContaining(text);
const unit = (name: string, lines = '', fleet = ''): Units[number] => ({
  name: `${name}.service`,
  file: `[Container]\nImage=web:1\n${lines}\n[X-Fleet]\nMinReadySec=0\n${fleet}\n`,
  desiredState: 'launched',
});
const refusals = async (project: string, ...units: Units) =>
  (await cluster.plan({ units }, project)).refusals;
async function problems(): Promise<ReturnType<typeof findClusterProblems>> {
  const known = { snapshot: await cluster.snapshot(), now: cluster.clock.now(), silentSince: null };
  return findClusterProblems(known, createExplainer());
}

describe("another project's name", () => {
  const data = 'Volume=data:/data';
  beforeEach(async () => {
    await begin('5.4.2');
    await cluster.apply({ units: [unit('db', `${data}\nContainerName=db`)] }, 'one');
  });

  test.each([
    [data, 'volume data'],
    ['Mount=type=volume,source=data,dst=/x', 'volume data'],
    ['Volume=a.volume:/x\n[X-File a.volume Volume]\nVolumeName=data', 'volume data'],
    ['ContainerName=db', 'container name db'],
    ['PodmanArgs=--name db', 'container name db'],
  ])('is refused unless it is forced: %j', async (lines, what) => {
    const units = [unit('two-db', lines)];
    const refusal = `two-db.service has the ${what}, like db.service of project one`;
    await expect(cluster.begin({ units }, 'two')).rejects.toThrow(refusal);
    await expect(cluster.byHand(unit('two-db', lines))).rejects.toThrow(refusal);
    await cluster.byHand({ ...unit('by-hand', lines), force: true });
    await cluster.apply({ units, force: true }, 'two');
  });

  test('is refused while its unit is stopped, destroyed by hand, or not written yet', async () => {
    await cluster.byHand({ name: 'db.service', desiredState: 'inactive' });
    expect(await refusals('two', unit('a', data))).toEqual([has('volume data')]);
    const { modRevision: expected = 0 } = (await cluster.snapshot()).units.get('db.service') ?? {};
    await cluster
      .machine(1)
      .registry.units.write([{ name: 'db.service', expect: expected, set: null }]);
    await cluster.clock.advance(1000);
    expect((await cluster.snapshot()).units.has('db.service')).toBe(false);
    expect(await refusals('two', unit('a', data))).toEqual([has('volume data')]);
    await cluster.begin({ units: [unit('b', 'Volume=new:/x')] }, 'three');
    expect(await refusals('two', unit('a', 'Volume=new:/x'))).toEqual([has('project three')]);
  });

  test('blocks no later change of two projects that share it already', async () => {
    await cluster.apply({ units: [unit('a', data)], force: true }, 'two');
    expect(
      await refusals('two', unit('a', `${data}\nUser=1`), unit('b', data, 'MachineOf=a.service')),
    ).toEqual([]);
    expect(await refusals('one', unit('db', `${data}\nUser=1`))).toEqual([]);
  });

  test('may be read, or used by a unit that follows its owner or adopts it', async () => {
    const follower = unit('b', data, 'MachineOf=db.service');
    expect(await refusals('two', unit('a', `${data}:ro`), follower)).toEqual([]);
    const units = [unit('db', data), unit('a', data, 'MachineOf=db.service')];
    expect((await cluster.plan({ units, adopt: true }, 'two')).refusals).toEqual([]);
  });

  test('is left to musterctl in its own environment, which asks for --share', async () => {
    const variables = '[Service]\nEnvironment=MUSTER_ENV=pr1 MUSTER_PREFIX=pr1-';
    const shared = unit('pr1-db', `PodmanArgs=--name db\n${variables}`);
    expect(await refusals('pr1-one', shared)).toEqual([]);
    expect(await refusals('pr1-two', shared)).toEqual([has('container name db')]);
  });

  test("stays its project's after a sticky unit is destroyed", async () => {
    const old = unit('old', 'Volume=old:/x', 'Sticky=yes');
    await cluster.apply({ units: [old] }, 'three');
    await cluster.begin({ destroy: true }, 'three');
    await cluster.clock.advance(10_000);
    expect((await cluster.snapshot()).projects.has('three')).toBe(false);
    const refused = [has('volume old, like the destroyed old.service of project three')];
    expect(await refusals('two', old)).toEqual(refused);
    expect(await refusals('two', unit('a', 'Volume=old:/x'))).toEqual(refused);
    expect(
      await refusals('three', old, unit('a', 'Volume=old:/x', 'MachineOf=old.service')),
    ).toEqual([]);
  });

  test('for a unit brings the advice to rename it', async () => {
    expect(await refusals('two', unit('db'))).toEqual([
      'db.service belongs to project one: choose another name, such as two-db.service (--adopt takes the unit and its data away from one)',
    ]);
  });
});

describe('a VOLUME without a mount', () => {
  const checks = (name: string) => podmans.map((each) => each.volumeChecks.get(`${name}.service`));
  beforeEach(() => begin('5.4.2', '5.4.2'));

  test('is looked for in a deploy, but not in a failover', async () => {
    await cluster.apply({ units: [unit('a'), unit('db')] });
    expect(checks('db')).toEqual([undefined, 'all']);
    await cluster.machine(2).kill();
    cluster.store.expireLease('m2');
    await cluster.clock.advance(120_000);
    expect(await cluster.machine(1).up()).toContain('db.service');
    expect(checks('db')[0]).toBeUndefined();
    await cluster.apply({ units: [unit('a'), unit('db', 'User=1')] });
    expect(checks('db')[0]).toBe('added');
  });

  test('counts as written in a stateful unit until the cluster is upgraded', async () => {
    const stored = JSON.parse(cluster.store.value('/muster/cluster') ?? '');
    cluster.store.put('/muster/cluster', JSON.stringify({ ...stored, format: 1 }));
    for (const podman of podmans)
      podman.running.set('db.service', { image: 'web:1', imageId: 'a', unkeptVolumes: ['/db'] });
    await cluster.apply({ units: [unit('db', '', 'Sticky=yes')] });
    expect(checks('db')).toEqual([undefined, undefined]);
    const units = [unit('db', 'User=1', 'Sticky=yes')];
    expect(await refusals('shop', ...units)).toEqual([expect.stringContaining('/db')]);
  });

  test('refuses a new secret that would restart its container', async () => {
    for (const podman of podmans) {
      podman.running.set('db.service', { image: 'web:1', imageId: 'a', unkeptVolumes: ['/db'] });
      podman.written.add('/db');
    }
    await cluster.setCredential('key', 'a');
    await cluster.apply({ units: [unit('db', '[Service]\nLoadCredential=key')] });
    await cluster.clock.advance(10_000);
    const write = { name: 'key', value: Buffer.from('b'), origin: { by: 'kim' } };
    const set = (restartsUnits: boolean) =>
      setCredential(cluster.machine(1).registry.units, {
        ...write,
        keepsPrevious: true,
        restartsUnits,
      });
    await expect(set(true)).rejects.toThrow('Tmpfs=/db');
    expect(await set(false)).toMatchObject({ result: 'updated' });
  });

  test('refuses each deploy that would delete new data in it, unless a line consents', async () => {
    const container = { image: 'web:1', imageId: 'a', unkeptVolumes: ['/db'] };
    for (const podman of podmans) podman.running.set('db.service', container);
    const needs = '[Unit]\nRequires=base.service';
    const db = (lines = '', fleet = '') =>
      unit('db', `${lines}\n${needs}`, `MachineOf=base.service\n${fleet}`);
    await cluster.apply({ units: [unit('base'), db('User=2')] });
    await cluster.apply({ units: [unit('base'), db()] });
    expect(await refusals('shop', unit('base'), db('User=1'))).toEqual([]);

    for (const podman of podmans) podman.written.add('/db');
    await cluster.clock.advance(10_000);
    const changed = [unit('base'), db('User=1')];
    await expect(cluster.byHand({ ...db('User=1'), replace: true })).rejects.toThrow('Tmpfs=/db');
    for (const request of [
      { units: changed, force: true },
      { units: changed, sync: { hash: 'a', before: null } },
      { units: [unit('base'), db('Volume=db:/db')] },
      { units: [unit('base', 'User=1'), db()] },
      { units: [unit('base')], prune: true },
      { undo: 1 },
      { destroy: true },
    ])
      expect({ request, ...(await cluster.plan(request)) }).toMatchObject({
        request,
        refusals: [expect.stringMatching(/data in \/db.*podman cp.*give them up/)],
      });
    for (const each of [db('Tmpfs=/db:size=1m'), db('Volume=/db'), db('User=1', 'Sticky=no')])
      expect(await refusals('shop', unit('base'), each)).toEqual([]);
    expect(await refusals('shop', unit('base'), db(), unit('other'))).toEqual([]);
  });
});

describe('ports that outsiders would reach', () => {
  const redis = (fleet: string): Units[number] =>
    unit('db', 'PublishPort=6379:6379\n[X-Compose]\nService=db', fleet);
  const turnFirewallOn = () =>
    cluster.machine(1).registry.units.policy.writeFirewall({ isOn: true, allow: [], origin }, 0);
  const origin = { by: 'test', at: 0 };
  const exposed = async () => (await problems()).filter(({ code }) => code === 'database-exposed');
  beforeEach(() => begin('5.4.2'));

  test("a Compose file's new database needs the firewall, or has to be public", async () => {
    for (const fleet of ['', 'PublicPorts='])
      expect(await refusals('shop', redis(fleet))).toEqual([has('"PublicPorts: 6379"')]);
    expect(await refusals('shop', redis('PublicPorts=\nPublicPorts=6379'))).toEqual([]);
    await turnFirewallOn();
    await cluster.apply({ units: [redis('')] });
    expect(await exposed()).toEqual([]);
  });

  test('a database that 0.7.0 has opened is a problem until its file decides', async () => {
    await cluster.apply({ units: [redis('PublicPorts=6379')] });
    expect(await exposed()).toMatchObject([{ title: has('Redis of db.service is open') }]);
    expect(await refusals('shop', redis('PublicPorts=6379\nDrainSec=1'))).toEqual([]);
    expect(await refusals('shop', redis('PublicPorts='))).toEqual([has('firewall=on')]);
    await cluster.apply({ units: [redis('PublicPorts=')], force: true });
    expect(await refusals('shop', redis('PublicPorts=\nDrainSec=1'))).toEqual([]);
    expect(await exposed()).toMatchObject([{ remedy: has('firewall=on') }]);
    expect(await exposed()).not.toMatchObject([{ remedy: has("PublicPorts: ''") }]);
    await turnFirewallOn();
    expect(await exposed()).toEqual([]);
    for (const [fleet, count] of [
      ['', 1],
      ['PublicPorts=', 0],
    ] as const) {
      await cluster.apply({ units: [redis(`${fleet}\nPublicPorts=6379`)] });
      expect(await exposed()).toHaveLength(count);
    }
  });

  test('no port of a Compose file is newly closed without the firewall', async () => {
    const web = (fleet: string) =>
      unit('web', 'PublishPort=81:80\n[X-Compose]\nService=web', fleet);
    await cluster.apply({ units: [web('PublicPorts=81')] });
    expect(await refusals('shop', web('PublicPorts='))).toEqual([has('"PublicPorts: 81"')]);
    await turnFirewallOn();
    expect(await refusals('shop', web('PublicPorts='))).toEqual([]);
  });

  test('with the firewall, a new random port needs an address', async () => {
    await cluster.apply({ units: [unit('old', 'PublishPort=80')] });
    await turnFirewallOn();
    await cluster.apply({ units: [unit('old', 'PublishPort=80\nUser=1')] });
    const refusal = 'the firewall cannot close PublishPort=80';
    expect(await refusals('two', unit('new', 'PublishPort=80'))).toEqual([has(refusal)]);
    await expect(cluster.byHand(unit('new', 'PublishPort=80'))).rejects.toThrow(refusal);
    for (const address of ['0.0.0.0', '127.0.0.1'])
      expect(await refusals('two', unit('new', `PublishPort=${address}::80`))).toEqual([]);
  });
});

describe('status reports', () => {
  const running = (imageId: string, ...unkeptVolumes: string[]) => {
    return { image: 'web:1', imageId, unkeptVolumes };
  };
  beforeEach(() => begin('5.4.2', '5.4.2'));

  test('a VOLUME without a mount, also if podman answers late, until Sticky=no', async () => {
    for (const podman of podmans) podman.running.set('db.service', new Error('timeout'));
    await cluster.apply({ units: [unit('db', '', 'Sticky=yes')] });
    expect(await problems()).toEqual([]);
    for (const podman of podmans) podman.running.set('db.service', running('a', '/var/db'));
    await cluster.clock.advance(65_000);
    expect(await problems()).toMatchObject([{ code: 'volume-not-kept', title: has('/var/db') }]);
    await cluster.apply({ units: [unit('db', '', 'Sticky=no')] });
    expect(await problems()).toEqual([]);
  });

  test('a tag with two images within a project, until a restart evens them out', async () => {
    for (const [i, podman] of podmans.entries())
      podman.running.set('web.service', running(`id${i}`)).set('other.service', running('id9'));
    await cluster.apply({ units: [unit('other')] }, 'other');
    await cluster.apply({ units: [unit('web', '', 'Global=true')] });
    await cluster.clock.advance(1_000);
    expect(await problems()).toMatchObject([
      {
        code: 'images-differ',
        title: 'shop runs different images as web:1',
        why: 'id0: web.service on m1\nid1: web.service on m2',
      },
    ]);
    for (const podman of podmans) podman.running.set('web.service', running('id2'));
    await cluster.byHand({ name: 'web.service', restart: true, rolling: true });
    for (let i = 0; i < 40; i++) {
      expect(await problems()).toEqual([]);
      await cluster.clock.advance(250);
    }
  });
});

describe('a key that an old podman ignores', () => {
  const notify = 'Notify=healthy';

  test('keeps a unit and its peer off that machine, except in a failover', async () => {
    await begin('4.9.3', '5.4.2');
    const units = [unit('a', notify), unit('db'), unit('web', notify, 'MachineOf=db.service')];
    await cluster.apply({ units });
    for (const { name } of units) expect(await cluster.where(name)).toEqual([2]);
    expect(await problems()).toEqual([]);
    await cluster.machine(2).kill();
    cluster.store.expireLease('m2');
    await cluster.clock.advance(120_000);
    expect(await cluster.machine(1).up()).toContain('a.service');
    expect(await problems()).toContainEqual(
      expect.objectContaining({
        key: 'podman-too-old a.service',
        why: 'm1 has podman 4.9, and Notify=healthy needs 5.0 or later.',
      }),
    );
  });

  test('is refused where the machine cannot be avoided, unless the unit had it', async () => {
    await begin('4.9.3', '5.4.2');
    const refused = [has('which has podman 4.9, and Notify=healthy needs 5.0')];
    await cluster.apply({ units: [unit('a')] });
    expect(await cluster.where('a.service')).toEqual([1]);
    expect(await refusals('shop', unit('a', notify))).toEqual(refused);
    expect(await refusals('b', unit('b', notify, 'Global=true'))).toEqual(refused);
    expect(await refusals('b', unit('b', notify, 'MachineOf=a.service'))).toEqual(refused);
    expect(await refusals('b', unit('b', `${notify}\nNotify=no`, 'Global=true'))).toEqual([]);
    await cluster.apply({ units: [unit('a', notify)], force: true });
    expect(await refusals('shop', unit('a', `${notify}\nUser=1`))).toEqual([]);
  });

  test('does not prevent an undo to a revision that had it', async () => {
    await begin('4.9.3');
    await cluster.apply({ units: [unit('a', notify)], force: true });
    await cluster.apply({ units: [unit('a')] });
    expect((await cluster.plan({ undo: 0 })).refusals).toEqual([]);
  });
});

// lab: 110 s
// needs: root:trixie
// suite: nightly
import { Cluster } from '@muster/lab/cluster';
import { labSystems, longLease, waitFor } from '@muster/lab/lab';
import type { Ran } from '@muster/lab/lab';

// `start` and `stop` refer to what runs now, even if a unit was started or stopped without muster.

jest.setTimeout(300_000);

let cluster: Cluster;
let here: string;

const musterctl = (command: string): Promise<Ran> =>
  cluster.lab.try(1, `cd /root && musterctl ${command}`);
const on2 = (command: string): Promise<string> => cluster.lab.sh(2, command);

async function unitFiles(files: Readonly<Record<string, string>>): Promise<void> {
  for (const [name, text] of Object.entries(files)) {
    const placed = text.includes('[X-Fleet]') ? text : `${text}${here}`;
    const { status, stderr } = await cluster.lab.try(1, `cat > /root/${name}`, placed);
    if (status !== 0) throw new Error(`${name} was not written: ${stderr}`);
  }
}

/** Returns what systemd reports for each unit, as `name=active`. */
async function actives(names: readonly string[]): Promise<string[]> {
  const states = await on2(`systemctl is-active -- ${names.join(' ')} || true`);
  return states.split('\n').map((state, i) => `${names[i]}=${state}`);
}

const all = (names: readonly string[], state: string): string[] =>
  names.map((name) => `${name}=${state}`);

/** Waits until the store has this state for all units. */
async function untilStored(names: readonly string[], wanted: string): Promise<void> {
  await waitFor(
    `${names.join(', ')} to be ${wanted} in the store`,
    async () => {
      const states = new Map((await cluster.states()).map((s) => [s.unit, s.activeState]));
      const others = names.filter((name) => states.get(name) !== wanted);
      const saw = others.map((name) => `${name}=${states.get(name)}`).join();
      return saw === '' ? { done: true, value: undefined } : { done: false, saw };
    },
    30_000,
  );
}

const daemon = '[Service]\nExecStart=/bin/sleep infinity\n';

describe.each(labSystems)('on %s', (system) => {
  beforeAll(async () => {
    cluster = await Cluster.up(2, { system, ...longLease });
    // The units run on machine 2, and the requests go to machine 1, which knows only the stored
    // states.
    here = `[X-Fleet]\nMachineID=${cluster.at(2).id}\n`;
  });
  afterAll(() => cluster?.lab.down());

  test('start starts a launched unit that is down, for whatever reason', async () => {
    const files = {
      'stopped.service': daemon,
      'killed.service': daemon,
      'leaves.service': `[Service]\nExecStart=/bin/sh -c 'until rm /run/leave; do sleep 0.1; done'\n`,
      'remains.service':
        '[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/bin/true\nExecStop=/bin/true\n',
      'run-scratch.mount': '[Mount]\nWhat=tmpfs\nWhere=/run/scratch\nType=tmpfs\n',
      'yearly.timer': '[Timer]\nOnCalendar=yearly\nUnit=stopped.service\n',
      'peer.service': daemon,
      'bound.service': `[Unit]\nBindsTo=peer.service\nAfter=peer.service\n${daemon}[X-Fleet]\nMachineOf=peer.service\n`,
    };
    const names = Object.keys(files);
    await unitFiles(files);
    expect(await musterctl(`start ${names.join(' ')}`)).toMatchObject({ status: 0, stderr: '' });
    await on2('systemctl stop stopped.service remains.service yearly.timer peer.service');
    await on2('kill -TERM $(systemctl show -P MainPID killed.service)');
    await on2('umount /run/scratch && touch /run/leave');
    await untilStored(names, 'inactive');
    const { status, stdout, stderr } = await musterctl(`start ${names.join(' ')}`);
    expect({ status, stderr }).toEqual({ status: 0, stderr: '' });
    expect(stdout).not.toContain('has run already');
    expect(await actives(names)).toEqual(all(names, 'active'));
    await cluster.destroy(names);
  });

  test('start works right after systemctl stop, before the new state is reported', async () => {
    await unitFiles({ 'now.service': daemon });
    await musterctl('start now.service');
    const script = 'systemctl stop now && musterctl start now >&2 && systemctl is-active now';
    for (const _ of [1, 2, 3, 4]) expect(await on2(script)).toBe('active');
    // The request goes to another machine, which has to ask this one for the current state.
    const api = await cluster.api();
    for (const _ of [1, 2, 3, 4]) {
      await on2('systemctl stop now');
      const request = { name: 'now.service', desiredState: 'launched', startFailed: true } as const;
      const { revision } = await api.writeUnits([request]);
      await cluster.wait(['now.service'], { until: 'launched', afterRevision: revision });
      expect(await on2('systemctl is-active now')).toBe('active');
    }
    await cluster.destroy(['now.service']);
  });

  test('start right after stop restarts a unit whose stop still waits for another unit', async () => {
    const waits = `ExecStop=/bin/sh -c 'until test -e /run/go-on; do sleep 0.1; done'\n`;
    await unitFiles({
      'first.service': daemon,
      'second.service': `[Unit]\nAfter=first.service\n${daemon}${waits}`,
    });
    const untilQueued = (job: string): Promise<void> =>
      waitFor(
        `a ${job} of first.service to be queued`,
        async () => {
          const saw = await on2('systemctl list-jobs --no-legend --plain');
          const isQueued = new RegExp(`first\\.service +${job}`).test(saw);
          return isQueued ? { done: true, value: undefined } : { done: false, saw };
        },
        30_000,
      );
    await musterctl('start first.service second.service');
    const before = await on2('systemctl show -P MainPID first.service');
    await musterctl('stop --no-block first.service second.service');
    await untilQueued('stop');
    const starting = musterctl('start first.service');
    await untilQueued('restart');
    await on2('touch /run/go-on');
    expect((await starting).status).toBe(0);
    expect(await actives(['first.service'])).toEqual(['first.service=active']);
    expect(await on2('systemctl show -P MainPID first.service')).not.toBe(before);
    await cluster.destroy(['first.service', 'second.service']);
  });

  test('start gives a unit that was started without muster its new unit file', async () => {
    await unitFiles({ 'old.service': daemon });
    await musterctl('load old.service');
    await on2('systemctl start old.service');
    await unitFiles({ 'old.service': daemon.replace('infinity', '3600') });
    await musterctl('submit --replace old.service');
    await musterctl('load old.service');
    const command = 'tr "\\0" " " < /proc/$(systemctl show -P MainPID old.service)/cmdline';
    expect(await on2(command)).toContain('sleep infinity');
    expect((await musterctl('start old.service')).status).toBe(0);
    expect(await on2(command)).toContain('sleep 3600');
    await cluster.destroy(['old.service']);
  });

  test('a unit that destroys, unloads, stops or starts itself does not wait for itself', async () => {
    const work = (verb: string): string =>
      `[Service]\nType=oneshot\nExecStart=/bin/true\nExecStopPost=/bin/sh -c '${verb} %n > /run/%n.said 2>&1; echo $$? >> /run/%n.said'\n`;
    const files = {
      'destroys.service': work('musterctl destroy'),
      'fleet-destroys.service': work('fleetctl destroy'),
      'unloads@1.service': work('musterctl unload'),
      'stops.service': work('musterctl stop'),
      // This unit requests its own start while it starts.
      'starts.service': `[Service]\nType=oneshot\nExecStart=/bin/sh -c 'musterctl start %n > /run/%n.said 2>&1; echo $$? >> /run/%n.said'\n`,
    };
    const names = Object.keys(files);
    await unitFiles(files);
    // A link with the name fleetctl switches musterctl to fleetctl's behaviour.
    await on2(`ln -s /opt/muster/musterctl.cjs /usr/local/bin/fleetctl.cjs
    sed 's|/opt/muster/musterctl|/usr/local/bin/fleetctl|' /usr/local/bin/musterctl > /usr/local/bin/fleetctl
    chmod +x /usr/local/bin/fleetctl`);
    await musterctl(`start --no-block ${names.join(' ')}`);
    const said = await waitFor(
      'all to have said how it went',
      async () => {
        const texts = await Promise.all(names.map((name) => on2(`cat /run/${name}.said || true`)));
        return texts.every((text) => /^\d+$/m.test(text))
          ? { done: true, value: texts }
          : { done: false, saw: JSON.stringify(texts) };
      },
      // A unit that waits for itself would end after 90 s.
      60_000,
    );
    expect(said).toEqual([
      'Triggered unit destroys.service destroy\n0',
      'Destroyed fleet-destroys.service\n0',
      'Triggered unit unloads@1.service unload\nSuccessfully unloaded units [].\n0',
      'Triggered unit stops.service stop\nSuccessfully stopped units [].\n0',
      'Triggered unit starts.service start\n0',
    ]);
    await waitFor(
      'those that destroyed themselves to be gone',
      async () => {
        const units = (await (await cluster.api()).units()).map(({ name }) => name);
        const left = [...units, ...(await cluster.states()).map(({ unit }) => unit)];
        const saw = left.filter((name) => name.includes('destroys')).join();
        return saw === '' ? { done: true, value: undefined } : { done: false, saw };
      },
      30_000,
    );
    await cluster.destroy(names.slice(2));
  });

  test('stop stops a loaded unit that was started without muster, and it stays loaded', async () => {
    const job = '[Service]\nType=oneshot\nExecStart=/bin/sleep 3600\n';
    const files = {
      'by-timer.service': job,
      // Without the `read`, the socket would start the service again at once.
      'by-socket.service': `[Service]\nExecStart=/bin/sh -c 'read line <&3; exec sleep infinity'\n`,
      'by-path.service': daemon,
      'by-unit.service': daemon,
    };
    const starters = {
      'by-timer.timer': '[Timer]\nOnActiveSec=0\nAccuracySec=1ms\n',
      'by-socket.socket': '[Socket]\nListenFIFO=/run/by-socket\n',
      'by-path.path': '[Path]\nPathExists=/run/go\n',
      'starter.service': `[Unit]\nWants=by-unit.service\n${daemon}`,
    };
    const names = Object.keys(files);
    await unitFiles({ ...files, ...starters });
    await musterctl(`load ${names.join(' ')}`);
    await musterctl(`start ${Object.keys(starters).join(' ')}`);
    await on2('touch /run/go && echo go > /run/by-socket');
    const pids = (): Promise<string[]> =>
      Promise.all(names.map((name) => on2(`systemctl show -P MainPID ${name}`)));
    const running = await waitFor(
      'all of them to run',
      async () => {
        const saw = await pids();
        return saw.includes('0') ? { done: false, saw: saw.join() } : { done: true, value: saw };
      },
      30_000,
    );
    await on2('rm /run/go');

    expect((await musterctl(`load ${names.join(' ')}`)).status).toBe(0);
    expect(await pids()).toEqual(running);

    expect(await musterctl(`stop ${names.join(' ')}`)).toMatchObject({
      status: 0,
      stderr: `Successfully stopped units [${names.join(' ')}].\n`,
    });
    expect(await pids()).toEqual(names.map(() => '0'));
    const units = await (await cluster.api()).units();
    const wanted = units.filter(({ name }) => names.includes(name));
    expect(wanted.map(({ desiredState }) => desiredState)).toEqual(names.map(() => 'loaded'));
    await cluster.destroy([...names, ...Object.keys(starters)]);
  });
});

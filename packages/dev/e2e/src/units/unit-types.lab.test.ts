// suite: nightly
import { readFileSync } from 'node:fs';
import { sleeper } from '@muster/lab/cluster';
import type { Cluster } from '@muster/lab/cluster';
import { untilText, waitFor } from '@muster/lab/lab';
import { useSharedCluster } from '@muster/lab/testing/shared-cluster';
import type { UnitWriteRequest } from '@muster/protocol/bodies';

jest.setTimeout(300_000);

/** Some kernels have no automounts. The machines use the kernel of this system. */
const hasAutofs = /\bautofs$/m.test(readFileSync('/proc/filesystems', 'utf8'));

let cluster: Cluster;
useSharedCluster(async (shared) => {
  cluster = shared;
  for (const machine of hasAutofs ? [1, 2] : []) {
    // systemd-nspawn does not create /dev/autofs, and systemd looks for it only at its start.
    await cluster.lab.sh(machine, 'mknod /dev/autofs c 10 235 && systemctl daemon-reexec');
  }
});

interface Kind {
  readonly unit: string;
  readonly file: string;
  /** The unit's state in systemd while it is launched. */
  readonly up: string;
  /** Other units that it needs. They are loaded, and only this unit starts them. */
  readonly others: readonly UnitWriteRequest[];
}

const running = '[Service]\nExecStart=/bin/sleep infinity\n';
const loaded = (name: string, file = running): UnitWriteRequest => ({
  name,
  file,
  desiredState: 'loaded',
});
const mount = (where: string): string => `[Mount]\nWhat=tmpfs\nWhere=${where}\nType=tmpfs\n`;
const beside = (name: string): string => `[X-Fleet]\nMachineOf=${name}\n`;

const kinds: readonly Kind[] = [
  {
    unit: 'type.service',
    file: running,
    up: 'active/running',
    others: [],
  },
  {
    unit: 'type.socket',
    file: `[Socket]\nListenStream=127.0.0.1:7171\n${beside('type.service')}`,
    up: 'active/listening',
    others: [loaded('type.service')],
  },
  {
    unit: 'type.timer',
    file: `[Timer]\nOnActiveSec=1h\n${beside('type.service')}`,
    up: 'active/waiting',
    others: [loaded('type.service')],
  },
  {
    unit: 'type.path',
    file: `[Path]\nPathExists=/nonexistent\n${beside('type.service')}`,
    up: 'active/waiting',
    others: [loaded('type.service')],
  },
  { unit: 'mnt-a.mount', file: mount('/mnt/a'), up: 'active/mounted', others: [] },
  {
    unit: 'mnt-b.automount',
    file: `[Automount]\nWhere=/mnt/b\n${beside('mnt-b.mount')}`,
    up: hasAutofs ? 'active/waiting' : 'inactive/dead',
    others: [loaded('mnt-b.mount', mount('/mnt/b'))],
  },
  { unit: 'type.target', file: '[Unit]\nDescription=type\n', up: 'active/active', others: [] },
  { unit: 'type.slice', file: '[Slice]\nTasksMax=100\n', up: 'active/active', others: [] },
  // systemd does not activate swap in a container. muster has to report this and settle.
  { unit: 'root-a.swap', file: '[Swap]\nWhat=/root/a\n', up: 'inactive/dead', others: [] },
];

/** Returns the state of a unit in systemd, for example `active/running`. */
const systemdSays = async (machine: number, unit: string): Promise<string> =>
  (await cluster.lab.sh(machine, `systemctl show -p ActiveState,SubState --value ${unit}`)).replace(
    '\n',
    '/',
  );

/** Returns how many lines about the unit both musterds have logged. */
async function linesAbout(unit: string): Promise<number> {
  const lines = await Promise.all(
    [1, 2].map((machine) =>
      cluster.lab.sh(
        machine,
        `journalctl -u musterd -o cat --no-pager | grep -cF '"${unit}"' || :`,
      ),
    ),
  );
  return lines.reduce((sum, count) => sum + Number(count), 0);
}

/** Returns the unit's keys in etcd, with the revisions of their last writes. */
async function stored(unit: string): Promise<string[]> {
  return [...(await cluster.keys())]
    .filter(([key]) => /^\/muster\/(?:unit|placement|assignment|state)\//.test(key))
    .filter(([key]) => key.endsWith(`/${unit}`))
    .map(([key, revision]) => `${key} ${revision}`);
}

/** Returns what a machine has of a unit: its files, and its entry in systemd. */
const leftOn = (machine: number, unit: string): Promise<string> =>
  cluster.lab.sh(
    machine,
    `find /run/systemd/system /run/muster -name '*${unit}*'
     systemctl list-units --all --no-legend --plain '${unit}'`,
  );

/** Waits until the agents have checked their systemd again. */
async function untilAgentsChecked(): Promise<void> {
  for (let i = 1; i <= 2; i += 1) {
    await cluster.launch([sleeper('probe.service', 'Global=true')]);
    await cluster.destroy(['probe.service']);
  }
}

const placeOf = async (unit: string): Promise<number> => {
  const state = (await cluster.states()).find((each) => each.unit === unit);
  return cluster.numbers.get(state?.machine ?? '') ?? 0;
};

async function change(unit: string, desiredState: 'loaded' | 'launched'): Promise<void> {
  const { revision } = await (await cluster.api()).writeUnits([{ name: unit, desiredState }]);
  const wait = cluster.wait([unit], { until: desiredState, afterRevision: revision });
  if (desiredState === 'loaded' || !isUnsupported(unit)) return wait;
  const said = await wait.then(() => 'it was launched', String);
  if (!said.includes('unsupported')) throw new Error(said);
}

const isUnsupported = (unit: string): boolean =>
  unit.endsWith('.swap') || (unit.endsWith('.automount') && !hasAutofs);

function resultOf(unit: string): string | null {
  if (isUnsupported(unit)) return 'unsupported';
  return /\.(?:target|slice)$/.test(unit) ? null : 'success';
}

test.each(kinds)('$unit: loaded, launched, stopped, launched and destroyed', async (kind) => {
  const { unit, file, up, others } = kind;
  const all = [unit, ...others.map(({ name }) => name)];
  await cluster.launch([...others, loaded(unit, file)], 'loaded');
  const machine = await placeOf(unit);
  expect(await systemdSays(machine, unit)).toBe('inactive/dead');
  await change(unit, 'launched');
  expect(await systemdSays(machine, unit)).toBe(up);
  const state = (await cluster.states()).find((each) => each.unit === unit);
  expect(`${state?.activeState}/${state?.subState}`).toBe(up);
  expect(state?.result).toBe(resultOf(unit));

  const before = { said: await linesAbout(unit), stored: await stored(unit) };
  expect(before.stored).toHaveLength(4);
  expect(before.said).toBeGreaterThan(1);
  await untilAgentsChecked();
  expect({ said: await linesAbout(unit), stored: await stored(unit) }).toEqual(before);

  await change(unit, 'loaded');
  expect(await systemdSays(machine, unit)).toBe('inactive/dead');
  await change(unit, 'launched');
  expect(await systemdSays(machine, unit)).toBe(up);
  await cluster.destroy(all);
  for (const name of all) {
    expect(await leftOn(1, name)).toBe('');
    expect(await leftOn(2, name)).toBe('');
    expect(await stored(name)).toEqual([]);
  }
  const after = await linesAbout(unit);
  await untilAgentsChecked();
  expect(await linesAbout(unit)).toBe(after);
});

test('stopping a slice stops its units, and they stay down in spite of Restart=always', async () => {
  const inside = `[Service]\nExecStart=/bin/sleep infinity\nRestart=always\nSlice=type.slice\n`;
  await cluster.launch([
    { name: 'type.slice', file: '[Slice]\nTasksMax=100\n' },
    { name: 'in.service', file: inside + beside('type.slice') },
  ]);
  const machine = await placeOf('in.service');
  expect(await systemdSays(machine, 'in.service')).toBe('active/running');
  await change('type.slice', 'loaded');
  await untilAgentsChecked();
  expect(await systemdSays(machine, 'in.service')).toBe('inactive/dead');
  expect(await systemdSays(machine, 'type.slice')).toBe('inactive/dead');
  await cluster.destroy(['in.service', 'type.slice']);
  expect(await leftOn(machine, 'type.slice')).toBe('');
});

test('a unit returns after a stop of its dependency that is too short to be seen', async () => {
  await cluster.launch([
    { name: 'base.service', file: running },
    {
      name: 'above.service',
      file: `${running}[Unit]\nRequires=base.service\nAfter=base.service\n${beside('base.service')}`,
    },
  ]);
  const machine = await placeOf('above.service');
  await untilAgentsChecked();
  await cluster.lab.sh(machine, 'systemctl stop base.service; systemctl start base.service');
  await untilText(() => systemdSays(machine, 'above.service'), 'active/running', 30_000);
  await cluster.destroy(['above.service', 'base.service']);
});

test.each(['type.device', 'type.scope', 'type.snapshot', 'type.busname'])(
  '%s is rejected, and nothing is stored',
  async (unit) => {
    const api = await cluster.api();
    const write = api.writeUnits([{ name: unit, file: '[Unit]\nDescription=a\n' }]);
    await expect(write).rejects.toMatchObject({ status: 400, code: 'unit-file' });
    expect(await stored(unit)).toEqual([]);
  },
);

test('systemd follows [Install]: a target starts the unit, and later no link is left', async () => {
  const install = '[Install]\nWantedBy=multi-user.target wanting.target\nAlias=nickname.service\n';
  await cluster.launch(
    [
      { name: 'enabled.service', file: `[Service]\nExecStart=/bin/sleep infinity\n${install}` },
      loaded('wanting.target', `[Unit]\nDescription=a\n${beside('enabled.service')}`),
    ],
    'loaded',
  );
  const machine = await placeOf('enabled.service');
  const sh = (command: string): Promise<string> => cluster.lab.sh(machine, command);
  expect(await sh('systemctl is-enabled enabled.service')).toBe('enabled-runtime');
  const wants = 'systemctl list-dependencies --plain multi-user.target';
  expect(await sh(wants)).toContain('enabled.service');
  expect(await systemdSays(machine, 'enabled.service')).toBe('inactive/dead');

  await sh('systemctl start wanting.target');
  await untilText(() => systemdSays(machine, 'nickname.service'), 'active/running', 30_000);
  expect(await sh('systemctl show -P Id nickname.service')).toBe('enabled.service');

  await cluster.destroy(['enabled.service', 'wanting.target']);
  expect(await sh(wants)).not.toContain('enabled.service');
  for (const name of ['enabled.service', 'nickname.service', 'wanting.target']) {
    expect(await leftOn(machine, name)).toBe('');
  }
  expect(await sh('ls -A /run/systemd/system')).not.toMatch(
    /multi-user\.target\.wants|muster-links/,
  );
});

test('a machine rejects an alias that it already has, with the reason', async () => {
  const install = '[Install]\nAlias=ssh-host.service\n';
  for (const machine of [1, 2]) {
    await cluster.lab.sh(
      machine,
      `printf '[Service]\\nExecStart=/bin/true\\n' > /etc/systemd/system/ssh-host.service`,
    );
  }
  const file = `[Service]\nExecStart=/bin/sleep infinity\n${install}`;
  const reason =
    /Alias=ssh-host\.service is not available: this machine has a unit ssh-host\.service/;
  await expect(cluster.launch([{ name: 'aliased.service', file }])).rejects.toThrow(reason);
  const machine = await placeOf('aliased.service');
  expect(await leftOn(machine, 'aliased.service')).toBe('');
  await cluster.destroy(['aliased.service']);
  for (const each of [1, 2]) await cluster.lab.sh(each, 'rm /etc/systemd/system/ssh-host.service');
});

test('a drain ends no run of a job that depends on its timer, and has no quiet moment', async () => {
  const { lab } = cluster;
  const log = '/run/busy.log';
  const bindings = '[Unit]\nPartOf=busy.timer\nRequires=busy.timer\nBindsTo=busy.timer\n';
  const job = `${bindings}[Service]\nType=oneshot\nExecStart=/bin/sh -c 'echo begin >>${log}; sleep 2; echo end >>${log}'\n`;
  const timer = `[Timer]\nOnCalendar=*:*:*\nAccuracySec=10ms\n${beside('busy.service')}`;
  await cluster.launch([loaded('busy.service', job)], 'loaded');
  await cluster.launch([{ name: 'busy.timer', file: timer }]);
  const read = async (machine: number): Promise<string> =>
    lab.sh(machine, `cat ${log} 2>/dev/null || true`);
  const from = await waitFor(
    'the first run',
    async () => {
      const index = (await Promise.all([1, 2].map(read))).findIndex((text) => text !== '');
      return index < 0 ? { done: false, saw: 'none' } : { done: true, value: index + 1 };
    },
    30_000,
  );
  const { name } = cluster.at(from);
  expect(await lab.musterctl(['drain', '--strict', name])).toMatchObject({ status: 0 });
  expect(`${(await read(from)).trim()}\n`).toMatch(/^(?:begin\nend\n)+$/);
  await lab.musterctl(['uncordon', name]);
  await cluster.destroy(['busy.timer', 'busy.service']);
  for (const machine of [1, 2]) await lab.sh(machine, `rm -f ${log}`);
});

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { requestDrain } from '@muster/control/machines/write-maintenance';
import { currentFactsOf } from '@muster/core/data/directories';
import { withIdleTemplateWarnings } from '@muster/deploy/projects/idle-templates';
import { requestedUnits } from '@muster/deploy/projects/project-change';
import { readUnitDirectories } from '@muster/project-files/directory/read-directory';
import { selectDeployment } from '@muster/project-files/environments/select-environment';
import { writeFiles } from '@muster/project-files/testing/write-files';
import { ProjectCluster } from './project-cluster.ts';
import type { Units } from './project-cluster.ts';

let cluster: ProjectCluster;
let directory: string;
beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), 'muster-existing-'));
  cluster = new ProjectCluster(3, { leasesExpire: true });
  await cluster.start();
});
afterEach(async () => {
  rmSync(directory, { recursive: true });
  await cluster.stop();
});

type Files = Record<string, string>;

const job = '[Service]\nType=oneshot\nExecStart=/bin/true\n';
const daemon = '[Service]\nExecStart=/bin/sleep infinity\n';
const enabled = '[Install]\nWantedBy=multi-user.target\n';
const timer = '[Timer]\nOnCalendar=daily\n';
const mount = (where: string) => `[Mount]\nWhat=nas:/\nWhere=${where}\n`;
const unit = (...lines: string[]) => `[Unit]\n${lines.join('\n')}\n`;

/** Adds files to the directory, and reads it. */
async function read(files: Files = {}, options = {}): Promise<{ units: Units }> {
  writeFiles(directory, files);
  const parsed = await readUnitDirectories([directory]);
  const { units } = selectDeployment(parsed, { project: 'shop', ...options }, [directory]);
  return { units: requestedUnits(units) };
}

async function apply(files: Files): Promise<void> {
  expect(await cluster.apply(await read(files))).toMatchObject({ state: 'done' });
  expect(await cluster.plan(await read())).toMatchObject({ hasChanges: false });
}

async function warnings(files: Files = {}): Promise<string[]> {
  const request = await read(files);
  const plan = withIdleTemplateWarnings(await cluster.plan(request), request);
  return [
    ...plan.changes.flatMap((change) => change.warnings.map((text) => `${change.unit}: ${text}`)),
    ...(plan.warnings ?? []).map((each) => `${each.unit}: ${each.message}`),
  ];
}

async function machinesOf(...names: string[]): Promise<string[]> {
  const { assignments } = await cluster.snapshot();
  return [...new Set(names.flatMap((name) => [...(assignments.get(name)?.keys() ?? ['none'])]))];
}

async function states(): Promise<Record<string, string>> {
  const { units } = await cluster.snapshot();
  return Object.fromEntries([...units].map(([name, { desiredState }]) => [name, desiredState]));
}

async function drain(machine = ''): Promise<void> {
  const { units } = cluster.machine(1).registry;
  const { signal } = new AbortController();
  await requestDrain({ units, clock: cluster.clock, origin: { by: 'ci' }, signal }, machine, {});
  await cluster.clock.advance(120_000);
}

describe('a job that lies in the folder', () => {
  const files = { 'web.service': daemon + enabled, 'restore.service': job };

  test('is refused, with both lines, if other units have [Install]', async () => {
    const { refusals } = await cluster.plan(await read(files));
    expect(refusals).toEqual([expect.stringContaining('"restore: loaded" or "restore: launched"')]);
    await expect(cluster.begin(await read())).rejects.toThrow('restore.service would run now');
    expect(await states()).toEqual({});
  });

  test('is refused with together: yes too, which adds [X-Fleet] to each unit', async () => {
    const { refusals } = await cluster.plan(
      await read({ ...files, 'muster.yaml': 'together: yes' }),
    );
    expect(refusals).toHaveLength(1);
  });

  test('runs with --force, and only gets a warning from then on', async () => {
    await cluster.apply({ ...(await read(files)), force: true });
    await apply({ 'restore.service': `${job}Nice=1` });
    expect(await warnings()).toEqual([expect.stringMatching(/^restore.service: nothing enables/)]);
  });

  test('is refused in any folder if another unit has data', async () => {
    const db = `${daemon}StateDirectory=db\n`;
    const { refusals } = await cluster.plan(
      await read({ 'db.service': db, 'restore.service': job }),
    );
    expect(refusals).toEqual([expect.stringContaining('restore.service would run now')]);
  });

  test('is refused when it loses its timer', async () => {
    await apply({ ...files, 'restore.timer': timer });
    rmSync(join(directory, 'restore.timer'));
    expect((await cluster.plan(await read())).refusals).toHaveLength(1);
  });

  test.each<[string, Files, object]>([
    ['no unit has [Install]', { 'web.service': daemon }, {}],
    ['it has [X-Fleet]', { 'restore.service': `${job}[X-Fleet]\nConflicts=a.service` }, {}],
    ['it is in an environment', {}, { env: 'qa' }],
  ])('only gets a warning if %s', async (_, more, options) => {
    const plan = await cluster.plan(await read({ ...files, ...more }, options));
    expect(plan.refusals).toEqual([]);
    expect(plan.changes.flatMap((change) => change.warnings).join()).toContain('nothing enables');
  });

  test.each<Files>([
    { 'muster.yaml': 'units: { restore: launched }' },
    { 'muster.yaml': 'units: { restore: loaded }' },
    { 'restore.service': `${job}[X-Fleet]\nOnce=no` },
    { 'restore.service': job + enabled },
    {
      'web.service': `${unit('Wants=restore.service')}${daemon}${enabled}`,
      'muster.yaml': 'together: yes',
    },
  ])('is accepted in silence if its purpose is stated (%#)', async (more) => {
    expect(await warnings({ ...files, ...more })).toEqual([]);
    expect((await cluster.plan(await read())).refusals).toEqual([]);
  });
});

describe('units that others start on demand', () => {
  const files = {
    'muster.yaml': 'together: yes',
    'web.service': unit('OnFailure=page.service mail@%N.service') + daemon + enabled,
    'page.service': job,
    'mail@.service': job,
    'nightly.timer': `${timer}Unit=nightly.target`,
    'nightly.target': unit('Wants=dump.service'),
    'dump.service': unit('Requires=db.service prepare.service') + job,
    'prepare.service': job,
    'db.service': daemon,
    'prune.service': `${job}[Install]\nWantedBy=nightly.target`,
  };

  test('are loaded and never started, unlike a service that a job requires', async () => {
    expect(await warnings(files)).toEqual([]);
    await apply({});
    const all = await states();
    expect(
      Object.keys(all)
        .filter((name) => all[name] === 'loaded')
        .sort(),
    ).toEqual([
      'dump.service',
      'mail@web.service',
      'nightly.target',
      'page.service',
      'prepare.service',
      'prune.service',
    ]);
    expect(all).toMatchObject({ 'db.service': 'launched', 'web.service': 'launched' });
    expect(await machinesOf('web.service', 'mail@web.service', 'page.service')).toHaveLength(1);
  });

  test('so is a job for the shutdown', async () => {
    await apply({ 'bye.service': `${job}[Install]\nWantedBy=shutdown.target reboot.target` });
    expect(await states()).toEqual({ 'bye.service': 'loaded' });
  });

  test('muster.yaml can launch them', async () => {
    await apply(files);
    await apply({ 'muster.yaml': 'together: yes\nunits: { page: launched }' });
    expect(await states()).toMatchObject({ 'page.service': 'launched' });
  });

  test('a global template of handlers is loaded, and needs no instance', async () => {
    const handler = { 'mail@.service': `${job}[X-Fleet]\nGlobal=yes` };
    const web = { 'web.service': unit('OnFailure=mail@%n.service') + daemon };
    expect(await warnings({ ...handler, ...web })).toEqual([]);
    await apply({});
    expect(await states()).toEqual({ 'mail@.service': 'loaded', 'web.service': 'launched' });
  });
});

describe('a mount', () => {
  const files = {
    'mnt-nas.mount': mount('/mnt/nas'),
    'recorder.service': unit('RequiresMountsFor=/mnt/nas/video') + daemon,
  };

  /** Fails a start of the service on a machine that does not have the file of the mount. */
  function watchStarts(): string[] {
    const early: string[] = [];
    for (const { id, systemd } of cluster.machines) {
      const start = systemd.start.bind(systemd);
      systemd.start = async (name) => {
        const hasMount = (await systemd.files()).has('mnt-nas.mount');
        if (name === 'recorder.service' && !hasMount) early.push(id);
        return start(name);
      };
    }
    return early;
  }

  test.each<Files>([{}, { 'muster.yaml': 'together: yes' }])(
    'is there before its service starts, also after a drain and a failover (%j)',
    async (settings) => {
      const early = watchStarts();
      expect(await warnings({ ...files, ...settings })).toEqual([]);
      await apply({});
      const seen = await machinesOf(...Object.keys(files));
      await drain(seen[0]);
      seen.push(...(await machinesOf(...Object.keys(files))));
      cluster.via = Number(seen[0]?.slice(1));
      await cluster.machine(Number(seen[1]?.slice(1))).kill();
      await cluster.clock.advance(300_000);
      expect(seen).toHaveLength(2);
      const last = cluster.machines.find(({ id }) => !seen.includes(id));
      expect(await last?.up()).toEqual(expect.arrayContaining(Object.keys(files)));
      expect(early).toEqual([]);
    },
  );

  test('a service waits for a mount that comes late, and fails without it', async () => {
    const early = watchStarts();
    const pinned = (text: string, id: string) => `${text}[X-Fleet]\nMachineID=${id}`;
    const apart = {
      'mnt-nas.mount': pinned(files['mnt-nas.mount'], 'm1'),
      'recorder.service': pinned(files['recorder.service'], 'm2'),
    };
    expect((await warnings(apart)).join()).toMatch(/RequiresMountsFor=.* or it does not start/);
    const stuck = await cluster.apply(await read());
    expect(JSON.stringify(stuck)).toContain('it requires mnt-nas.mount, which is not on this');
    await cluster.begin(await read({ 'mnt-nas.mount': files['mnt-nas.mount'] }));
    await cluster.clock.advance(120_000);
    expect(await cluster.machine(2).up()).toEqual(expect.arrayContaining(Object.keys(files)));
    expect(await cluster.progress()).toMatchObject({ state: 'done' });
    expect(early).toEqual([]);
  });

  test('follows a service that is pinned, with the mount above it and its automount', async () => {
    await apply({
      'recorder.service': `${daemon}WorkingDirectory=/mnt/nas/my-video\n[X-Fleet]\nMachineID=m3`,
      'mnt-nas.mount': mount('/mnt/nas'),
      'mnt-nas.automount': '[Automount]\nWhere=/mnt/nas',
      'mnt-nas-my\\x2dvideo.mount': mount('/mnt/nas/my-video'),
    });
    expect(await machinesOf(...Object.keys(await states()))).toEqual(['m3']);
  });

  test('is not pruned while a service still requires it', async () => {
    await apply(files);
    rmSync(join(directory, 'mnt-nas.mount'));
    const request = { ...(await read()), prune: true };
    await expect(cluster.begin(request)).rejects.toThrow('recorder.service would then write to');
    expect(await cluster.plan({ ...request, force: true })).toMatchObject({ refusals: [] });
    const moved = await read({ 'recorder.service': daemon });
    expect(await cluster.plan({ ...moved, prune: true })).toMatchObject({ refusals: [] });
  });

  test('a service with After= and Requires= does not wait for its mount for ever', async () => {
    const ordered = unit('Requires=mnt-nas.mount', 'After=mnt-nas.mount') + daemon;
    await apply({ ...files, 'recorder.service': ordered });
    expect(await machinesOf(...Object.keys(files))).toHaveLength(1);
  });

  test('of several replicas is not made global, and the plan says so', async () => {
    const replicas = {
      'mnt-nas.mount': files['mnt-nas.mount'],
      'web@.service': files['recorder.service'],
      'muster.yaml': 'units: { web@: 3 }',
    };
    expect(await warnings(replicas)).toEqual(
      [1, 2, 3].map((i) => expect.stringMatching(`^web@${i}.*Global=yes to .* mnt-nas.mount`)),
    );
    const global = { 'mnt-nas.mount': `${files['mnt-nas.mount']}[X-Fleet]\nGlobal=yes` };
    expect(await warnings(global)).toEqual([]);
    await apply({});
    const { units } = await cluster.snapshot();
    expect(units.get('web@1.service')?.hash).toBe(units.get('web@.service')?.hash);
  });
});

test.each<Files>([
  { 'media.slice': '[Slice]\nTasksMax=50', 'encoder.service': `${daemon}Slice=media-tv.slice` },
  { 'nightly.target': unit('Description=a'), 'nightly.timer': `${timer}Unit=nightly.target` },
])('these units go to one machine: %j', async (files) => {
  expect(await warnings(files)).toEqual([]);
  await apply({});
  expect(await machinesOf(...Object.keys(files))).toHaveLength(1);
});

test.each([
  ['Description=a', true],
  ['Requires=nightly.timer', false],
])('under "together", a timer follows its target with %s: %s', async (line, follows) => {
  await apply({
    'muster.yaml': 'together: yes',
    'nightly.target': unit(line),
    'nightly.timer': `${timer}Unit=nightly.target`,
  });
  const { units, files } = await cluster.snapshot();
  const text = files.get(units.get('nightly.timer')?.hash ?? '');
  expect(text?.includes('MachineOf=nightly.target')).toBe(follows);
});

test('Wants= gets a warning only if the folder has the unit, and the two may be apart', async () => {
  const web = { 'web.service': unit('Wants=cache.service network-online.target') + daemon };
  expect(await warnings(web)).toEqual([]);
  expect(await warnings({ 'cache.service': daemon })).toEqual([
    expect.stringMatching(/^web.service: Wants=cache.service needs .* MachineOf=web.service/),
  ]);
  expect(await warnings({ 'cache.service': `${daemon}[X-Fleet]\nMachineOf=web.service` })).toEqual(
    [],
  );
});

describe('the template of a timer', () => {
  const templates = { 'backup@.service': job, 'backup@.timer': timer };
  const files = { ...templates, 'muster.yaml': 'units: { backup@.timer: [photos, mail] }' };

  test('each instance brings that of its service along, and takes it away', async () => {
    expect(await warnings(files)).toEqual([]);
    await apply({});
    expect(await states()).toMatchObject({ 'backup@photos.service': 'loaded' });
    expect(await machinesOf('backup@photos.service', 'backup@photos.timer')).toHaveLength(1);
    const fewer = await read({ 'muster.yaml': 'units: { backup@.timer: [mail] }' });
    await cluster.apply({ ...fewer, prune: true });
    expect(Object.keys(await states()).filter((name) => name.includes('photos'))).toEqual([]);
  });

  test('with together: yes, an instance cannot reach a machine before its service', async () => {
    await apply({ ...files, 'muster.yaml': `together: yes\n${files['muster.yaml']}` });
    const { units, files: texts } = await cluster.snapshot();
    const text = texts.get(units.get('backup@mail.timer')?.hash ?? '');
    expect(text).toContain('MachineOf=backup@mail.service');
    await apply({ 'muster.yaml': 'together: yes\nunits: { backup@.timer: [photos, mail, more] }' });
  });

  test('the lines of the last instance reach neither the template nor a removed instance', async () => {
    await apply({ ...files, 'muster.yaml': `together: yes\n${files['muster.yaml']}` });
    const fewer = await read({ 'muster.yaml': 'together: yes\nunits: { backup@.timer: [mail] }' });
    await cluster.apply(fewer);
    const { units, files: texts } = await cluster.snapshot();
    const textOf = (name: string) => texts.get(units.get(name)?.hash ?? '');
    expect(textOf('backup@.timer')).not.toContain('mail');
    expect(textOf('backup@photos.timer')).toContain('MachineOf=backup@photos.service');
    expect(textOf('backup@mail.timer')).toContain('MachineOf=backup@mail.service');
    expect(await cluster.plan(fewer)).toMatchObject({ hasChanges: false });
  });

  test('without instances, the advice is to name one of the timer', async () => {
    expect(await warnings(templates)).toEqual([expect.stringContaining('"backup@.timer: [NAME]"')]);
  });
});

describe('a project that an earlier version has applied', () => {
  const files = {
    'web.service': unit('OnFailure=page.service', 'Wants=page2.service') + daemon + enabled,
    'page.service': job,
    'page2.service': daemon,
    'restore.service': job,
    'mnt-nas.mount': mount('/mnt/nas'),
    'media.slice': '[Slice]\nTasksMax=50',
    'recorder.service': `${unit('RequiresMountsFor=/mnt/nas')}${daemon}Slice=media.slice`,
    'editor.service': `${daemon}WorkingDirectory=/mnt/nas\n[X-Fleet]\nMachineOf=recorder.service`,
    'backup@.service': job,
    'backup@.timer': timer,
    'muster.yaml': 'units: { backup@.timer: [photos] }',
  };

  /** Units that are written by hand and then adopted are stored without any addition. */
  async function applyAsBefore(): Promise<void> {
    const { units } = await read(files);
    const textOf = (name: string) => units.find((each) => each.name === name)?.file ?? timer;
    await cluster.byHand(
      ...units.map(({ name, desiredState }) => ({ name, desiredState, file: textOf(name) })),
    );
    await cluster.clock.advance(10_000);
    await cluster.apply({ units, adopt: true });
  }

  test('gets an empty plan, with warnings', async () => {
    await applyAsBefore();
    expect(await states()).toMatchObject({ 'page.service': 'launched' });
    expect(await states()).not.toHaveProperty(['backup@photos.service']);
    expect([...(await cluster.snapshot()).files.values()].join()).not.toContain('X-Mounts');
    expect(await cluster.plan(await read())).toMatchObject({ hasChanges: false, refusals: [] });
    expect(await warnings()).toEqual(
      expect.arrayContaining([
        expect.stringMatching(/^page.service: other units start it on demand/),
        expect.stringMatching(/^restore.service: nothing enables/),
        expect.stringMatching(/^recorder.service: .*mnt-nas.mount .* writes to the root disk/),
        expect.stringMatching(/^recorder.service: Slice=media.slice needs/),
        expect.stringMatching(/^backup@photos.timer: .*"backup@: \[photos\]"/),
      ]),
    );
  });

  test('a changed service gets its mount and slice, and nothing else changes', async () => {
    await applyAsBefore();
    const request = await read({ 'recorder.service': `${files['recorder.service']}\nNice=1` });
    const { changes } = await cluster.plan(request);
    const tied = ['media.slice', 'mnt-nas.mount', 'recorder.service'];
    expect(changes.map((change) => change.unit)).toEqual(tied);
    await cluster.apply(request);
    await cluster.clock.advance(60_000);
    expect(await machinesOf(...tied)).toHaveLength(1);
    expect(await cluster.plan(request)).toMatchObject({ hasChanges: false });
  });

  test('the advised line repairs the timer', async () => {
    await applyAsBefore();
    await apply({ 'muster.yaml': 'units: { backup@.timer: [photos], backup@: [photos] }' });
    expect(await machinesOf('backup@photos.service', 'backup@photos.timer')).toHaveLength(1);
  });

  test('its undone revision is still recognised', async () => {
    await cluster.apply({ units: (await read({ 'page2.service': daemon })).units });
    await applyAsBefore();
    await cluster.apply({ undo: 1, prune: true, most: 20 });
    expect(await cluster.plan(await read())).toMatchObject({ wasUndone: true });
  });
});

describe('OnPartition=stop', () => {
  const stop = '[X-Fleet]\nOnPartition=stop\n';
  const socket = `[Socket]\nListenStream=/run/db\n${stop}`;
  const container = '[Container]\nImage=r.test/db:1\nPod=db.pod\n';

  async function policyOf(name: string): Promise<string> {
    const snapshot = await cluster.snapshot();
    return currentFactsOf(snapshot, name).requirements.onPartition;
  }

  test('of a socket holds for its service too, unless that has its own', async () => {
    const files = { 'db.socket': socket, 'db.service': daemon };
    expect(await warnings(files)).toEqual([]);
    await apply(files);
    expect(await policyOf('db.service')).toBe('stop');
    await apply({ 'db.service': `${daemon}[X-Fleet]\nOnPartition=keep\n` });
    expect(await policyOf('db.service')).toBe('keep');
  });

  test('of a pod holds for its containers too', async () => {
    const files = { 'db.pod': `[Pod]\nPodName=db\n${stop}`, 'db.container': container };
    expect((await warnings(files)).join()).not.toContain('OnPartition');
    await cluster.apply(await read());
    expect(await policyOf('db.service')).toBe('stop');
  });

  test('of a timer ends no job, and the plan says so', async () => {
    const files = { 'dump.timer': timer + stop, 'dump.service': job };
    expect(await warnings(files)).toEqual([
      'dump.timer: OnPartition=stop does not apply to dump.service: give that OnPartition=stop or keep',
    ]);
    await apply(files);
    expect(await policyOf('dump.service')).toBe('keep');
  });
});

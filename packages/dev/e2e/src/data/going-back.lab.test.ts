// lab: 70 s
// needs: root:podman
// oxlint-disable jest/no-standalone-expect -- The linter does not know the `test` of sequenceIn.
import { Cluster } from '@muster/lab/cluster';
import { putFiles } from '@muster/lab/fixtures/podman-cluster';
import { Lab, longLease, testLabName, untilText } from '@muster/lab/lab';
import { sequenceIn } from '@muster/lab/testing/sequence';

jest.setTimeout(600_000);

const lab = new Lab(testLabName('back'));
const test = sequenceIn(lab);
let cluster: Cluster;

/** Files in a machine's /srv make the program fail there, before or after a write. */
const program = `cd "$STATE_DIRECTORY"
if [ -e /srv/writes ]; then echo confirmed >>note; fi
if [ -e /srv/unfit ] || [ "$(cat note)" = poison ]; then echo 'these data need another version' >&2; exit 1; fi
exec sleep infinity
`;

const service = (more: string): string => `[Service]
ExecStart=sh /srv/program
StateDirectory=%p
Restart=always
RestartSec=200ms
StartLimitBurst=100
${more}
Sticky=yes
Backup=2099-01-01
BackupCommand=cp "$STATE_DIRECTORY/note" "$STATE_DIRECTORY/dump"
RestoreCommand=if [ -e /srv/refuse ]; then echo 'function unaccent does not exist' >&2; exit 1; fi
`;

const ctl = (args: string): Promise<string> => lab.sh(1, `cd /srv && musterctl ${args} 2>&1`);
const nameOf = (machine: number): string => cluster.at(machine).name;

async function failure(args: string): Promise<string> {
  const { status, stdout } = await lab.try(1, `musterctl ${args} 2>&1`);
  expect({ status, stdout }).toMatchObject({ status: 1 });
  return stdout;
}

async function deploy(unit: string, options: string): Promise<void> {
  await putFiles(lab, 1, { [`/srv/${unit}/${unit}.service`]: service(options) });
  await ctl(`cordon ${nameOf(2)}`);
  await ctl(`credential set ${unit}-backup.env backup.env`);
  await ctl(`apply --yes --project ${unit} ${unit}`);
  await ctl(`uncordon ${nameOf(2)}`);
  await ctl(`run ${unit} -- sh -c 'echo saved >"$STATE_DIRECTORY/note"'`);
  await ctl(`data backup ${unit}`);
  await lab.sh(1, `echo newest >/var/lib/${unit}/note`);
}

async function expectRunning(unit: string, machine: number, note: string): Promise<void> {
  await cluster.wait([`${unit}.service`, `${unit}-backup.timer`], { until: 'launched' });
  expect(await lab.sh(machine, `systemctl is-active ${unit}; cat /var/lib/${unit}/note`)).toBe(
    `active\n${note}`,
  );
  expect(await ctl('status')).not.toContain('unfinished');
  expect(await ctl('list-unit-files')).not.toContain('muster-data');
}

/** Waits for a copy of this kind, and returns the id of the last written one. */
async function copyOn(unit: string, machine: number, kind: string): Promise<string> {
  const pattern = new RegExp(`${unit}.service +(${nameOf(machine)}:${kind}\\S*)`);
  return pattern.exec(await untilText(() => ctl('data status --copies'), pattern))?.[1] ?? '';
}

/** Runs `work` while a machine has these files in /srv. */
async function withFiles<T>(machine: number, names: string, work: () => Promise<T>): Promise<T> {
  await lab.sh(machine, `cd /srv && touch ${names}`);
  try {
    return await work();
  } finally {
    await lab.sh(machine, `cd /srv && rm ${names}`);
  }
}

async function whileCordoned<T>(machine: number, work: () => Promise<T>): Promise<T> {
  await ctl(`cordon ${nameOf(machine)}`);
  try {
    return await work();
  } finally {
    await ctl(`uncordon ${nameOf(machine)}`);
  }
}

beforeAll(async () => {
  cluster = await Cluster.up(2, { ...longLease, system: 'podman', storage: true }, lab);
  for (const machine of [1, 2]) await putFiles(lab, machine, { '/srv/program': program });
  await putFiles(lab, 1, {
    '/srv/backup.env': 'RESTIC_REPOSITORY=/mnt/shared\nRESTIC_PASSWORD=sesame\n',
  });
});
afterAll(() => lab.down());

describe.each([
  { title: 'a directory', unit: 'db', options: '[X-Fleet]' },
  {
    title: "[nightly] a dynamic user's disk image",
    unit: 'img',
    options: 'DynamicUser=yes\n[X-Fleet]\nDiskMax=32M',
  },
])('$title', ({ unit, options }) => {
  test('a dump that does not load leaves the unit with its old data', async () => {
    await deploy(unit, options);
    const said = await withFiles(1, 'refuse', () => failure(`data restore --yes ${unit}`));
    expect(said).toContain('function unaccent does not exist');
    expect(said).toContain(`${unit}.service has its old data again, on ${nameOf(1)}.`);
    await expectRunning(unit, 1, 'newest');
    expect(await ctl('data status')).toMatch(new RegExp(`${unit}.service .* failed: `));
  });

  test('a unit that fails on its new machine goes back despite a cordon, and its log is shown', async () => {
    const said = await withFiles(2, 'unfit', () =>
      whileCordoned(1, () => failure(`move --with-data ${unit} ${nameOf(2)}`)),
    );
    expect(said).toContain('these data need another version');
    expect(said).toContain(`${unit}.service is back on ${nameOf(1)}`);
    await expectRunning(unit, 1, 'newest');
  });

  test('data undo returns to the data that a restore has set aside', async () => {
    await ctl(`data restore --yes ${unit}`);
    await expectRunning(unit, 1, 'saved');
    expect(await ctl(`data undo --yes ${unit}`)).toContain('has its old data again');
    await expectRunning(unit, 1, 'newest');
    expect(await failure(`data undo --yes ${unit}`)).toContain('has no restore that can be undone');
  });

  test('the unit goes back to a listed copy on another machine, and its own data can be removed', async () => {
    const unused = await copyOn(unit, 2, 'moved');
    await ctl(`data use-copy --yes ${unit} ${unused}`);
    await expectRunning(unit, 2, 'newest');

    const setAside = await copyOn(unit, 1, 'replaced');
    const size = `${setAside} +\\d+\\w+ +[\\d.]+[KM] +(/\\S+)`;
    const [, path] =
      new RegExp(size).exec(await untilText(() => ctl('data status'), new RegExp(size))) ?? [];
    await lab.sh(1, `test -e ${path}`);
    await lab.sh(2, `musterctl data remove-copy --yes ${unit} ${setAside}`);
    await lab.sh(1, `test ! -e ${path}`);
    expect(await ctl('data status')).not.toContain(`${setAside} `);
  });

  test('[nightly] a move brings the unit back to the machine that it has left', async () => {
    await ctl(`move --with-data ${unit} ${nameOf(1)}`);
    await expectRunning(unit, 1, 'newest');
  });
});

describe('[nightly]', () => {
  test('a restore on another machine goes back to the first one, despite a cordon', async () => {
    const restore = `data restore --yes --to ${nameOf(2)} db`;
    await whileCordoned(1, async () => {
      expect(await withFiles(2, 'unfit', () => failure(restore))).toContain('another version');
      await expectRunning('db', 1, 'newest');

      await ctl(restore);
      await expectRunning('db', 2, 'saved');
      await ctl('data undo --yes db');
      await expectRunning('db', 1, 'newest');
    });
  });

  test('a unit that has written on its new machine stays, and the printed command takes it back', async () => {
    const said = await withFiles(2, 'writes unfit', () =>
      failure(`move --with-data db ${nameOf(2)}`),
    );
    expect(said).toContain(
      `db.service stays on ${nameOf(2)}, because the new data have been written to.`,
    );
    await untilText(() => lab.sh(2, 'systemctl is-active db || true'), 'active');

    await ctl(/with its data: musterctl (.*)/.exec(said)?.[1] ?? 'the command is missing');
    expect(await lab.sh(1, 'uniq /var/lib/db/note')).toBe('newest\nconfirmed');
  });

  test('a restore repairs a unit that crashes on its data', async () => {
    await lab.sh(1, 'echo poison >/var/lib/db/note; systemctl restart db');
    await untilText(() => ctl('status'), /db.service .*(crashing|restart)/);
    await ctl('data restore --yes db');
    await expectRunning('db', 1, 'saved');
  });

  test('an undo stops nothing if the old data have been removed', async () => {
    const before = await cluster.running(['db.service']);
    await lab.sh(1, 'rm -r /var/lib/db.replaced-*');
    expect(await failure('data undo --yes db')).toContain('the old data of /var/lib/db are gone');
    expect(await cluster.running(['db.service'])).toEqual(before);
  });

  test('a stop during the start ends a restore as failed, and the unit stays stopped', async () => {
    await lab.sh(1, "sed -i 's/^Sticky=yes/&\\nMinReadySec=20/' /srv/db/db.service");
    await ctl('apply --yes --project db db');
    const said = failure('data restore --yes db');
    await untilText(() => ctl('data status'), /db.service is not up yet/);
    await ctl('stop db');
    expect(await said).toContain('To return to the old data: musterctl data undo db.service');
    expect(await lab.sh(1, 'systemctl is-active db || true')).toBe('inactive');
  });

  test('an undo is refused once the unit has another directory', async () => {
    await lab.sh(1, 'cp -a /var/lib/db /var/lib/other');
    await lab.sh(1, "sed -i 's/=%p/=other/; /^MinReadySec/d' /srv/db/db.service");
    await ctl('apply --yes --force --reset --project db db');
    expect(await failure('data undo --yes db')).toContain('/var/lib/db no longer belongs');
  });

  test('after a failed restore, a machine that was taken for dead gets its unit back', async () => {
    await deploy('late', '[X-Fleet]');
    await ctl(`move --with-data late ${nameOf(2)}`);
    await lab.kill(2);
    await untilText(() => ctl('list-machines').catch(String), /absent/, 180_000);

    const said = await withFiles(1, 'refuse', () => failure('data restore --yes late'));
    expect(said).toContain(`The old data are not put back, because ${nameOf(2)} is down.`);
    expect(said).toContain('add: --snapshot ID');
    expect(await ctl('status')).toMatch(
      /--snapshot ID\n.*If the machine with the old data returns/,
    );

    // An undo that comes too early must not use up the way back.
    expect(await failure('data undo --yes late')).toContain(`${nameOf(2)}, which is down`);

    await lab.boot(2);
    const advice = `The data from before the restore were left on ${nameOf(2)}`;
    await untilText(() => ctl('status'), new RegExp(advice));
    await ctl('data undo --yes late');
    await expectRunning('late', 2, 'newest');
  });

  test('a machine that returns with newer data is reported, and a refused move keeps both ways back', async () => {
    await lab.kill(2);
    await untilText(() => ctl('list-machines').catch(String), /absent/, 180_000);
    await ctl('data restore --yes late');
    expect(await ctl('data status')).toContain(`/var/lib/late (${nameOf(2)} is down)`);

    await lab.boot(2);
    const command = `data use-copy late.service ${nameOf(2)}:left`;
    await untilText(() => ctl('status'), new RegExp(command));
    expect(await failure(`move --with-data late ${nameOf(2)}`)).toContain('already has data');
    expect(await ctl('data status -o json')).toMatch(/"unit": "late.service"[^}]*"canUndo": true/);
    await ctl(`${command} --yes`);
    await expectRunning('late', 2, 'newest');
    expect(await ctl('status')).not.toContain('has data that');
  });

  test('a restore can be undone after a reboot', async () => {
    await ctl('data restore --yes late');
    await lab.kill(2);
    await lab.boot(2);
    await untilText(() => lab.sh(2, 'systemctl is-active late || true'), 'active');
    await ctl('data undo --yes late');
    await expectRunning('late', 2, 'newest');
  });

  test('the half-loaded data of a restore that was ended by force are no old data', async () => {
    await deploy('lost', '[X-Fleet]');
    await ctl('stop lost');
    await lab.sh(1, 'rm -r /var/lib/lost');
    await withFiles(1, 'refuse', async () => {
      expect(await failure('data restore --yes lost')).toContain('the units stay stopped');
      await ctl('data cancel --force lost');
      expect(await failure('data restore --yes lost')).toContain('the units stay stopped');
    });
  });
});

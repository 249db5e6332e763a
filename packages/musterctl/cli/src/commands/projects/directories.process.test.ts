import { simple, useCliCluster } from '../../testing/cli-cluster.ts';
import { writeFiles } from '@muster/project-files/testing/write-files';

const cli = useCliCluster();
const lint = (...args: string[]) =>
  cli().run('musterctl', ['lint', ...args], { MUSTER_ENDPOINT: `unix:${cli().dir}/none.sock` });
const stateOf = async (name: string) => (await cli().cluster.unit(`${name}.service`))?.desiredState;

beforeEach(() =>
  writeFiles(cli().dir, {
    'a/muster.yaml': 'units: {web@: 2, report: inactive}',
    'a/web@.service': simple,
    'a/report.service': simple,
    'a/job.service': simple,
    'a/job.timer': '[Timer]\nOnCalendar=daily\n[X-Fleet]\nMachineOf=job.service\n',
    'b/web@.service.d/1.conf': '[Service]\nNice=1\n',
  }),
);

test.each([
  ['start', ['launched', 'loaded', 'inactive']],
  ['load', ['loaded', 'loaded', 'inactive']],
  ['submit', ['inactive', 'inactive', 'inactive']],
])('%s reads layers, drop-ins and muster.yaml', async (verb, states) => {
  expect(await cli().musterctl(verb, 'a', 'b')).toMatchObject({ status: 0, err: '' });
  expect(await Promise.all(['web@2', 'job', 'report'].map(stateOf))).toEqual(states);
  expect((await cli().musterctl('cat', 'web@2')).out).toBe(`${simple}Nice=1\n`);
});

test('lint judges a project as apply would store it', async () => {
  const job = '[Service]\nType=oneshot\nExecStart=/bin/true\n';
  writeFiles(cli().dir, {
    'c/muster.yaml': 'project: home\nunits: { backup@.timer: [photos] }',
    'c/backup@.timer': '[Timer]\nOnCalendar=daily\n',
    'c/backup@.service': `[Unit]\nRequiresMountsFor=/mnt/nas\n${job}`,
    'c/mnt-nas.mount': '[Mount]\nWhat=nas:/\nWhere=/mnt/nas\n',
  });
  expect(await lint('c')).toMatchObject({ status: 0, out: '3 unit files can be submitted\n' });

  writeFiles(cli().dir, {
    'c/restore.service': job,
    'c/web.service': `[Unit]\nRequiresMountsFor=/mnt/nas\n${simple}`,
  });
  const { out } = await lint('c');
  expect(out).toMatch(/^c.restore.service: warning: nothing enables or needs this job/m);
  expect(out).toMatch(/^c.web.service:2: warning: RequiresMountsFor=.* several machines/m);
});

test('start launches the service of a timer if it is named, and never stops it', async () => {
  expect(await cli().musterctl('start', 'a', 'a/job')).toMatchObject({ status: 0 });
  expect(await cli().musterctl('start', 'a')).toMatchObject({ status: 0 });
  expect(await stateOf('job')).toBe('launched');
});

test('a mistake in the drop-in of a template is named once, with its line', async () => {
  writeFiles(cli().dir, { 'b/web@.service.d/2.conf': '# a\n[X-Fleet]\nOnPartition=hm\n' });
  const line = 'b/web@.service.d/2.conf:3: OnPartition=hm is neither keep nor stop\n';
  expect(await lint('a', 'b')).toMatchObject({ status: 1, out: line });
  expect(await cli().musterctl('start', 'a', 'b')).toEqual({
    status: 1,
    out: '',
    err: `${line}error: nothing was stored\n`,
  });
});

test('start stores nothing if a drop-in cannot be parsed', async () => {
  writeFiles(cli().dir, { 'a/job.service.d/1.conf': 'Nice=1\n' });
  expect(await cli().musterctl('start', 'a')).toMatchObject({ status: 1 });
  expect(await cli().cluster.unitNames()).toEqual([]);
});

test('a misnamed file fails lint, and is a warning for start', async () => {
  writeFiles(cli().dir, { 'a/x.servcie': simple });
  const out = 'a/x.servcie: its name does not end in the type of a unit: rename it to x.service\n';
  expect(await lint('a')).toMatchObject({ status: 1, out });
  expect(await cli().musterctl('start', 'a')).toMatchObject({ status: 0, err: `warning: ${out}` });
});

test('start follows a link to anywhere, and lint refuses it in a project', async () => {
  writeFiles(cli().dir, { far: simple, 'a/x.service': '-> ../far', 'b/muster.yaml': 'project: a' });
  expect(await cli().musterctl('start', 'a')).toMatchObject({ status: 0, err: '' });
  expect(await stateOf('x')).toBe('launched');
  expect([(await lint('a')).status, (await lint('a', 'b')).status]).toEqual([0, 1]);
});

test('a file is not stored without its drop-ins, but a stored unit starts', async () => {
  writeFiles(cli().dir, { 'a/web@.service.d/1.conf': '[Service]\nNice=1\n' });
  const text = 'a/web@.service.d is not read: drop-ins count only if you name the directory a/\n';
  const refused = { status: 1, err: expect.stringContaining(text) };
  expect(await cli().musterctl('start', 'a/web@1')).toMatchObject(refused);
  expect(await stateOf('web@1')).toBeUndefined();

  await cli().musterctl('submit', '--force', 'a/web@1');
  expect(await cli().musterctl('start', 'a/web@1')).toMatchObject({
    status: 0,
    err: `warning: ${text}`,
  });
  expect(await cli().musterctl('start', '--replace', 'a/web@1')).toMatchObject(refused);
});

test('an empty directory of drop-ins is no obstacle', async () => {
  writeFiles(cli().dir, { 'x.service': simple, 'x.service.d/.gitkeep': '' });
  expect(await cli().musterctl('submit', 'x.service')).toMatchObject({ status: 0, err: '' });
});

test('start refuses a directory with a misnamed drop-in', async () => {
  writeFiles(cli().dir, { 'a/job.d/1.conf': '[X-Fleet]\nSticky=yes\n' });
  const err = expect.stringContaining('rename it to job.service.d');
  expect(await cli().musterctl('start', 'a')).toMatchObject({ status: 1, err });
});

test('submit refuses a file that newly loses a protection', async () => {
  const submit = async (lines: string, ...flags: string[]) => {
    writeFiles(cli().dir, { 'x.service': `${simple}[X-Fleet]\nPorts=auto\n${lines}\n` });
    return cli().musterctl('submit', '--replace', ...flags, 'x.service');
  };
  const refusal = (text: string) => ({ status: 1, err: expect.stringContaining(text) });
  expect(await submit('Stiky=yes')).toMatchObject(refusal('nearest known option is Sticky'));
  await submit('Stiky=yes', '--force');
  expect(await submit('Stiky=yes\nRoute=a.test')).toMatchObject({ status: 0 });

  writeFiles(cli().dir, { 'deny.cfg': 'http-request deny\n' });
  await cli().musterctl('secret', 'set', 'route-haproxy.a.test', 'deny.cfg');
  expect(await submit('Route=b.test')).toMatchObject(refusal('does not apply to b.test'));
});

test('lint says so if systemd-analyze is missing', async () => {
  expect(await cli().run('musterctl', ['lint', 'a'], { PATH: cli().dir })).toEqual({
    status: 0,
    out: '4 unit files can be submitted\n',
    err: "warning: systemd-analyze is missing, so systemd's own options are not checked\n",
  });
});

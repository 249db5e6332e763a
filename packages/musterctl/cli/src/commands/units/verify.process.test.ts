// suite: nightly
import { mkdirSync } from 'node:fs';
import path from 'node:path';
import { simple, useCliCluster } from '../../testing/cli-cluster.ts';
import type { Ended } from '../../testing/cli-cluster.ts';

const cli = useCliCluster();
/** Without a cluster that could be asked. */
const verify = (...args: string[]): Promise<Ended> =>
  cli().run('musterctl', ['verify', ...args], { MUSTER_ENDPOINT: 'unix:/nowhere.sock' });
const ok = (out: string): Ended => ({ status: 0, out, err: '' });

test('valid files can be submitted', async () => {
  cli().unitFile('units/web@.service', `${simple}[X-Fleet]\nConflicts=%p@*.service\n`);
  cli().unitFile('units/db.service', `[Unit]\nRequires=disk.service\n${simple}`);
  cli().unitFile('units/README.md', 'no unit');
  expect(await verify('units/web@.service')).toEqual(ok('1 unit file can be submitted\n'));
  expect(await verify('units/web@{1..3}')).toEqual(ok('3 unit files can be submitted\n'));
  expect(await verify('units')).toEqual(
    ok(`units/db.service:2: warning: Requires=disk.service without MachineOf=disk.service: if it is a unit of the cluster it may be on another machine
2 unit files can be submitted
`),
  );
  expect(await cli().run('musterctl', ['lint', 'units', '-o', 'yaml'], {})).toEqual(
    ok(`- file: units/db.service
  unit: db.service
  line: 2
  severity: warning
  message: "Requires=disk.service without MachineOf=disk.service: if it is a unit
    of the cluster it may be on another machine"
`),
  );
});

test('errors have a file and a line', async () => {
  cli().unitFile('a.service', 'nonsense\n');
  cli().unitFile('b.service', `${simple}[X-Fleet]\nMachineOf=c.service\nGlobal=true\nConflict=x\n`);
  cli().unitFile('c.service', simple);
  expect(await verify('a.service', 'b.service', 'c.service')).toEqual({
    status: 1,
    out: `a.service:1: "nonsense" stands before the first section
b.service:5: Global cannot be used with Peers
b.service:6: Conflict in [X-Fleet] is not known and has no effect; the nearest known option is Conflicts
`,
    err: 'error: problems in 2 of 3 unit files\n',
  });
  const json = await verify('-o', 'json', 'a.service');
  expect(json.status).toBe(1);
  expect(JSON.parse(json.out)).toEqual([
    {
      file: 'a.service',
      unit: 'a.service',
      line: 1,
      severity: 'error',
      message: '"nonsense" stands before the first section',
    },
  ]);
});

test('what systemd ignores is a warning, but missing programs are not reported', async () => {
  cli().unitFile(
    'units/typos.service',
    '[Service]\nExecStart=/opt/not/here\nRestart=allways\nRestratSec=5\nMemoryMax=lots\n',
  );
  cli().unitFile('units/data.mount', '[Mount]\nWhat=/dev/sda\nWhere=/srv\n');
  const { status, out } = await verify('units');
  const places = out.split('\n').map((line) => line.replace(/(warning: [^ ]+).*/, '$1'));
  expect([status, places, out]).toEqual([
    1,
    [
      "units/data.mount: systemd: Where= setting doesn't match unit name, refusing",
      'units/typos.service:3: warning: systemd:',
      'units/typos.service:4: warning: systemd:',
      'units/typos.service:5: warning: MemoryMax=lots',
      'units/typos.service:5: warning: systemd:',
      '',
    ],
    expect.stringMatching(/Where=[^]*allways[^]*RestratSec/),
  ]);
});

test('all findings of a line are shown, and a file that systemd refuses is an error', async () => {
  cli().unitFile('a.timer', '[Timer]\nOnCalendar=every day at 3\n');
  cli().unitFile('fatal.service', '[Service]\nExecStart=./program\n');
  cli().unitFile('none.service', '[Service]\nNice=1\n');
  const { status, out } = await verify('a.timer', 'fatal.service', 'none.service');
  expect(status).toBe(1);
  expect(out.split('\n')).toEqual([
    'a.timer: systemd: Timer unit lacks value setting, refusing',
    expect.stringMatching(/^a.timer:2: warning: .* add MachineOf=a.service/),
    expect.stringMatching(/^a.timer:2: warning: systemd: .*every day at 3/),
    'fatal.service: systemd: The unit file has a bad setting, refusing',
    expect.stringMatching(/^fatal.service:2: warning: systemd: /),
    'none.service: systemd refuses a service without ExecStart=',
    '',
  ]);
});

test('a template is not refused for the instance name that systemd makes up', async () => {
  cli().unitFile('web@.socket', '[Socket]\nListenStream=%i\n');
  expect((await verify('web@.socket')).status).toBe(0);
});

test('a finding that all instances share is shown once', async () => {
  cli().unitFile('units/muster.yaml', 'units:\n  job@: [1, 2, blue]\n');
  cli().unitFile('units/job@.service', `[Unit]\nRequires=db@%i.service\n${simple}`);
  const { out } = await verify('units');
  expect(out.match(/Requires=/g)).toHaveLength(1);
});

test('instances with more findings in a line than their template show them', async () => {
  cli().unitFile('units/muster.yaml', 'units:\n  web@: 2\n');
  const fleet = '[X-Fleet]\nMachineOf=db.service\n';
  cli().unitFile(
    'units/web@.service',
    `[Unit]\nRequires=db.service disk.service\n${simple}${fleet}`,
  );
  cli().unitFile('units/web@2.service.d/alone.conf', '[X-Fleet]\nMachineOf=\n');
  const { out } = await verify('units');
  expect(out.match(/Requires=\S+/g)).toEqual(['Requires=disk.service', 'Requires=db.service']);
});

test('other encodings are read or reported with a line', async () => {
  const text = `[Unit]\nDescription=Café\n${simple}`;
  cli().unitFile('wide.service', Buffer.from(`\uFEFF${text}`, 'utf16le'));
  cli().unitFile('loud.SERVICE', text);
  cli().unitFile('old.service', Buffer.from(text, 'latin1'));
  cli().unitFile('small.service', `${simple}[X-fleet]\nGlobal=true\n`);
  cli().unitFile('web.service.txt', text);
  expect(await verify('wide.service', 'loud.SERVICE')).toEqual(
    ok('2 unit files can be submitted\n'),
  );
  expect(await verify('old.service', 'small.service')).toEqual({
    status: 1,
    out: `old.service:2: it is not text in UTF-8: save the file in that encoding
small.service:4: section [X-fleet] has no effect: [X-Fleet] may be meant
`,
    err: 'error: problems in 2 of 2 unit files\n',
  });
  const misnamed = {
    status: 2,
    out: '',
    err: 'error: the name of the file web.service.txt does not end in the type of a unit: rename it to web.service\n',
  };
  expect(await verify('web.service.txt')).toEqual(misnamed);
  expect(await cli().musterctl('start', 'web.service.txt')).toEqual(misnamed);
  const refused = await cli().musterctl('submit', 'old.service');
  expect(refused).toMatchObject({ status: 2, out: '' });
  expect(refused.err).toMatch(/^error: old\.service:2: it is not text in UTF-8/);
  expect(await cli().musterctl('submit', 'loud.SERVICE')).toMatchObject({ status: 0 });
  expect((await cli().musterctl('cat', 'loud.SERVICE')).out).toContain('Description=Café\n');
});

test.each<[string[], string]>([
  [['none.service'], 'error: there is no file none.service\n'],
  [['./none'], 'error: there is no file none.service\n'],
  [['web@1'], 'error: there is no file web@1.service\n'],
  [['empty'], 'error: there is no unit file in empty\n'],
  [[], "error: missing required argument 'file'\n"],
])('%j is refused', async (args, err) => {
  mkdirSync(path.join(cli().dir, 'empty'));
  expect(await verify(...args)).toEqual({ status: 2, out: '', err });
});

test.each([
  ['ok.service', simple],
  ['no-section.service', 'ExecStart=/bin/true\n'],
  ['empty.service', '# nothing\n'],
  ['systemd-x.service', simple],
  ['two words.service', simple],
  ['binary.service', 'a\u0000b'],
  ['contradiction.service', `${simple}[X-Fleet]\nGlobal=true\nMachineOf=a.service\n`],
  ['half.service', `${simple}[X-Fleet]\nMachineMetadata=a\n`],
  ['scope.scope', '[Scope]\nA=b\n'],
  ['target.target', '[Unit]\nDescription=a\n'],
])('verify and submit agree on %s', async (name, text) => {
  cli().unitFile(`units/${name}`, text);
  const submitted = await cli().musterctl('submit', `units/${name}`);
  expect((await verify(`units/${name}`)).status === 0).toBe(submitted.status === 0);
});

test('a directory without units names those below it, where containers may be parted', async () => {
  const container = '[Container]\nImage=r.test/a:1\nNetwork=shop\n';
  cli().unitFile('repo/shop/db.container', container);
  cli().unitFile('repo/shop/web.container', container);
  expect((await verify('repo')).err).toBe(
    'error: there is no unit file in repo; subdirectories are not read, so name one that has unit files: repo/shop\n',
  );
  expect((await verify('repo/shop')).out).toBe(
    `repo/shop/web.container:3: warning: Network=shop ends at the machine, and db.service may run on another one: add MachineOf=db.service to [X-Fleet], or use a published port
2 unit files can be submitted
`,
  );
});

test('instances that would split their uploads get one warning', async () => {
  const fleet = '[X-Fleet]\nPorts=auto\nRoute=shop.example.org\nSticky=yes\n';
  cli().unitFile('split/web@.service', `${simple}StateDirectory=uploads\n${fleet}`);
  cli().unitFile('split/muster.yaml', 'project: shop\nunits:\n  web@: 3\n');
  const { out } = await verify('split');
  expect(out.match(/warning: .*each instance has its own \/var\/lib\/uploads/g)).toHaveLength(1);
});

test('--confined names the file, the line, the rule and a remedy', async () => {
  cli().unitFile('units/shop-web@.service', `${simple}MemoryMax=64M\nCPUQuota=10%\n`);
  expect((await verify('--confined', 'units')).err).toContain('--confined needs a project');
  expect(await verify('--confined', '--project', 'shop', 'units')).toEqual(
    ok('1 unit file can be sandboxed\n'),
  );
  cli().unitFile('units/muster.yaml', 'project: shop\nunits:\n  shop-web@: 3\n');
  cli().unitFile('units/shop-web@.service.d/user.conf', '# Who\n[Service]\nUser=root\n');
  const { status, out } = await verify('--confined', '-o', 'json', 'units');
  expect(status).toBe(1);
  expect(JSON.parse(out)).toMatchObject([
    {
      file: 'units/shop-web@.service.d/user.conf',
      line: 3,
      code: 'confined-sandbox',
      message:
        'User=root is not allowed in a sandboxed project, whose sandbox sets it: remove it; the project has its own user',
    },
  ]);
});

test('the example shop can be confined', async () => {
  const ended = await verify(
    '--confined',
    path.join(import.meta.dirname, '../../../../../../units/shop'),
  );
  expect(ended).toMatchObject({ status: 0, out: expect.stringContaining('can be sandboxed') });
  expect(ended.out).toContain('warning: Strategy=blue-green has no effect');
});

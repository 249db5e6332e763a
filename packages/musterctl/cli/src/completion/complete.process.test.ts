import { once } from 'node:events';
import { createServer } from 'node:net';
import path from 'node:path';
import { Command } from 'commander';
import type { ProgramName } from '@muster/cli-base/args/program-name';
import { createCommandContext } from '@muster/cli-base/connection/create-context';
import { verbPath } from '../help/help.ts';
import { FieldsOption } from '../lists/list.ts';
import type { Terminal } from '@muster/cli-base/output/terminal';
import { defineProgram } from '../program.ts';
import { m1, useCliCluster } from '../testing/cli-cluster.ts';
import { fillForCompletion, hostile } from '../testing/completion-units.ts';
import { completeCommandLine } from './complete.ts';
import { operandCompletionSources, optionCompletionSource } from './sources.ts';

const current = useCliCluster();
beforeEach(() => fillForCompletion(current()));

const terminal: Terminal = {
  print: () => {},
  printError: () => {},
  write: async () => {},
  progress: () => {},
  isLive: false,
  canPrompt: false,
  hasColour: false,
  openScreen: () => null,
};

async function programFor(
  programName: ProgramName,
  environment: Record<string, string>,
): Promise<{ program: Command; offer: (args: string[]) => Promise<string[]> }> {
  const program = new Command();
  const context = createCommandContext(program, { terminal, environment, programName });
  await defineProgram(program, context);
  return {
    program,
    offer: (args) => completeCommandLine(program, context, { shell: 'zsh', args }),
  };
}

/** Returns the candidates for the last of the words, without their descriptions. */
async function offered(...words: string[]): Promise<string[]> {
  const { offer } = await programFor('musterctl', {});
  const [, ...lines] = await offer(['--endpoint', current().socket, ...words]);
  return lines.map((line) => line.replace(/\t.*/, ''));
}

const launched = [
  'a:b.service',
  'all.service',
  'broken.service',
  'my\\x2dapp.service',
  'web@1.service',
];

describe('units', () => {
  test.each([
    [['stop', ''], launched],
    [['restart', ''], launched],
    [
      ['unload', ''],
      [...launched, 'web@2.service'],
    ],
    [
      ['start', ''],
      ['web@', 'broken.service', 'idle.service', 'web@2.service'],
    ],
    [
      ['load', ''],
      ['web@', 'idle.service'],
    ],
    [
      ['cat', 'web'],
      ['web@.service', 'web@1.service', 'web@2.service'],
    ],
    [['destroy', 'i'], ['idle.service']],
    [
      ['status', ''],
      [...launched, 'web@2.service'],
    ],
    [
      ['journal', '-f', 'web'],
      ['web@1.service', 'web@2.service'],
    ],
    [['list-units', 'my'], ['my\\x2dapp.service']],
    [['list-unit-files', 'id'], ['idle.service']],
    [['submit', ''], []],
    [['sto', 'web'], ['web@1.service']],
    // Operands and options before the cursor make no difference.
    [['stop', 'all.service', '--block-attempts', '5', 'a'], ['a:b.service']],
    [['stop', '--no-block', '--', 'web'], ['web@1.service']],
    [['--timeout', '3', 'stop', 'web'], ['web@1.service']],
  ])('%j', async (words, expected) => {
    expect(await offered(...words)).toEqual(expected);
  });
});

describe('other words', () => {
  test.each([
    [['st'], ['status', 'start', 'stop']],
    [['__'], []],
    [['sec'], ['secret']],
    [['secret', 'd'], ['discard']],
    [
      ['metadata', ''],
      ['set', 'remove', 'help'],
    ],
    [['help', 'list-m'], ['list-machines']],
    [['help', 'topi'], ['topics']],
    [['topi'], []],
    [['nonsense', ''], []],
    [['list-', ''], []],
    [
      ['completion', ''],
      ['bash', 'zsh', 'fish'],
    ],
    [['version', ''], []],
    [
      ['ssh', 'host-'],
      ['host-12', 'host-56', 'host-9a'],
    ],
    [['ssh', '1234'], [m1]],
    [
      ['ssh', '10.'],
      ['10.0.0.1', '10.0.0.2'],
    ],
    [
      ['ssh', '-A', 'web'],
      ['web@1.service', 'web@2.service'],
    ],
    [
      ['run', '--machine', 'host-12', 'web'],
      ['web@1.service', 'web@2.service'],
    ],
    [['run', 'web', '--noh'], ['--nohup']],
    [['run', 'web', 'ls', '-'], []],
    [['ssh', 'host-12', ''], []],
    [['ssh', 'host-12', 'ls', '-'], []],
    [['ssh', '--machine', 'host-12', ''], []],
    [
      ['metadata', 'set', 'host-'],
      ['host-12', 'host-56', 'host-9a'],
    ],
    [
      ['metadata', 'set', 'host-12', ''],
      ['disk=', 'region='],
    ],
    [['metadata', 'remove', m1, 'disk', ''], ['region']],
    [['status', '--machine', 'host-1'], ['host-12']],
    [['status', '--machine=host-1'], ['--machine=host-12']],
    [
      ['ssh', '--unit', 'web'],
      ['web@1.service', 'web@2.service'],
    ],
    [
      ['list-units', '-o', ''],
      ['table', 'wide', 'json', 'yaml', 'name'],
    ],
    [['list-units', '--state', 'f'], ['failed']],
    [
      ['list-machines', '--state='],
      ['--state=present', '--state=cordoned', '--state=away', '--state=absent'],
    ],
    [
      ['list-machines', '--metadata', ''],
      ['disk=ssd', `key=${hostile}`, 'region=eu'],
    ],
    [['events', '--type', 'unit-d'], ['unit-destroyed']],
    [['list-units', '--output=j'], ['--output=json']],
    [
      ['list-machines', '--fields', 'machine,m'],
      ['machine,machine', 'machine,metadata', 'machine,memory'],
    ],
    [['list-units', '--fields=su'], ['--fields=sub']],
    [
      ['--strict-host-key-checking='],
      ['--strict-host-key-checking=true', '--strict-host-key-checking=false'],
    ],
    [['--timeout', ''], []],
    [
      ['journal', '-o', 'short-i'],
      ['short-iso', 'short-iso-precise'],
    ],
    [['journal', '--li'], ['--lines']],
    [['stop', '--en'], ['--endpoint']],
    [['stop', '--', '--en'], []],
    [['journal', '-fn', ''], []],
  ])('%j', async (words, expected) => {
    expect(await offered(...words)).toEqual(expected);
  });

  test('absent machines, with a description', async () => {
    expect(await offered('machine', 'forget', '')).toEqual([]);
    await current().cluster.assign('all.service', m1);
    await current().cluster.removeMachine(m1);
    expect(await offered('machine', 'forget', '12')).toEqual([m1]);
    expect(await offered('machine', 'forget', m1, '')).toEqual([]);
    expect(await offered('brake', 'release', '')).toEqual([]);
    await current().cluster.brake({ isOn: true, machines: [m1], reason: 'so', at: 5 });
    expect(await offered('brake', 'release', '')).toEqual([m1]);
  });

  test('an empty word lists each machine once', async () => {
    const twin = '0'.repeat(32);
    current().cluster.addMachine(twin, null, { hostname: 'host-9a' });
    expect(await offered('status', '--machine', '')).toEqual([
      twin,
      'host-12',
      'host-56',
      '9abcdef0'.repeat(4),
    ]);
  });

  test('file names are left to the shell', async () => {
    const { offer } = await programFor('musterctl', {});
    const first = async (...words: string[]): Promise<string | undefined> =>
      (await offer(words))[0];
    expect(await first('submit', '')).toMatch(/(^| )service .*timer/);
    expect(await first('verify', 'x', '')).toMatch(/(^| )service .*timer/);
    expect(await first('--ca-file', '')).toBe('*');
    expect(await first('fd-forward', '')).toBe('*');
    expect(await first('fd-forward', 'x', '')).toBe('-');
    expect(await first('stop', '')).toBe('-');
  });
});

test('candidates have descriptions', async () => {
  const { offer } = await programFor('musterctl', {});
  const to = ['--endpoint', current().socket];
  expect(await offer([...to, 'ssh', 'host-1'])).toEqual(['-', 'host-12\t10.0.0.1']);
  expect(await offer([...to, 'destroy', 'web'])).toEqual([
    '-',
    'web@.service\ttemplate',
    'web@1.service\tlaunched',
    'web@2.service\tloaded',
  ]);
  expect(await offer(['metadata', 'r'])).toEqual([
    '-',
    expect.stringMatching(/^remove\tremove keys/),
  ]);
});

describe('requests to the cluster', () => {
  test('go to the endpoint of the completed line, or else to that of the environment', async () => {
    const { offer } = await programFor('fleetctl', { FLEETCTL_ENDPOINT: current().socket });
    expect(await offer(['stop', 'web'])).toEqual(['-', 'web@1.service\tlaunched']);
    const nowhere = 'unix:/nope.sock';
    expect(await offer(['--endpoint', nowhere, 'stop', 'web'])).toEqual(['-']);
    const other = await programFor('fleetctl', { FLEETCTL_ENDPOINT: nowhere });
    expect(await other.offer([`--endpoint=${current().socket}`, 'stop', 'web'])).toHaveLength(2);
  });

  test('are given up after a second without a message', async () => {
    const silent = createServer(() => {});
    const file = path.join(current().dir, 'silent.sock');
    silent.listen(file);
    await once(silent, 'listening');
    const { offer } = await programFor('musterctl', {});
    // The test would never end if the completion waited as long as the command may.
    const options = ['--endpoint', `unix:${file}`, '--timeout', '86400'];
    expect(await offer([...options, 'stop', ''])).toEqual(['-']);
    silent.close();
  });

  test('are not sent if a global option is invalid', async () => {
    for (const given of [
      ['--endpoint', 'nonsense'],
      ['--timeout', 'x'],
      ['--ca-file', '/nope'],
      ['--tunnel', 'a:b:'],
    ]) {
      expect((await offered(...given, 'st')).length).toBe(3);
    }
  });
});

test('every operand and every option value has a source or is listed as free text', async () => {
  const free =
    '--start --cron --migrate --worker --check --db-variable --node ' +
    '--port --listen --memory --cpus --units --ports --connect --host --hosts --deny-addresses ' +
    '--disk --snapshot --retry ' +
    '--env --share --address --etcd --wait --branch --tag --commit --path --profile --install ' +
    '--token-user --allow-outgoing ' +
    '--endpoint --timeout --tunnel --ssh-username --ssh-timeout --ssh-port --block-attempts ' +
    '--lines --since --until --grep --after --driver --etcd-key-prefix --request-timeout ' +
    '--certificates --updates --valid --name --max --most --plan --at-once --reason --recipient --revoke';
  const { program } = await programFor('fleetctl', {});
  const all = [program, ...program.commands.flatMap((verb) => [verb, ...verb.commands])];
  const unknown = all
    .filter((verb) => !verb.name().startsWith('_'))
    .flatMap((verb) => [
      ...verb.options
        .filter((option) => option.required || option.optional)
        .filter((option) => option.argChoices === undefined && !(option instanceof FieldsOption))
        .filter((option) => optionCompletionSource(verbPath(verb), option) === undefined)
        .map(({ long = '' }) => long)
        .filter((long) => !free.split(' ').includes(long)),
      ...verb.registeredArguments
        .slice(operandCompletionSources[verbPath(verb)]?.length ?? 0)
        .filter(
          ({ argChoices, variadic }) =>
            argChoices === undefined &&
            !(variadic && operandCompletionSources[verbPath(verb)] !== undefined),
        )
        .map((argument) => `${verbPath(verb)} ${argument.name()}`),
    ]);
  expect(unknown).toEqual([]);
});

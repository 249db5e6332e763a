import { runShellCommand } from './shell-command.ts';

const env = { PATH: process.env['PATH'], NOTIFY_SOCKET: '/nowhere' };

test.each([
  ['test -z "$NOTIFY_SOCKET"', 0, /^ended with status 0$/],
  ['/no/such/program', 127, /status 127: .*such/],
  [String.raw`printf 'a\033\nb' >&2; exit 3`, 3, /status 3: a b$/],
  ['printf a >&2; sleep 0.1; printf b >&2; exit 3', 3, /status 3: ab$/],
  ['kill $$', null, /SIGTERM/],
])('%s', async (command, status, text) => {
  expect(await runShellCommand(command, 4000, env)).toEqual({
    status,
    text: expect.stringMatching(text),
  });
});

test('a command that hangs has no status', async () => {
  expect(await runShellCommand('sleep 60', 50, env)).toEqual({
    status: null,
    text: expect.stringContaining('did not end'),
  });
});

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import { recordVersion } from '@muster/core/model/releases';
import { m1, useCliCluster } from '../testing/cli-cluster.ts';

const current = useCliCluster();
beforeEach(() => {
  current().cluster.addMachine(m1, '10.0.0.1', { recordVersion });
});

async function env(words: string, input = ''): Promise<{ status: number; said: string }> {
  const cli = current();
  const child = spawn(process.execPath, [
    cli.program('musterctl'),
    '--endpoint',
    cli.socket,
    'env',
    ...words.split(' '),
  ]);
  child.stdin.end(input);
  const [[status], ...output] = await Promise.all([
    once(child, 'close'),
    text(child.stdout),
    text(child.stderr),
  ]);
  const said = output.join('');
  expect(said).not.toContain('sword');
  return { status, said };
}

const stored = async (name: string) =>
  (await current().cluster.units.credentials.read(name))?.value.toString();

test('a file and a pipe are merged into the secret of the environment', async () => {
  expect(await env('import shop --env qa', 'PORT=1\nURL=pg://a:sword@localhost/a')).toEqual({
    status: 0,
    said: expect.stringMatching(
      /^Added: URL\nLeft out: PORT\n.*\nPointing to the local machine: URL\n/,
    ),
  });
  await env('set shop --env qa PEM', 'sword\nfish\n');
  expect(await stored('qa-shop-env')).toContain('\nPEM="sword\nfish\n"\n');
  expect(await env('list shop --env qa -o name')).toEqual({ status: 0, said: 'PEM\nURL\n' });
});

test.each([
  ['import shop', 'A=1\nB=sword#fish', 'line 2 of standard input'],
  ['set A=sword B=1', '', 'name of a project'],
  ['set shop A sword', '', 'NAME=VALUE'],
  ['set shop A', '', 'is empty'],
  ['unset shop A=sword', '', 'no valid name'],
])('"%s" stores nothing, and shows no value', async (words, input, message) => {
  expect(await env(words, input)).toEqual({ status: 2, said: expect.stringContaining(message) });
  expect(await stored('shop-env')).toBeUndefined();
});

import { UnreachableError } from '@muster/client/endpoint';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { watchList } from './watch-list.ts';

/** Returns the contents of the terminal after each answer. */
async function screens(looks: readonly ('known' | 'silent' | 'lost')[]): Promise<string[]> {
  const shown: string[] = [];
  let now = '';
  const terminal = {
    hasColour: false,
    openScreen: () => ({
      draw: (lines: readonly string[]) => void (now = lines.join('\n')),
      close: () => {},
    }),
  };
  let at = 0;
  await watchList({ terminal, programName: 'musterctl' } as unknown as CommandContext, {
    options: { output: 'table', legend: false },
    keyOf: (item) => item,
    goneOf: (item) => item,
    read: async () => {
      if (at > 0) shown.push(now);
      const look = looks[at];
      at += 1;
      if (look === undefined) process.emit('SIGINT');
      if (look === 'lost') throw new UnreachableError('nobody is there');
      const columns = {
        cells: { name: (item: string) => item },
        normal: ['name'],
        wide: ['name'],
        nameOf: (item: string) => item,
      };
      return { revision: 7, items: ['a'], columns, silentSince: look === 'silent' ? 1 : null };
    },
  });
  return shown;
}

const silence = 'a\netcd does not answer: this is what was known last';

test('the list shows a message while etcd does not answer', async () => {
  expect(await screens(['known', 'silent', 'silent', 'known'])).toEqual([
    'a',
    silence,
    silence,
    'a',
  ]);
});

test('the message replaces one about musterd', async () => {
  const lost = 'a\nnobody is there; trying again';
  expect(await screens(['known', 'lost', 'silent', 'known'])).toEqual(['a', lost, silence, 'a']);
});

import type { CredentialRestartsBody } from '@muster/protocol/bodies';
import type { Terminal } from '../output/terminal.ts';
import { waitForProxies } from './wait-for-proxies.ts';

type State = NonNullable<CredentialRestartsBody['proxy']>['machines'][number]['state'];

/** Each answer has the state of each proxy. The last one is repeated. */
async function linesAfter(answers: State[][], { timeout = 60, valueRevision = 7 } = {}) {
  const lines: string[] = [];
  const print = (line: string): void => void lines.push(line);
  const ask = async (): Promise<CredentialRestartsBody> => {
    const states = (answers.length > 1 ? answers.shift() : answers[0]) ?? [];
    const machines = states.map((state, i) => ({
      machine: `m${i}`,
      hostname: null,
      state,
      reason: 'why',
    }));
    return { revision: 9, copies: [], proxy: { valueRevision, unused: null, machines } };
  };
  const terminal = { isLive: true, progress: (_line) => {} } as Terminal;
  await waitForProxies('route-tls.a', { revision: 7, ask, print, terminal, timeout });
  return lines;
}

test('it waits for each present proxy, and names the others', async () => {
  expect(
    await linesAfter([
      ['waiting', 'skipped'],
      ['loaded', 'skipped'],
    ]),
  ).toEqual(['The proxy on m0 has loaded it.', 'The proxy on m1 gets it later: why.']);
});

test('it fails if one proxy stays behind', async () => {
  await expect(linesAfter([['loaded', 'waiting']], { timeout: 0.01 })).rejects.toThrow(
    'not loaded after 0.01 s: waiting for the proxy on m1 (why)',
  );
});

test('it does not take the success of a later value for its own', async () => {
  await expect(linesAfter([['loaded']], { valueRevision: 8 })).rejects.toThrow('another value');
});

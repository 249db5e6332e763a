import type { Server } from '@muster/registry/members/roster';
import { addServerToRoster } from './add-server.ts';

const at = (name: string, n: number) => ({ machine: name, hostname: name, address: `10.0.0.${n}` });
const six = [1, 2, 3, 4, 5, 6].reduce<readonly Server[]>(
  (servers, n) => addServerToRoster(servers, at(`m${n}`, n), () => true),
  [],
);

test('a repeated join changes nothing', () => {
  expect(addServerToRoster(six, at('m2', 2), () => true)).toBe(six);
});

test('a machine takes the place of an absent server at its address', () => {
  const servers = addServerToRoster(six, at('new', 2), (machine) => machine !== 'm2');
  expect(servers.map(({ machine }) => machine).join(' ')).toBe('m1 m3 m4 m5 m6 new');
});

test.each([
  ['a seventh server', at('m7', 7), 'a token for workers'],
  ["a present server's address", at('new', 2), 'server m2, which is present'],
  ['a server with a new address', at('m2', 9), 'machine forget m2'],
])('%s is refused', (_, joining, words) => {
  expect(() => addServerToRoster(six, joining, () => true)).toThrow(words);
});

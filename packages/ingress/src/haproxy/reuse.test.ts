import { isPostReuseTested } from './post-reuse.ts';
import { commandsToSyncSlots } from './reuse.ts';

const slots = [
  { name: 'slot1', address: '10.0.0.1:1', isEnabled: true },
  { name: 'slot2', address: '10.0.0.1:2', isEnabled: false },
  { name: 'slot3', address: '10.0.0.1:3', isEnabled: false },
];

test('connections are reused for POSTs only on the tested branches of HAProxy', () => {
  const tested = ['2.6.12-1+deb12u4', '2.6.20', '3.0.11-1'];
  const others = ['2.6.9', '2.8.16', '3.0.5', '3.0-dev12', '3.2.11', '13.0.11', '', undefined];
  expect([...tested, ...others].filter(isPostReuseTested)).toEqual(tested);
});

test.each([
  ['nothing changes', [1], []],
  ['a server returns to its slot', [1, 2], ['slot2 2']],
  ['a slot with connections gets no other server', [4], ['slot1 off', 'slot3 4']],
  ['no server gets all the requests if slots are lacking', [1, 4, 5], ['slot1 off']],
])('%s', (_, ports, expected) => {
  const copy = { unit: 'a.service', machine: 'm', ip: '10.0.0.1', hasReuse: true } as const;
  const table = { servers: ports.map((port) => ({ ...copy, port })), holds: true };
  const commands = commandsToSyncSlots(
    'reuse:host:a.test',
    { 'host:a.test': table },
    slots,
    new Set(['10.0.0.1:2']),
  );
  expect(commands.map(({ slot, to }) => `${slot} ${to?.port ?? 'off'}`)).toEqual(expected);
});

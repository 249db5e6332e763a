import { machineDisplayNames } from './machine-names.ts';

test('only names that are unique and plain are used', () => {
  const names = ['node-1.a_B', 'twin', 'twin', 'a b', 'a\n', '\x1b[2J', '<!here>', 'ü', '', null];
  const machines = names.map((hostname, i) => ({ id: `m${i}`, hostname }));
  expect([...machineDisplayNames(machines)]).toEqual([['m0', 'node-1.a_B']]);
});

test('an earlier name of a machine does not count', () => {
  const machines = [
    { id: 'a', hostname: 'new' },
    { id: 'a', hostname: 'old' },
    { id: 'b', hostname: 'old' },
  ];
  expect(Object.fromEntries(machineDisplayNames(machines))).toEqual({ a: 'new', b: 'old' });
});

test('a name is not used if a command would take it for an option or for another machine', () => {
  const id = 'db01'.repeat(8);
  const names = ['--all', id, 'db01db01...', 'db01', 'db02', 'db'];
  const machines = names.map((hostname, i) => ({ id: `m${i}`, hostname }));
  expect([...machineDisplayNames([{ id }, ...machines]).values()]).toEqual(['db02', 'db']);
});

import { chooseBuildMachine } from './choose-machine.ts';
import type { BuildMachine } from './choose-machine.ts';

const mebibyte = 1024 ** 2;
const needs = { project: 'shop', architecture: 'x86-64', memoryBytes: null, limits: null };
const nothing = { cpus: 0, memoryBytes: 0, diskBytes: 0, tasks: 0 };

function machine(id: string, mebibytes: number, more: Partial<BuildMachine> = {}): BuildMachine {
  const capacity = { cpus: 2, memoryBytes: mebibytes * mebibyte };
  const usable = { architecture: 'x86-64', cordon: null, awaySince: null };
  return { id, hostname: id, capacity, promised: nothing, ...usable, ...more };
}

function choose(
  machines: BuildMachine[],
  memoryBytes: number | null = null,
  measured = new Map<string, number>(),
): [string, number] {
  const chosen = chooseBuildMachine(machines, { ...needs, memoryBytes }, measured);
  return [chosen.machine.id, chosen.memoryBytes / mebibyte];
}

test('a project keeps to its machine, whatever the order of the list and the other machines', () => {
  const machines = ['a', 'b', 'c', 'd'].map((id) => machine(id, 8192));
  const [first, limit] = choose(machines);
  expect(limit).toBe(2048);
  expect(choose(machines.toReversed())[0]).toBe(first);
  for (const gone of machines.filter(({ id }) => id !== first))
    expect(choose(machines.filter((each) => each !== gone))[0]).toBe(first);
});

test('machines that are away or have another architecture are left out', () => {
  const others = [
    machine('a', 8192, { awaySince: 1 }),
    machine('b', 8192, { architecture: 'arm64' }),
  ];
  expect(choose([...others, machine('c', 1024)])).toEqual(['c', 1024]);
  expect(() => choose(others)).toThrow('no machine with x86-64');
});

test('reserved memory and memory that turns out to be in use do not count', () => {
  const reserved = machine('a', 4096, { promised: { ...nothing, memoryBytes: 3596 * mebibyte } });
  expect(choose([reserved])).toEqual(['a', 500]);
  const machines = [reserved, machine('b', 4096)];
  expect(choose(machines)).toEqual(['b', 2048]);
  expect(choose(machines, null, new Map([['b', 100 * mebibyte]]))).toEqual(['a', 500]);
});

test('without room, the message points to CI', () => {
  expect(() => choose([machine('a', 200)])).toThrow(/needs 256M .* 200M is free: build in CI/);
  expect(() => choose([machine('a', 900)], 1024 * mebibyte)).toThrow(/needs 1G .* build in CI/);
});

test("a deployer's build keeps to the machines and the memory of its project", () => {
  const machines = ['a', 'b', 'c'].map((id) => machine(id, 8192));
  const memoryBytes = 128 * mebibyte;
  const within = (...ids: string[]) =>
    chooseBuildMachine(machines, { ...needs, limits: { machines: ids, memoryBytes } }, new Map());
  for (const { id } of machines) expect(within(id)).toMatchObject({ machine: { id }, memoryBytes });
  expect(() => within()).toThrow('within the limits of shop');
});

test('a build runs on the oldest release, even if a newer machine has more room', () => {
  const upgraded = ['a', 'b', 'c'].map((id) => machine(id, 8192, { release: '13' }));
  expect(choose([...upgraded, machine('d', 512, { release: '12' })])).toEqual(['d', 512]);
  expect(() => choose([...upgraded, machine('d', 100, { release: '12' })])).toThrow(
    'no machine with the oldest release of the system has room',
  );
  const other = machine('d', 8192, { release: '12', architecture: 'arm64' });
  expect(choose([...upgraded, other])).toEqual(choose(upgraded));
});

test.each([
  ['22.04', '13'],
  ['22.04', '12'],
  ['12', '24.04'],
  ['24.04', '13'],
  ['13', '25.10'],
])('between Debian and Ubuntu, %s is older than %s', (older, newer) => {
  const machines = [machine('a', 8192, { release: newer }), machine('b', 512, { release: older })];
  expect(choose(machines)[0]).toBe('b');
});

test('an image is built with the newest podman that can take it, whatever the release', () => {
  const forImage = (machines: BuildMachine[]): string =>
    chooseBuildMachine(machines, { ...needs, image: { authFile: null } }, new Map()).machine.id;
  const machines = [
    machine('a', 8192),
    machine('b', 8192, { podman: '5.4.2', release: '12' }),
    machine('c', 8192, { podman: '5.10.0', release: '13' }),
    machine('d', 8192, { podman: '6.0.0', awaySince: 1 }),
  ];
  expect(forImage(machines)).toBe('c');
  expect(() => forImage(machines.slice(0, 1))).toThrow('--install podman');
});

import { setImmediate as settle } from 'node:timers/promises';
import type { UnitCheckpoint } from '@muster/core/interfaces/local-state';
import type { UnitInput } from '../decide/unit-task.ts';
import { proxyProvider } from './proxy.ts';

const texts = new Map([
  [
    'proxy',
    '[Service]\nExecStart=/bin/true\n\n[X-Fleet]\nGlobal=true\nPorts=80 443\nProxy=haproxy\n',
  ],
  ['web', '[Service]\nExecStart=/bin/true\n'],
]);

function input(hash: string, more: Partial<UnitCheckpoint> = {}): UnitInput {
  const checkpoint = { hash, ...more } as UnitCheckpoint;
  return { unit: `${hash}.service`, assignment: null, checkpoint, fileHash: hash, loaded: null };
}

async function told(
  units: readonly UnitInput[],
  { isPresent = true, unreadable = [] as string[] } = {},
) {
  const [setUnit, unitFiles] = [jest.fn(), jest.fn(async () => texts)];
  const proxy = { run: jest.fn(), provide: jest.fn(), isPresent: async () => isPresent, setUnit };
  const snapshot = () => ({ revision: 1, assignments: [], settings: null, unreadable });
  const log = { debug: jest.fn(), info: jest.fn(), warn: jest.fn(), error: jest.fn() };
  proxyProvider(proxy, { registry: { unitFiles, snapshot }, log }).controller?.setUnits(units);
  await settle();
  return { setUnit, unitFiles };
}

test("the controller hears of the proxy's leave, and of no other", async () => {
  const leaves = { leavesUntil: 1 };
  for (const isLeaving of [true, false]) {
    const { setUnit } = await told([input('web', leaves), input('proxy', isLeaving ? leaves : {})]);
    expect(setUnit.mock.calls).toEqual([[{ isLaunched: false, hasProcesses: false, isLeaving }]]);
  }
});

test('the proxy counts as gone only if all units are known', async () => {
  expect((await told([input('web')])).setUnit).toHaveBeenCalledWith(null);
  expect((await told([input('missing')])).setUnit).not.toHaveBeenCalled();
  expect((await told([], { unreadable: ['x.service'] })).setUnit).not.toHaveBeenCalled();
});

test('a machine without a proxy reads no unit file', async () => {
  expect((await told([input('web')], { isPresent: false })).unitFiles).not.toHaveBeenCalled();
});

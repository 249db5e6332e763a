import * as fc from 'fast-check';
import { destroyUnits } from '@muster/control/units/destroy-units';
import { writeUnits } from '@muster/control/units/write-units';
import { MemoryCluster } from '@muster/sim/in-memory/cluster';

/**
 * The last request always wins over earlier requests and checkpoints. Each run makes random
 * requests for a unit, which also ends, and is started and stopped without muster. At the end the
 * unit has to be in the state that was requested last.
 */

jest.setTimeout(120_000);

const contents = ['', 'Restart=always\n'].flatMap((more) =>
  ['one', 'two'].map((text) => `[Service]\nEnvironment=VERSION=${text}\nExecStart=/bin/x\n${more}`),
);

const request = fc.constantFrom('start', 'replace', 'restart', 'stop', 'unload', 'destroy');
type Request = typeof request extends fc.Arbitrary<infer T> ? T : never;
const happening = fc.constantFrom('ends', 'crashes', 'is stopped', 'is started', 'musterd dies');
type Happening = typeof happening extends fc.Arbitrary<infer T> ? T : never;

const steps = fc.array(
  fc.record({
    afterMs: fc.nat({ max: 2_500 }),
    what: fc.oneof(request, happening),
  }),
  { maxLength: 5, size: 'max' },
);
const unitTimes = fc.record({
  startMs: fc.constantFrom(0, 0, 2_000),
  stopMs: fc.constantFrom(0, 0, 2_000),
});

let cluster: MemoryCluster;
beforeAll(async () => {
  cluster = new MemoryCluster(1);
  await cluster.start();
});
afterAll(() => cluster.stop());

/** Advances the virtual clock until the promise settles. */
async function advanceUntil(act: Promise<unknown>): Promise<void> {
  let isOver = false;
  const over = act.finally(() => {
    isOver = true;
  });
  while (!isOver) await cluster.clock.advance(20);
  await over;
}

/**
 * The API's dependencies in a cluster of one machine: its systemd is asked for the current state.
 */
function liveStates(): Parameters<typeof writeUnits>[0] {
  const { registry } = cluster.machine(1);
  return {
    units: registry.units,
    inspector: { status: async (name) => `  Active: ${await stateOf(name)}` },
    self: { machineId: 'm1' },
  };
}

async function sendRequest(name: string, what: Request, version: number): Promise<void> {
  const live = liveStates();
  const { units } = live;
  const file = contents[version] ?? '';
  const launched = {
    name,
    file,
    desiredState: 'launched',
    startFailed: true,
    replace: true,
  } as const;
  const isThere = (await units.units([name])).has(name);
  const by = { by: 'kim' };
  switch (what) {
    case 'start':
      await writeUnits(
        live,
        [isThere ? { name, desiredState: 'launched', startFailed: true } : launched],
        by,
      );
      return;
    case 'replace':
      await writeUnits(live, [launched], by);
      return;
    case 'restart':
      await writeUnits(live, [isThere ? { name, restart: true } : launched], by);
      return;
    case 'stop':
      await writeUnits(
        live,
        [{ name, file, desiredState: 'loaded', stop: true, replace: true }],
        by,
      );
      return;
    case 'unload':
      await writeUnits(live, [{ name, file, desiredState: 'inactive', replace: true }], by);
      return;
    case 'destroy':
      if (isThere) await destroyUnits(units, [name], by);
  }
}

/** Events that are not possible in the unit's present state are skipped. */
async function cause(name: string, what: Happening): Promise<void> {
  const machine = cluster.machine(1);
  const isUp = (await machine.up()).includes(name);
  if (what === 'musterd dies') {
    await machine.kill(1_000);
    // The dead process was the leader. In this test, its lease does not end by itself.
    await cluster.store
      .connect('etcd')
      .txn({ success: [{ type: 'delete', key: '/muster/leader' }] });
    machine.start();
  } else if (what === 'is started') {
    if (!isUp) await machine.systemd.startByHost(name).catch(() => undefined);
  } else if (isUp) {
    if (what === 'ends') machine.systemd.exit(name);
    else if (what === 'crashes') machine.systemd.crash(name);
    else machine.systemd.stopByHost(name);
  }
}

function isRequest(what: Request | Happening): what is Request {
  return ['start', 'replace', 'restart', 'stop', 'unload', 'destroy'].includes(what);
}

async function stateOf(name: string): Promise<string> {
  const { systemd } = cluster.machine(1);
  const loaded = (await systemd.listUnits()).find((unit) => unit.name === name);
  // A failed unit counts as inactive, because stopping it changes nothing.
  const isDown = loaded === undefined || ['failed', 'inactive'].includes(loaded.activeState);
  if (!isDown) return loaded.activeState;
  return (await systemd.files()).has(name) ? 'inactive' : 'nothing';
}

const wanted: Readonly<Record<Request, string>> = {
  start: 'active',
  replace: 'active',
  restart: 'active',
  stop: 'inactive',
  unload: 'nothing',
  destroy: 'nothing',
};

test('the last request is always carried out', async () => {
  let run = 0;
  await fc.assert(
    fc.property(
      steps,
      request,
      unitTimes,
      fc.nat({ max: contents.length - 1 }),
      async (before, last, times, version) => {
        run += 1;
        const name = `u${run}.service`;
        cluster.machine(1).systemd.script(name, times);
        for (const { afterMs, what } of before) {
          await cluster.clock.advance(afterMs);
          if (isRequest(what)) await advanceUntil(sendRequest(name, what, version));
          else await cause(name, what);
        }
        // In this time muster sees what has happened to the unit without it.
        await cluster.clock.advance(before.every(({ what }) => isRequest(what)) ? 0 : 4_000);
        await advanceUntil(sendRequest(name, last, version));
        await cluster.clock.advance(8_000);
        expect(await stateOf(name)).toBe(wanted[last]);
        if (last !== 'destroy') await cluster.destroy(name);
      },
    ),
    { numRuns: 25, seed: 20 },
  );
});

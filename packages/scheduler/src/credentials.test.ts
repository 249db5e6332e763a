import { createExplainer } from './explain/explainer.ts';
import { MovingCluster } from './testing/moving-cluster.ts';
import { PlannedCluster } from './testing/planned-cluster.ts';

const machines = ['m1', 'm2', 'm3'];
const instances = [1, 2, 3, 4, 5, 6].map((i) => `web@${i}.service`);
const unrelated = ['a.service', 'b.service', 'c.service'];

function textOf(fleet = '', service = ''): string {
  return `[Service]\nExecStart=/bin/app\nLoadCredential=key\n${service}\n[X-Fleet]\n${fleet}\n`;
}

function start(names: readonly string[], text = textOf()): MovingCluster {
  const cluster = new PlannedCluster();
  for (const id of machines) cluster.machine(id);
  const world = new MovingCluster(cluster);
  set(world);
  for (const name of names) cluster.file(name, text);
  cluster.unit('bystander.service', 'MachineID=m3');
  world.finish();
  world.started.length = 0;
  return world;
}

function set({ cluster }: MovingCluster, { name = 'key', restarts = true } = {}): number {
  const modRevision = cluster.revision++;
  const restartRevision = restarts
    ? modRevision
    : (cluster.credentials.get(name)?.restartRevision ?? 0);
  cluster.credentials.set(name, {
    name,
    size: 1,
    origin: { by: 'kim' },
    restartRevision,
    modRevision,
  });
  return modRevision;
}

function countUp(world: MovingCluster, names: readonly string[]): number {
  return names.flatMap((name) => world.copies(name)).length;
}

/** Runs until all is at rest. @returns the smallest number of copies that were up meanwhile */
function fewestUp(
  world: MovingCluster,
  names: readonly string[],
  look = (): void => undefined,
): number {
  let fewest = Infinity;
  world.finish(() => {
    fewest = Math.min(fewest, countUp(world, names));
    look();
  });
  return fewest;
}

function waiting({ cluster }: MovingCluster, name: string) {
  return createExplainer().waiting(cluster.snapshot(), [name]).get(name);
}

describe.each([
  { kind: 'instances', names: instances, fleet: '', copies: instances },
  { kind: 'unrelated units', names: unrelated, fleet: '', copies: unrelated },
  { kind: 'sticky units', names: unrelated, fleet: 'Sticky=yes', copies: unrelated },
  {
    kind: 'a global unit',
    names: ['all.service'],
    fleet: 'Global=true',
    copies: machines.map(() => 'all.service'),
  },
])('$kind', ({ names, fleet, copies }) => {
  test.each([0, 3])('each copy is restarted once, one at a time (%i extra passes)', (hurry) => {
    const world = start(names, textOf(fleet));
    world.hurry = hurry;
    set(world);
    expect(fewestUp(world, names)).toBe(copies.length - 1);
    expect(world.started).toEqual(copies);
  });

  test('the same holds if the leader dies after each write', () => {
    const world = start(names, textOf(fleet));
    set(world);
    const stored = (): string => JSON.stringify([...world.cluster.placements]);
    const versions = new Set([stored()]);
    const fewest = fewestUp(world, names, () => {
      if (!versions.has(stored())) world.changeLeader();
      versions.add(stored());
    });
    expect(versions.size).toBe(copies.length + 1);
    expect(fewest).toBe(copies.length - 1);
    expect(world.started).toEqual(copies);
  });

  test('a wrong value takes down one, also a second one, and the old value mends it', () => {
    const world = start(names, textOf(fleet));
    for (let i = 0; i < 2; i += 1) {
      world.badValue = set(world);
      expect(fewestUp(world, names)).toBe(copies.length - 1);
      expect(waiting(world, names.at(-1) ?? '')).toEqual({
        reason: expect.stringContaining(`${names[0]} has failed`),
        isStuck: true,
      });
      world.changeLeader();
    }
    set(world);
    expect(waiting(world, names.at(-1) ?? '')?.isStuck).toBe(false);
    expect(fewestUp(world, names)).toBe(copies.length - 1);
    expect(world.started).toEqual(copies);
    expect(waiting(world, names.at(-1) ?? '')).toBeUndefined();
  });

  test('another value during a restart takes no second copy down', () => {
    const world = start(names, textOf(fleet));
    set(world);
    world.lead();
    set(world);
    expect(fewestUp(world, names)).toBe(copies.length - 1);
  });
});

test('the next copy waits for MinReadySec= of the one before', () => {
  const world = start(unrelated, textOf('MinReadySec=30'));
  set(world);
  world.finish();
  expect(world.cluster.now).toBe(60_000);
});

test('a value without restarts, or of another credential, changes nothing', () => {
  const world = start(instances);
  set(world, { restarts: false });
  set(world, { name: 'other' });
  expect(world.cluster.plan()).toMatchObject({ changes: [], wakeAt: null });
});

test('a rolling update at the same time shares the budget and the restarts', () => {
  const world = start(instances);
  set(world);
  for (const name of instances) world.cluster.roll(name, textOf('', 'Nice=1'));
  expect(fewestUp(world, instances)).toBe(5);
  expect(world.started).toEqual(instances);
});

test('a change of the file that needs no restart does not bring the value to all at once', () => {
  const world = start(instances);
  set(world);
  for (const name of instances) world.cluster.file(name, textOf('MinReadySec=1'));
  expect(fewestUp(world, instances)).toBe(5);
  expect(world.started).toEqual(instances);
});

test('a drain at the same time shares the budget', () => {
  const world = start(instances, textOf('OnPartition=stop'));
  set(world);
  world.cluster.drain('m3');
  expect(fewestUp(world, instances)).toBe(5);
  expect(new Set(world.started).size).toBe(6);
});

test('an instance that is down for another reason uses up the budget', () => {
  const world = start(instances);
  world.cluster.unit('web@7.service', 'MachineMetadata=zone=none');
  set(world);
  expect(fewestUp(world, instances)).toBe(6);
  expect(waiting(world, 'web@1.service')?.isStuck).toBe(true);
});

test('so does one that has just been destroyed and submitted again', () => {
  const world = start(instances);
  set(world);
  world.cluster.units.delete('web@6.service');
  const { changes } = world.cluster.file('web@6.service', textOf()).plan();
  expect(changes.map(({ unit }) => unit)).toEqual(['web@6.service']);
});

test('a second credential does not spread the wrong value of the first', () => {
  const world = start(['b.service', 'c.service'], textOf('', 'LoadCredential=other'));
  world.cluster.file('a.service', textOf());
  world.finish();
  world.badValue = set(world);
  world.finish();
  set(world, { name: 'other' });
  expect(fewestUp(world, unrelated)).toBe(2);
});

test('a failed unit that is tried on other machines still holds up the rest', () => {
  const world = start(unrelated, textOf('Reschedule=on-failure\nRescheduleLimit=2'));
  world.badValue = set(world);
  expect(fewestUp(world, unrelated)).toBe(2);
});

test('the rest go on when a user stops the unit that has failed', () => {
  const world = start(unrelated);
  world.broken.add('a.service');
  set(world);
  world.finish();
  expect(world.started).toEqual([]);
  world.cluster.file('a.service', textOf(), 'loaded');
  world.finish();
  set(world);
  world.finish();
  expect(world.started).toEqual(['b.service', 'c.service', 'b.service', 'c.service']);
});

test('a copy on an absent machine holds up no other, and is restarted when it is back', () => {
  const world = start(['all.service'], textOf('Global=true'));
  world.cluster.lose('m1');
  set(world);
  world.finish();
  expect(world.started).toHaveLength(2);
  expect(waiting(world, 'all.service')?.isAway).toBe(true);
  world.cluster.machine('m1');
  world.finish();
  expect(world.started).toHaveLength(3);
});

test('a oneshot at work is not interrupted', () => {
  const world = start(['a.service'], textOf('', 'Type=oneshot'));
  world.cluster.state('a.service', 'm1', 'activating');
  set(world);
  expect(world.cluster.plan().changes).toEqual([]);
});

test('units with MaxUnavailable=0 get the value by a move, and a wrong one takes none down', () => {
  const world = start(unrelated, textOf('MaxUnavailable=0'));
  world.badValue = set(world);
  expect(fewestUp(world, unrelated)).toBe(3);
  expect(waiting(world, 'c.service')?.isStuck).toBe(true);
  set(world);
  expect(fewestUp(world, unrelated)).toBe(3);
  expect(world.started).toEqual(unrelated);
});

test('a unit that can neither be down nor move waits for a person', () => {
  const world = start(['a.service'], textOf('MaxUnavailable=0\nSticky=yes'));
  set(world);
  expect(fewestUp(world, ['a.service'])).toBe(1);
  expect(waiting(world, 'a.service')).toEqual({
    reason: expect.stringContaining('musterctl restart a.service'),
    isStuck: true,
  });
});

test('a unit that fails before and with the new value holds up the rest, and is named', () => {
  const world = start(['b.service', 'c.service']);
  world.broken.add('a.service');
  world.cluster.file('a.service', textOf());
  world.finish();
  set(world);
  world.finish();
  expect(world.started).toEqual([]);
  expect(waiting(world, 'b.service')).toEqual({ reason: 'a.service has failed', isStuck: true });
  world.broken.clear();
  world.finish();
  expect(world.started).toEqual(unrelated);
});

describe('a failed unit without a machine', () => {
  /** The unit fails on one machine after the other, and then all that may take it are lost. */
  function strand(fail: (world: MovingCluster) => void): MovingCluster {
    const world = start(['b.service', 'c.service']);
    const { cluster } = world;
    const spare = ['m4', 'm5'];
    for (const id of machines) cluster.cordon(id);
    for (const id of spare) cluster.machine(id);
    cluster.file('a.service', textOf('Reschedule=on-failure\nRescheduleLimit=1'));
    fail(world);
    world.finish();
    for (const id of spare) cluster.lose(id).accept(id, true);
    cluster.states.delete('a.service');
    world.changeLeader();
    world.started.length = 0;
    world.finish();
    expect(cluster.placements.get('a.service')).toMatchObject({
      machines: [],
      failures: { attempts: 1 },
    });
    return world;
  }

  test('does not hold up a value that it never had', () => {
    const world = strand(({ broken }) => broken.add('a.service'));
    set(world);
    expect(fewestUp(world, unrelated)).toBe(1);
    expect(world.started).toEqual(['b.service', 'c.service']);
  });

  test('holds up the value with which it has failed, until a user stops it', () => {
    const world = strand((before) => {
      before.finish();
      before.badValue = set(before);
    });
    expect(countUp(world, unrelated)).toBe(2);
    expect(waiting(world, 'b.service')).toEqual({
      reason: expect.stringContaining('a.service has failed and has no machine'),
      isStuck: true,
    });
    world.badValue = null;
    world.cluster.file('a.service', textOf(), 'loaded');
    world.finish();
    expect(world.started).toEqual(['b.service', 'c.service']);
  });
});

function changedUnits({ cluster }: MovingCluster): string[] {
  return cluster.plan().changes.map(({ unit }) => unit);
}

const notSet = (credential: string) =>
  ({ problemDetails: { code: 'credential-not-set', credential } }) as const;

test.each([
  [notSet('other'), ['b.service']],
  [notSet('key'), []],
  [{}, []],
])('after a unit was not started with %j, the turn goes to %j', (details, next) => {
  const world = start(unrelated, textOf('', 'LoadCredential=other'));
  set(world);
  world.lead();
  const state = { problem: 'any words', ...details };
  world.cluster.state('a.service', world.copies('a.service').join(), 'inactive', state);
  expect(changedUnits(world)).toEqual(next);
});

describe.each(['active', 'reloading'])('a copy that is %s and has a problem', (activeState) => {
  const name = 'web@1.service';

  test.each([
    { when: 'all others are up', fleet: '', isOneDown: false, next: [name] },
    { when: 'another instance is down', fleet: '', isOneDown: true, next: [] },
    { when: 'it may not be down', fleet: 'MaxUnavailable=0', isOneDown: false, next: [] },
  ])('keeps to the budget when $when', ({ fleet, isOneDown, next }) => {
    const world = start(instances, textOf(fleet));
    if (isOneDown) world.cluster.unit('web@7.service', 'MachineMetadata=zone=none');
    world.cluster.state(name, world.copies(name).join(), activeState, { problem: 'no image' });
    set(world);
    expect(changedUnits(world)).toEqual(next);
  });
});

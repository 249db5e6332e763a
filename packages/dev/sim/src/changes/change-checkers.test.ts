import { CheckerFixture } from '../checks/checker-fixture.ts';
import type { Invariant } from '../checks/invariants.ts';
import { makeSpec } from '../specs.ts';
import type { Traits } from '../specs.ts';
import { ChangeCheckers } from './change-checkers.ts';
import type { Shop } from './shop.ts';

const web = (number: number, stem = 'web@'): string => `${stem}${number}.service`;
/** The versions of each unit. */
const [lastHealthy, next, kept] = [0, 1, 2];

function makeShop(): Shop {
  const stems = ['web@', 'www@'] as const;
  const units = stems.flatMap((stem) => [1, 2, 3].map((i) => web(i, stem)));
  const common: Traits = { port: 80, check: '/up', checkRestartSec: 5 };
  const files: Traits[] = [{}, {}, { rollback: 'no' }];
  const specsOf = (unit: string) =>
    files.map((file, i) => makeSpec(unit, { ...common, ...file, release: i + 1 }, i + 1));
  return {
    families: [{ stems, units: units.slice(0, 3) }],
    groups: [{ name: 'web', units }],
    specs: new Map(units.map((unit) => [unit, specsOf(unit)])),
  };
}

const shop = makeShop();

/** A made-up history in which instance N is up and listed on machine N. */
class History extends CheckerFixture {
  readonly changes = new ChangeCheckers(
    {
      now: () => this.now,
      world: this.world,
      faults: this.faults,
      downUnits: this.downUnits,
      shop,
    },
    this.checker,
    () => undefined,
  );

  constructor() {
    super(shop);
    this.onCommit = (changes) => this.changes.committed(changes);
    for (const i of [1, 2, 3]) {
      this.submit(web(i));
      this.assign(`m${i}`, web(i));
      this.now += 1_000;
      this.run(i, lastHealthy);
      this.pass(i);
      this.list(i, true);
    }
    this.now += 600_000;
  }

  run(i: number, version: number, machine = `m${i}`, unit = web(i)): void {
    const spec = this.world.specsOf(unit)[version];
    if (spec === undefined) throw new Error(`there is no version ${version}`);
    this.checker.stateChanged(machine, unit, 'inactive');
    this.checker.runs.began(machine, spec);
    this.checker.stateChanged(machine, unit, 'active');
  }

  pass(i: number, machine = `m${i}`, unit = web(i)): void {
    const run = this.checker.runs.active(machine, unit);
    if (run !== null) this.checker.runs.probed(run, true);
  }

  list(i: number, isUp: boolean): void {
    this.put(`address/${web(i)}/m${i}`, { isUp });
  }

  want(version: number): void {
    for (const i of [1, 2, 3]) {
      const hash = this.hash(web(i), version);
      this.put(`unit/${web(i)}`, { hash, desiredState: 'launched', rolling: { id: 'shop/2' } });
    }
  }

  give(i: number, version: number, more: object = {}): void {
    this.now += 100;
    this.assign(`m${i}`, web(i), { hash: this.hash(web(i), version), ...more });
  }

  /** The first instance gets a new file and fails with it. */
  fail(version: number): void {
    this.want(version);
    this.give(1, version);
    this.now += 10_000;
    this.run(1, version);
    const failure = {
      id: 'shop/2',
      hash: this.hash(web(1), version),
      unit: web(1),
      rolledBack: [],
    };
    const files = [{ hash: this.hash(web(1)), units: [web(1), web(2), web(3)] }];
    this.put('change/web@.service', { good: files, failures: [failure] });
  }

  revise(stem: string, version: number): void {
    const unit = { hash: this.hash(web(1, stem), version), since: 2 };
    const units = Object.fromEntries([1, 2, 3].map((i) => [web(i, stem), unit]));
    this.commit({ 'revision/shop/2': { units }, 'project/shop': { revision: 2, done: [] } });
  }
}

/** Each history breaks its invariant only if `isWrong`. */
const histories: [Invariant, string, (h: History, isWrong: boolean) => void][] = [
  [
    'C1',
    'a new run is listed before it has passed',
    (h, isWrong) => {
      h.run(1, next);
      h.now += 2_000;
      if (!isWrong) h.pass(1);
      h.changes.names.checkListings();
    },
  ],
  [
    'C1',
    'the old copy of a move ends before the new one has passed',
    (h, isWrong) => {
      const move = { units: [{ unit: web(1) }], from: 'm1', to: 'm4', order: 'successor-first' };
      h.put('moves', { moves: [{ ...move, asker: { type: 'user' } }] });
      h.commit({
        [`assignment/m1/${web(1)}`]: h.assignmentOf(web(1), { role: 'released' }),
        [`assignment/m4/${web(1)}`]: h.assignmentOf(web(1)),
      });
      h.run(1, lastHealthy, 'm4');
      if (!isWrong) h.pass(1, 'm4');
      h.now += 5_000;
      h.put(`assignment/m1/${web(1)}`, null);
    },
  ],
  [
    'M2',
    'the next instance has its turn before the first one has passed',
    (h, isWrong) => {
      h.want(next);
      h.give(1, next);
      h.now += 6_000;
      h.run(1, next);
      if (!isWrong) h.pass(1);
      h.now += 5_000;
      h.give(2, next);
    },
  ],
  [
    'C2',
    'a copy is stopped too soon after it has left its name',
    (h, isWrong) => {
      h.want(next);
      h.give(1, next);
      h.list(1, false);
      h.now += isWrong ? 5_000 : 6_000;
      h.changes.names.stopping('m1', web(1));
    },
  ],
  [
    'C2',
    'a listed copy is stopped before DrainSec= is over',
    (h, isWrong) => {
      h.want(next);
      h.give(1, next);
      h.now += isWrong ? 29_000 : 30_000;
      h.changes.names.stopping('m1', web(1));
    },
  ],
  [
    'C3',
    'a failed file comes to another machine',
    (h, isWrong) => {
      h.fail(next);
      const hash = h.hash(web(2), isWrong ? next : lastHealthy);
      h.faults.begin('m2', 'power-cut');
      h.assign('m4', web(2), { hash });
    },
  ],
  [
    'C4',
    'an instance with Rollback=no goes back',
    (h, isWrong) => {
      h.fail(isWrong ? kept : next);
      h.give(1, lastHealthy);
    },
  ],
  [
    'C4',
    'an instance goes back twice without a retry',
    (h, isWrong) => {
      h.fail(next);
      h.give(1, lastHealthy);
      if (!isWrong) h.changes.failures.retryRequested();
      h.put('change/web@.service', null);
      h.fail(next);
      h.give(1, lastHealthy);
    },
  ],
  [
    'C4',
    'an instance goes back to a file that was never up',
    (h, isWrong) => {
      h.fail(next);
      h.give(1, isWrong ? kept : lastHealthy);
    },
  ],
  [
    'C5',
    'a second copy is restarted before the first one is up again',
    (h, isWrong) => {
      h.give(1, lastHealthy, { restartOf: 'a' });
      h.now += 1_000;
      h.run(1, lastHealthy);
      if (!isWrong) h.pass(1);
      h.give(2, lastHealthy, { restartOf: 'b' });
    },
  ],
  [
    'V1',
    'a revision is completed whose file has never passed',
    (h, isWrong) => {
      h.revise('web@', next);
      h.want(next);
      h.give(1, next);
      h.run(1, next);
      if (!isWrong) h.pass(1);
      h.put('project/shop', { revision: 2, done: [2] });
    },
  ],
  [
    'M2',
    'a rename destroys a second instance before a new one is up',
    (h, isWrong) => {
      h.revise('www@', lastHealthy);
      h.put(`unit/${web(1)}`, null);
      h.run(1, lastHealthy, 'm1', web(1, 'www@'));
      if (!isWrong) h.pass(1, 'm1', web(1, 'www@'));
      h.put(`unit/${web(2)}`, null);
    },
  ],
];

test.each(histories)('%s notices that %s', (invariant, _, play) => {
  const seen = [false, true].map((isWrong) => {
    const history = new History();
    play(history, isWrong);
    return history.seen();
  });
  expect(seen).toEqual([[], [invariant]]);
});

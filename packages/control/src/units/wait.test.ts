import type { ClusterSnapshot, ClusterView } from '@muster/core/interfaces/cluster-view';
import type { Assignment } from '@muster/core/model/assignment';
import type { Machine } from '@muster/core/model/machine';
import type { Unit } from '@muster/core/model/unit';
import type { UnitState } from '@muster/core/model/unit-state';
import { VirtualClock } from '@muster/core/testing/virtual-clock';
import type { WaitProgressLine, AwaitedUnitState } from '@muster/protocol/bodies';
import { createExplainer } from '../../../scheduler/src/explain/explainer.ts';
import { assignment, state, unit } from '../testing/active-unit.ts';
import { waitForUnits } from './wait.ts';

const machine: Machine = {
  id: 'm1',
  bootId: 'b',
  hostname: 'm1',
  address: null,
  apiUrl: null,
  metadata: {},
  capacity: { cpus: 1, memoryBytes: 1 },
  version: '',
  awaySince: null,
  modRevision: 1,
};

interface Cluster {
  readonly units: Map<string, Unit>;
  readonly files: Map<string, string>;
  readonly machines: Map<string, Machine>;
  readonly assignments: Map<string, Map<string, Assignment>>;
  readonly states: Map<string, Map<string, UnitState>>;
}

/** A cluster with a unit that is active on m1. */
function createCluster(): Cluster {
  return {
    units: new Map([['a.service', unit]]),
    files: new Map(),
    machines: new Map([['m1', machine]]),
    assignments: new Map([['a.service', new Map([['m1', assignment]])]]),
    states: new Map([['a.service', new Map([['m1', state]])]]),
  };
}

type ChangedPart = 'units' | 'files' | 'machines' | 'assignments' | 'states';

/** A `ClusterView` of that cluster. `reportChange` reports a change of one kind of records. */
class View {
  readonly #listeners = new Set<() => void>();
  readonly #cluster: Cluster;
  readonly #name: string;
  #part: ChangedPart | 'all' | 'nothing' = 'all';
  isClosed = false;

  constructor(cluster: Cluster, name: string) {
    this.#cluster = cluster;
    this.#name = name;
  }

  reportChange(part: ChangedPart): void {
    this.#part = part;
    for (const listener of this.#listeners) listener();
  }

  view(): ClusterView {
    const snapshot: ClusterSnapshot = {
      ...this.#cluster,
      revision: 30,
      clusterId: 'c',
      format: 2,
      runningReleases: new Map(),
      lostTerms: new Map(),
      fileRevisions: new Map(),
      settings: new Map(),
      placements: new Map(),
      leader: null,
      brake: null,
      policy: null,
      rebalance: null,
      moves: null,
      losses: new Map(),
      maintenance: new Map(),
      addresses: new Map(),
      pins: new Map(),
      runs: new Map(),
      changes: new Map(),
      credentials: new Map(),
      lastCordon: 0,
      bundles: new Map(),
      bundleCopies: new Map(),
      routes: new Map(),
      proxies: new Map(),
      timers: new Map(),
      acme: null,
      notify: null,
      firewall: null,
      encryption: null,
      notified: null,
      backupStorage: null,
      serverTurn: null,
      bundleReplicas: null,
      reachability: null,
      restore: null,
      releases: new Map(),
      dataOperations: new Map(),
      machineData: new Map(),
      attempts: new Map(),
      updateGroups: new Map(),
      packageUpdates: new Map(),
      limits: new Map(),
      projects: new Map(),
      projectRevisions: new Map(),
      corrupt: [],
    };
    const names = (part: ChangedPart): Set<string> =>
      new Set(this.#part === part ? [this.#name] : []);
    const nested = (part: ChangedPart): Map<string, Set<string>> =>
      new Map([...names(part)].map((name) => [name, new Set(['m1'])]));
    return {
      silentSince: () => null,
      snapshot: () => snapshot,
      atLeast: () => Promise.resolve(snapshot),
      refresh: () => Promise.resolve(),
      onChange: (listener) => {
        this.#listeners.add(listener);
        return () => this.#listeners.delete(listener);
      },
      hasMachineChanged: () => false,
      changed: () => {
        const changed = {
          isAll: this.#part === 'all',
          addresses: new Set<string>(),
          credentials: new Set<string>(),
          changes: new Set<string>(),
          units: names('units'),
          files: names('files'),
          machines: names('machines'),
          assignments: nested('assignments'),
          states: nested('states'),
        };
        this.#part = 'nothing';
        return changed;
      },
      close: () => {
        this.isClosed = true;
        return Promise.resolve();
      },
    };
  }
}

const global = '[X-Fleet]\nGlobal=true\n';

test.each<[ChangedPart, AwaitedUnitState, (before: Cluster) => void, (then: Cluster) => void]>([
  [
    'units',
    'absent',
    ({ assignments, states }) => [assignments, states].map((records) => records.clear()),
    ({ units }) => units.clear(),
  ],
  [
    'assignments',
    'absent',
    ({ units, states }) => [units, states].map((records) => records.clear()),
    ({ assignments }) => assignments.clear(),
  ],
  [
    'states',
    'absent',
    ({ units, assignments }) => [units, assignments].map((records) => records.clear()),
    ({ states }) => states.clear(),
  ],
  [
    'machines',
    'launched',
    ({ machines }) => machines.set('m1', { ...machine, awaySince: 1 }),
    ({ machines }) => machines.set('m1', machine),
  ],
  [
    'files',
    'launched',
    ({ assignments }) => assignments.clear(),
    ({ files, machines }) => [files.set('h', global), machines.clear()],
  ],
])('a change of %s can end a wait', async (part, until, before, then) => {
  const cluster = createCluster();
  before(cluster);
  const name = part === 'files' ? 'h' : part === 'machines' ? 'm1' : 'a.service';
  const only = part === 'machines' ? ['m1'] : null;
  const view = new View(cluster, name);
  const clock = new VirtualClock();
  const lines: WaitProgressLine[] = [];
  const waiting = waitForUnits({
    view: view.view(),
    explainer: createExplainer(),
    clock,
    request: {
      units: ['a.service'],
      until,
      machines: only,
      afterRevision: 0,
      rolling: null,
      timeoutMs: 60_000,
    },
    send: (some) => lines.push(...some),
    signal: new AbortController().signal,
  });
  await clock.advance(5_000);
  expect(lines.map(({ type }) => type)).not.toContain('done');
  then(cluster);
  view.reportChange(part);
  await clock.advance(500);
  expect(lines.map(({ type }) => type).slice(-2)).toEqual(['done', 'end']);
  await waiting;
  expect(view.isClosed).toBe(true);
});

test.each([
  [1, 2_000],
  [20_000, 10_000],
])('among %d units, one without a machine is explained after %d ms', async (count, expectedMs) => {
  const cluster = createCluster();
  cluster.assignments.clear();
  for (let i = 1; i < count; i += 1) cluster.units.set(`other-${i}.service`, unit);
  const clock = new VirtualClock();
  const began = clock.monotonic();
  const explainedAt: number[] = [];
  const pending = (): [] => {
    explainedAt.push(clock.monotonic() - began);
    return [];
  };
  const lines: WaitProgressLine[] = [];
  const waiting = waitForUnits({
    view: new View(cluster, 'a.service').view(),
    explainer: { ...createExplainer(), pending },
    clock,
    request: {
      units: ['a.service'],
      until: 'launched',
      machines: null,
      afterRevision: 0,
      rolling: null,
      timeoutMs: 15_000,
    },
    send: (some) => lines.push(...some),
    signal: new AbortController().signal,
  });
  await clock.advance(3_000);
  expect(lines).toMatchObject([
    { type: 'waiting', examples: [{ why: 'not placed on any machine yet' }] },
  ]);
  await clock.advance(13_000);
  await waiting;
  expect(explainedAt[0]).toBeCloseTo(expectedMs, -3);
});

import type { Machine } from '@muster/core/model/machine';
import { backendsByRoute, activeBackends } from '@muster/core/routes/backends';
import { Planner } from '../planner/planner.ts';
import { planRouteHostOwners } from '../routes/plan-hosts.ts';
import { ChangeFinder } from './change-finder.ts';
import { CheckedCluster } from './checked-cluster.ts';

/** A cluster whose leader also writes addresses and hosts. `Ports=auto` gives 20001 on m1. */
export class RoutedCluster extends CheckedCluster {
  readonly #planner = new Planner(new ChangeFinder(() => this.cluster.snapshot()), new Map());

  constructor(machines = 3) {
    super(machines);
    for (const id of this.cluster.machines.keys())
      this.report(id, { address: `10.0.0.${id.slice(1)}`, haproxy: '2.6.12' });
  }

  report(id: string, facts: Partial<Machine>): this {
    const { cluster } = this;
    const machine = cluster.machines.get(id);
    if (machine !== undefined)
      cluster.machines.set(id, { ...machine, ...facts, modRevision: cluster.revision++ });
    return this;
  }

  override act(machine: string): void {
    super.act(machine);
    for (const states of this.cluster.states.values()) {
      const state = states.get(machine);
      if (state !== undefined && this.cluster.files.get(state.hash)?.includes('=auto') === true)
        states.set(machine, { ...state, port: 20_000 + Number(machine.slice(1)) });
    }
  }

  override lead(): boolean {
    const { cluster } = this;
    const model = this.#planner.read();
    const { addresses } = this.#planner;
    const failed = new Map([...model.absent].map((id) => [id, 0]));
    const changes = addresses.plan(model, cluster.plan(), failed);
    const { writes } = planRouteHostOwners(model.snapshot, addresses.routed, changes);
    const hasWritten = super.lead();
    for (const record of writes)
      cluster.routes.set(record.host, { ...record, modRevision: cluster.revision++ });
    for (const { unit, put, remove } of changes) {
      const stored = new Map(cluster.addresses.get(unit));
      for (const each of put)
        stored.set(each.machine, { ...each, modRevision: cluster.revision++ });
      for (const machine of remove) stored.delete(machine);
      if (stored.size === 0) cluster.addresses.delete(unit);
      else cluster.addresses.set(unit, stored);
    }
    return hasWritten || changes.length + writes.length > 0;
  }

  /** Returns what a proxy does with a request to shop.test: `web:20001`, `holds`, `503` or `404`. */
  ask(asked = '/'): string {
    const { routes, addresses } = this.cluster;
    const route = routes.get('shop.test')?.paths.findLast(({ path }) => asked.startsWith(path));
    if (route === undefined) return '404';
    const all = [...addresses.values()].flatMap((stored) => [...stored.values()]);
    const copies = backendsByRoute(all).get(`shop.test${route.path}`);
    if (copies === undefined) return '503';
    const table = activeBackends(copies).map(({ unit, port }) =>
      unit.replace('.service', `:${port}`),
    );
    return table.sort().join(' ') || 'holds';
  }

  /** Like `finish`. @returns the results of `ask`, as they follow each other */
  answers(path?: string): string[] {
    const seen = [this.ask(path)];
    this.finish(() => {
      if (seen.at(-1) !== this.ask(path)) seen.push(this.ask(path));
    });
    return seen;
  }
}

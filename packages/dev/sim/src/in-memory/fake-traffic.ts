import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import { noTraffic, sumTraffic } from '@muster/core/model/traffic';
import type { CopyTraffic } from '@muster/core/model/traffic';
import { activeBackends, backendsByRoute } from '@muster/core/routes/backends';
import type { MemoryCluster } from './cluster.ts';

/** Stands in for one proxy, which sends requests to each serving copy between two polls. */
export class FakeTraffic {
  /** The requests for each copy and poll. */
  rate = 20;
  polls = 0;
  /** Returns the share of errors of a copy that runs this unit file. */
  errorShare: (file: string, machine: string) => number = () => 0;
  readonly #copies = new Map<string, CopyTraffic>();

  /** @param cluster - must not be started yet */
  constructor(cluster: MemoryCluster) {
    const copyTraffic = async (snapshot: ClusterSnapshot) => new Map([['m1', this.poll(snapshot)]]);
    for (const machine of cluster.machines) machine.overrides = { scheduler: { copyTraffic } };
  }

  poll({ addresses, states, files }: ClusterSnapshot): CopyTraffic[] {
    this.polls += 1;
    const routes = backendsByRoute([...addresses.values()].flatMap((each) => [...each.values()]));
    for (const { unit, machine } of [...routes.values()].flatMap(activeBackends)) {
      const file = files.get(states.get(unit)?.get(machine)?.hash ?? '') ?? '';
      const errors = Math.round(this.rate * this.errorShare(file, machine));
      const counts = { ...noTraffic, requests: this.rate, errors };
      const total = sumTraffic([this.#copies.get(unit + machine)?.total, counts]);
      const lastMinute = sumTraffic(Array.from({ length: 60 }, () => counts));
      this.#copies.set(unit + machine, { unit, machine, total, lastMinute });
    }
    return [...this.#copies.values()];
  }
}

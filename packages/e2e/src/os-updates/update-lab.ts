import { setTimeout as pause } from 'node:timers/promises';
import type { ApiClient } from '@muster/client';
import type { UnitRequest, UpdatesBody } from '@muster/protocol';
import { Cluster } from '../lab/cluster.ts';
import { waitFor } from '../lab/lab.ts';
import type { Lab, UpOptions } from '../lab/lab.ts';
import { ServicePoller } from '../lab/service-poller.ts';
import { downtimesOf, installFakeOs, modulesDirectory, writing } from './fake-os.ts';
import type { Downtime } from './fake-os.ts';

/** The row of `musterctl updates` for one machine. */
export type Row = UpdatesBody['machines'][number];

export function isOut({ state }: Row): boolean {
  return ['draining', 'rebooting', 'checking'].includes(state);
}

/** A service that is active when it answers on its port. */
export function server(name: string, port: string, fleet = ''): UnitRequest {
  const file = `[Service]
ExecStart=node -e "net.createServer((s) => s.on('error', () => {}).end('here')).listen(${port})"
ExecStartPost=bash -c 'until : </dev/tcp/127.0.0.1/${port}; do sleep 0.1; done 2>/dev/null'
[X-Fleet]
${fleet}
`;
  return { name, file };
}

/** A cluster in the lab whose machines can be updated, and of which any may be down. */
export class UpdateLab {
  readonly cluster: Cluster;
  /** The numbers of the machines. */
  readonly all: readonly number[];

  private constructor(cluster: Cluster) {
    this.cluster = cluster;
    this.all = [...cluster.numbers.values()];
  }

  static async up(lab: Lab, machines: number, options: UpOptions = {}): Promise<UpdateLab> {
    const made = new UpdateLab(
      await Cluster.up(machines, { ...options, binds: [modulesDirectory] }, lab),
    );
    await made.onAll((machine) => installFakeOs(lab, machine));
    await made.cluster.settled();
    return made;
  }

  onAll<T>(act: (machine: number) => Promise<T>): Promise<T[]> {
    return Promise.all(this.all.map(act));
  }

  /** Makes a new cluster of the machines, with a member of etcd as `member.service` in each. */
  async moveEtcdInside(): Promise<void> {
    const { lab } = this.cluster;
    const { machines } = await lab.status();
    const peers = machines.map(({ machine, name }) => `m${machine}=http://${name}:2380`);
    const endpoints = machines.map(({ address }) => `http://${address}:2379`);
    const installs = machines.map(({ machine, name, address }) => {
      const files = writing({
        '/etc/systemd/system/member.service': `[Service]
ExecStart=etcd --name m${machine} --data-dir /var/lib/member --initial-cluster ${peers.join()} \
--listen-peer-urls http://${address}:2380 --initial-advertise-peer-urls http://${name}:2380 \
--listen-client-urls http://${address}:2379 --advertise-client-urls http://${name}:2379
[Install]
WantedBy=multi-user.target`,
        '/etc/systemd/system/musterd.service.d/etcd.conf': `[Service]\nEnvironment=MUSTER_ETCD_ENDPOINTS=${endpoints.join()}`,
      });
      return lab.sh(
        machine,
        `set -e
        systemctl stop musterd
        rm -r /var/lib/muster /run/muster
        ${files}
        systemctl enable --now member musterd`,
      );
    });
    await Promise.all(installs);
    await lab.etcd('kill');
    await this.cluster.settled();
  }

  async poll(ports: readonly number[]): Promise<ServicePoller> {
    const { lab } = this.cluster;
    return new ServicePoller(
      lab,
      ports,
      (await lab.status()).machines.map(({ address }) => address),
    );
  }

  /** Runs musterctl against the last machine. @throws if it fails */
  async musterctl(...args: readonly string[]): Promise<string> {
    const { status, stdout, stderr } = await this.cluster.lab.musterctl(args, this.all.length);
    if (status !== 0) throw new Error(`musterctl ${args.join(' ')}: ${stdout}${stderr}`);
    return stdout;
  }

  /** Asks the last machine, or the first while that is down. */
  ask<T>(call: (api: ApiClient) => Promise<T>): Promise<T> {
    const via = (machine: number): Promise<T> => this.cluster.api(machine).then(call);
    return via(this.all.length).catch(() => via(1));
  }

  /** @param isDone - gets the machines in their order, a few times a second */
  until(
    what: string,
    isDone: (rows: readonly Row[]) => boolean | Promise<boolean>,
    limitMs = 90_000,
  ): Promise<readonly Row[]> {
    return waitFor(
      what,
      async () => {
        await pause(200);
        const { machines } = await this.ask((api) => api.updates());
        const lines = machines.map(
          ({ hostname, state, version, why }) => `\n${hostname} ${state} ${version} ${why}`,
        );
        return (await isDone(machines))
          ? { done: true, value: machines }
          : { done: false, saw: lines.join('') };
      },
      limitMs,
    );
  }

  haveVersion(rows: readonly Row[], version: string): boolean {
    return (
      rows.filter((row) => row.state === 'updated' && row.version === version).length ===
      this.all.length
    );
  }

  async downtimes(): Promise<Downtime[]> {
    return (await this.onAll((machine) => downtimesOf(this.cluster.lab, machine))).flat();
  }
}

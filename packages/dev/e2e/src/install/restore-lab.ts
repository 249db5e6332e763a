import { copyFile } from 'node:fs/promises';
import { untilText } from '@muster/lab/lab';
import { keepUnitsInPlace } from '@muster/lab/fixtures/fresh-machines';
import type { Lab, MachineStatus } from '@muster/lab/lab';

/** The key of age whose bytes are all 0x42. */
export const identity =
  'AGE-SECRET-KEY-1GFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPQ4EGAEX';
export const recipient = 'age1zvkyg2lqzraa2lnjvqej32nkuu0ues2s82hzrye869xeexvn73equnujwj';

type Role = 'server' | 'worker';

/** Bare machines with the .deb, of which some are a cluster. */
export class RestoreLab {
  readonly #lab: Lab;
  readonly #machines: readonly MachineStatus[];

  private constructor(lab: Lab, machines: readonly MachineStatus[]) {
    this.#lab = lab;
    this.#machines = machines;
  }

  /** @param roles - one for each machine. The first one runs `init`. */
  static async up(lab: Lab, roles: readonly (Role | 'none')[]): Promise<RestoreLab> {
    const deb = await lab.package();
    await lab.up(roles.length, { system: 'bare-trixie', etcd: 0 });
    const made = new RestoreLab(lab, (await lab.status()).machines);
    const install = async (machine: number): Promise<void> => {
      await copyFile(deb, await made.#pathOn(machine, '/root/muster.deb'));
      await lab.sh(machine, 'dpkg --install /root/muster.deb');
    };
    await Promise.all(roles.map((_, i) => install(i + 1)));
    const [server, worker] = (await lab.sh(1, 'musterctl init')).match(/muster1_\w+/g) ?? [];
    await keepUnitsInPlace(lab, 1);
    for (const [i, role] of roles.entries()) {
      if (i === 0 || role === 'none') continue;
      await lab.sh(i + 1, `musterctl join ${made.at(1).address} ${{ server, worker }[role]}`);
    }
    return made;
  }

  at(machine: number): MachineStatus {
    const found = this.#machines[machine - 1];
    if (found === undefined) throw new Error(`the lab has no machine ${machine}`);
    return found;
  }

  /** Writes `/root/NAME.service` for machines of a role, and the folder `/root/NAME` with a page. */
  async writeUnit(machine: number, name: string, role: Role, option = ''): Promise<void> {
    const fleet = `[X-Fleet]\nMachineMetadata=muster-role=${role}\n${option}`;
    await this.#lab.sh(
      machine,
      `cd /root; mkdir -p ${name}; echo ${name} >${name}/page
      echo '[Service]\nExecStart=/bin/sleep infinity\n${fleet}' >${name}.service`,
    );
  }

  /** Copies `/root/shop.backup` to another machine, which also gets its key as `/root/key.txt`. */
  async handOverBackup(from: number, to: number): Promise<void> {
    const path = '/root/shop.backup';
    await copyFile(await this.#pathOn(from, path), await this.#pathOn(to, path));
    await this.#lab.sh(to, `echo ${identity} >/root/key.txt`);
  }

  /** Lowers the quota of all servers to 16 MB, and overwrites one key until etcd refuses that. */
  async fillEtcd(servers: readonly number[]): Promise<void> {
    for (const server of servers) {
      await this.#lab.sh(
        server,
        `echo ETCD_QUOTA_BACKEND_BYTES=${16 << 20} >>/var/lib/muster/etcd/etcd.env
        systemctl restart muster-etcd`,
      );
    }
    const tls = await this.#pathOn(1, '/var/lib/muster/tls');
    const etcdctl = `etcdctl --endpoints=https://${this.at(1).address}:7451 --cacert ${tls}/etcd-ca.pem --cert ${tls}/etcd-cert.pem --key ${tls}/key.pem`;
    const put = `head -c 1000000 /dev/zero | ${etcdctl} put /ballast 2>&1; true`;
    await untilText(() => this.#lab.net('sh', '-c', put), /database space exceeded/);
  }

  /** Returns the names in a machine's state directory, and the checksums of what a restore replaces. */
  files(machine: number): Promise<string> {
    const replaced = 'membership.json tls/* etcd/etcd.env';
    return this.#lab.sh(
      machine,
      `cd /var/lib/muster 2>/dev/null || exit 0
      ls -d *.old* restore 2>/dev/null; sha256sum ${replaced} 2>/dev/null; true`,
    );
  }

  /** Returns `MUSTER_EPOCH` of a unit. 0: it does not run on the machine. */
  async epochOf(machine: number, unit: string): Promise<number> {
    const environment = await this.#ofProcess(machine, unit, 'environ');
    return Number(/MUSTER_EPOCH=(\d+)/.exec(environment)?.[1] ?? 0);
  }

  /** Returns the page as the process of the unit sees it. */
  pageOf(machine: number, unit: string): Promise<string> {
    return this.#ofProcess(machine, unit, `root/opt/${unit}/page`);
  }

  /** Runs a command, and kills its processes when it reports a step. */
  async killAt(machine: number, command: string, step: string): Promise<void> {
    const output = await this.#lab.sh(
      machine,
      `rm -f /run/steps; mkfifo /run/steps
      setsid ${command} --debug >/dev/null 2>/run/steps & group=$!
      while read -r line; do
        echo "$line"
        [ "$line" != "DEBUG ${step}" ] || kill -KILL -$group
      done </run/steps
      flock /run/muster/setup/musterd.lock true`,
    );
    if (!output.includes(`DEBUG ${step}`)) throw new Error(`there was no step ${step}:\n${output}`);
  }

  #ofProcess(machine: number, unit: string, path: string): Promise<string> {
    const pid = `$(systemctl show -P MainPID ${unit}.service)`;
    return this.#lab.sh(machine, `cat /proc/${pid}/${path} 2>/dev/null; true`);
  }

  async #pathOn(machine: number, path: string): Promise<string> {
    return `/proc/${(await this.#lab.machine(machine)).pid}/root${path}`;
  }
}

import { spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { appendFile, mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ClusterView } from '@muster/core/interfaces/cluster-view';
import type { DueEtcdMaintenance } from '@muster/core/recovery/server-health';
import type { ServerSurvey } from '@muster/core/recovery/servers';
import { messageOf } from '@muster/core/runtime/errors';
import type { Log } from '@muster/core/runtime/log';
import { hostOfEndpoint } from '@muster/registry/etcd/member-probe';
import { openEtcdAdmin } from '@muster/registry/members/etcd-admin';
import type { EtcdAdmin } from '@muster/registry/members/etcd-admin';
import type { MemberStatus } from '@muster/registry/members/etcd-maintenance';
import type { PolledEtcdMember } from '@muster/registry/members/member-survey';
import type { RaftMember } from '@muster/registry/members/raft-members';
import { openRegistryOn } from '@muster/registry/registry';
import type { Registry } from '@muster/registry/registry';
import { createAuthorities, issueFirstServerCerts } from '@muster/trust/certificates';
import { MemoryIdentityStore, silentLog } from '../../../registry/src/fake-registry.ts';
import { realClock } from '../../../registry/src/store/real-clock.ts';
import { packagedEtcd } from '../../../registry/src/testing/packaged-etcd.ts';
import { serviceUrl } from '../../../host/src/config/membership.ts';
import { surveyManagedServers } from '../health/survey-servers.ts';
import { EtcdMaintainer } from '../maintenance/maintainer.ts';
import { readEtcdOptions } from '../members/etcd-options.ts';
import { installedEtcdVersion } from '../members/etcd-version.ts';
import { LocalEtcd } from '../members/local-etcd.ts';
import { ensureMachineKey, saveCertificates } from '../members/own-certificates.ts';

const unitFile = resolve(import.meta.dirname, '../../../../packaging/muster-etcd.service');

export async function until(what: string, probe: () => Promise<boolean> | boolean): Promise<void> {
  for (const end = Date.now() + 90_000; ; await sleep(100)) {
    const result = await Promise.resolve().then(probe).catch(messageOf);
    if (result === true) return;
    if (Date.now() > end) throw new Error(`waited in vain until ${what}: ${result}`);
  }
}

/** A server's directory, with the packaged etcd as a process that is started as its service does. */
export class TestServer {
  readonly name: string;
  readonly address: string;
  readonly state: string;
  readonly endpoint: string;
  readonly settings: string;
  due: DueEtcdMaintenance | undefined;
  restarts = 0;
  #process: ChildProcess | null = null;

  constructor(name: string, address: string, directory: string) {
    this.name = name;
    this.address = address;
    this.state = join(directory, name);
    this.endpoint = serviceUrl(address, 'etcd');
    this.settings = join(this.state, 'etcd/etcd.env');
  }

  async start(programs: string): Promise<void> {
    // The command with full privileges (`+`) loads the firewall, which is not for this computer.
    const before = (await readFile(unitFile, 'utf8')).match(/(?<=^ExecStartPre=-)[^+].*$/gm) ?? [];
    const script = `${before.join('; ').replaceAll('/var/lib/muster', this.state)}; set -a; . ${this.settings}; exec etcd`;
    const env = { PATH: `${programs}:/usr/bin:/bin`, ETCD_UNSAFE_NO_FSYNC: 'true' };
    this.#process = spawn('sh', ['-c', script], { env, stdio: 'ignore' });
  }

  /** @returns false if it was stopped already */
  async stop(signal: NodeJS.Signals = 'SIGKILL'): Promise<boolean> {
    const running = this.#process;
    this.#process = null;
    if (running?.kill(signal) === true) await once(running, 'exit');
    return running !== null;
  }

  async edit(change: (text: string) => string): Promise<void> {
    await writeFile(this.settings, change(await readFile(this.settings, 'utf8')));
  }
}

interface Shape {
  readonly voters: number;
  readonly hasLearner?: boolean;
  readonly quotaBytes?: number;
}

/** Real members of etcd on addresses of the loopback interface, and the loops that maintain them. */
export class MaintainedServers {
  readonly servers: readonly TestServer[];
  readonly admin: EtcdAdmin;
  readonly registry: Registry;
  readonly programs: string;
  /** The loops' messages of the level info, each after the name of its server. */
  readonly said: string[] = [];
  readonly #directory: string;
  #stopping = new AbortController();
  #loops: Promise<void>[] = [];
  #reports: Promise<void>[] = [];

  private constructor(servers: TestServer[], admin: EtcdAdmin, programs: string, dir: string) {
    this.servers = servers;
    this.admin = admin;
    this.programs = programs;
    this.#directory = dir;
    const parts = { clock: realClock(), log: silentLog(), knownStore: new MemoryIdentityStore() };
    this.registry = openRegistryOn(admin.store, { prefix: '/muster', machineId: 'm1', ...parts });
  }

  static async up({ voters, hasLearner, quotaBytes = 0 }: Shape): Promise<MaintainedServers> {
    const directory = await mkdtemp(join(tmpdir(), 'muster-turns-'));
    const net = `127.${randomInt(1, 255)}.${randomInt(1, 255)}`;
    const servers = Array.from(
      { length: voters + Number(hasLearner ?? false) },
      (_, i) => new TestServer(`m${i + 1}`, `${net}.${i + 1}`, directory),
    );
    const [programs, authorities] = [
      await packagedEtcd(),
      await createAuthorities('m1', Date.now()),
    ];
    for (const [i, { name, address, state, settings }] of servers.entries()) {
      await mkdir(state);
      const machine = { id: name, hostname: name, address };
      const server = {
        key: await ensureMachineKey(state),
        machine,
        origin: { by: 'root', at: Date.now() },
      };
      await saveCertificates(
        state,
        await issueFirstServerCerts(authorities, { ...server, now: Date.now() }),
      );
      const others = servers.slice(0, voters).filter((other) => other.name !== name);
      const peers = others.map((other) => serviceUrl(other.address, 'peers'));
      const setup = {
        name,
        address,
        peers,
        token: 't',
        ...(i < voters && { isNew: true as const }),
      };
      await new LocalEtcd(state).configure(setup);
      await appendFile(settings, `ETCD_QUOTA_BACKEND_BYTES=${quotaBytes}\n`);
    }
    const addresses = servers.slice(0, voters).map(({ address }) => address);
    const location = { prefix: '/muster', servers: addresses, etcd: null };
    const options = await readEtcdOptions(location, join(directory, 'm1'));
    for (const server of servers.slice(0, voters)) await server.start(programs);
    const admin = openEtcdAdmin({ ...options, prefix: '/muster' });
    const cluster = new MaintainedServers(servers, admin, programs, directory);
    await cluster.#complete(servers[voters]).catch(async (error: unknown) => {
      await cluster.down();
      throw error;
    });
    return cluster;
  }

  server(number: number): TestServer {
    const server = this.servers[number - 1];
    if (server === undefined) throw new Error(`there is no server ${number}`);
    return server;
  }

  status(server: TestServer): Promise<MemberStatus> {
    return this.admin.maintenance.status(server.endpoint);
  }

  /** Starts the loop of a server. That of the first one leads. */
  maintain(
    server: TestServer,
    changes: Partial<ConstructorParameters<typeof EtcdMaintainer>[0]> = {},
  ): EtcdMaintainer {
    const { name, state, endpoint } = server;
    const info: Log['info'] = (_, message) => void this.said.push(`${name}: ${message}`);
    const maintainer = new EtcdMaintainer({
      machine: name,
      state,
      endpoint,
      admin: this.admin,
      view: (): Promise<ClusterView> => this.registry.units.cluster(),
      clock: realClock(),
      log: { ...silentLog(), info },
      report: (due) => void this.#reports.push(this.report(server, due).catch(() => undefined)),
      survey: () => this.#survey(),
      isOwnMember: () => Promise.resolve(true),
      quotaBytes: () => new LocalEtcd(state).runningQuotaBytes(),
      installed: () => installedEtcdVersion(join(this.programs, 'etcd')),
      tryRestart: () => this.tryRestart(server),
      returnMs: 60_000,
      settleMs: 0,
      defragmentTimeoutMs: 60_000,
      pauseMs: { busy: 200, idle: 200 },
      ...changes,
    });
    maintainer.leads(name === 'm1');
    this.#loops.push(maintainer.run(this.#stopping.signal));
    return maintainer;
  }

  async tryRestart(server: TestServer): Promise<void> {
    if (!(await server.stop())) return;
    server.restarts += 1;
    await server.start(this.programs);
  }

  async report(server: TestServer, due: DueEtcdMaintenance | undefined): Promise<void> {
    const { name: machine, address } = server;
    server.due = due;
    const stored = (await this.admin.roster.read()).health.get(machine);
    if (stored !== undefined && JSON.stringify(stored.due) === JSON.stringify(due)) return;
    const unknown = { member: null, freeBytes: null, certificateExpiresAt: null };
    const health = { machine, hostname: machine, address, version: '1', ...unknown, due };
    await this.admin.roster.writeHealth(health, (await this.admin.store.grantLease(600)).lease);
  }

  /** Ends all loops, wherever they are. */
  async stopLoops(): Promise<void> {
    this.#stopping.abort();
    await Promise.all(this.#loops.splice(0));
    await Promise.all(this.#reports.splice(0));
    this.#stopping = new AbortController();
  }

  async down(): Promise<void> {
    await this.stopLoops();
    await this.registry.close();
    await Promise.all(this.servers.map((server) => server.stop()));
    await rm(this.#directory, { recursive: true });
  }

  /** musterd's own survey does not tell members on the loopback interface apart. */
  #survey(): Promise<ServerSurvey> {
    const { members, maintenance, roster } = this.admin;
    const askOne = async ({
      id,
      peerUrl,
      clientUrl,
      isLearner,
    }: RaftMember): Promise<PolledEtcdMember> => {
      const status = await maintenance.status(clientUrl ?? '').catch(() => null);
      const rest = {
        name: '',
        version: null,
        databaseBytes: null,
        hasStarted: true,
        hasQuotaAlarm: false,
      };
      const state = { answers: status !== null, hasLeader: status?.leader != null };
      return {
        id: BigInt(id).toString(16),
        host: hostOfEndpoint(peerUrl),
        isLearner,
        ...state,
        ...rest,
      };
    };
    const survey = { ask: async () => Promise.all((await members.list()).map(askOne)) };
    const sources = { knownVoters: () => [], own: () => null, direct: null };
    return surveyManagedServers({ admin: { survey, roster }, ...sources });
  }

  async #complete(learner: TestServer | undefined): Promise<void> {
    const { admin, servers, registry } = this;
    await until('etcd answers', () => registry.revision() !== null);
    if (learner !== undefined) {
      await until('etcd takes a learner', async () => {
        if ((await admin.members.list()).length < servers.length)
          await admin.members.addLearner(serviceUrl(learner.address, 'peers'));
        return true;
      });
      await learner.start(this.programs);
    }
    const standing = { isReady: true, isEndpoint: true, lostMember: null };
    await admin.roster.changeServers(() =>
      servers.map(({ name, address }) => ({ machine: name, hostname: name, address, ...standing })),
    );
    for (const server of servers) {
      await until(
        `${server.name} answers`,
        async () => (await this.status(server)).leader !== null,
      );
      await this.report(server, undefined);
    }
  }
}

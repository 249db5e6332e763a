import { execFileSync, spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { randomBytes, randomInt } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseEnv } from 'node:util';
import { createApiClient } from '@muster/client/client';
import type { ApiClient } from '@muster/client/client';
import type { TlsMaterial } from '@muster/control/common/peers';
import type { Authorities, Identity, MachineRole } from '@muster/core/model/access';
import type { Restore } from '@muster/core/recovery/restore';
import { openEtcdAdmin } from '@muster/registry/members/etcd-admin';
import type { EtcdAdmin } from '@muster/registry/members/etcd-admin';
import { createAuthorities, issueCertificates } from '@muster/trust/certificates';
import { etcdUserOf } from '@muster/trust/names';
import { certificateLifeMs } from '@muster/trust/validity';
import { TestDaemon } from '../../../daemon/src/testing/test-daemon.ts';
import { serviceUrl } from '../../../host/src/config/membership.ts';
import { writeMembership } from '../../../host/src/state-files/membership-file.ts';
import { encodeIdentity } from '../../../registry/src/records/access-codec.ts';
import { encodeClusterIdRecord } from '../../../registry/src/records/codec.ts';
import { createKeyBuilder } from '../../../registry/src/records/keys.ts';
import { encodeRestore } from '../../../registry/src/records/restore-codec.ts';
import { put } from '../../../registry/src/store/store.ts';
import { until } from '../../../registry/src/testing/fixture.ts';
import { packagedEtcd } from '../../../registry/src/testing/packaged-etcd.ts';
import { publicKeyOf } from '../../../trust/src/keys.ts';
import { readEtcdOptions } from '../members/etcd-options.ts';
import { LocalEtcd } from '../members/local-etcd.ts';
import { ensureMachineKey, saveCertificates } from '../members/own-certificates.ts';
import { trustRestoredEtcd } from '../notices/accept-restored-store.ts';
import { fetchEtcdReports } from '../notices/ask-machines.ts';
import type { VerifiedEtcdReport } from '../notices/ask-machines.ts';

const prefix = '/muster';
const keys = createKeyBuilder(prefix);
export const clusterId = 'loopback';

/** A member at an address of its own. Its `systemctl` only notes what it is asked. */
export interface Member {
  readonly id: string;
  readonly address: string;
  readonly state: string;
  readonly holder: Identity;
  readonly tls: TlsMaterial;
  readonly daemon: TestDaemon;
  readonly client: ApiClient;
  readonly systemctlCalls: () => string;
  /** Makes the next musterd think that the machine has booted. */
  readonly forgetBoot: () => void;
}

/**
 * Members as `musterctl init` and `join` set them up, with real musterd and the packaged etcd, at
 * addresses of the loopback interface. They run no units.
 */
export class LoopbackMembers {
  readonly #directory = mkdtempSync(join(tmpdir(), 'muster-members-'));
  readonly #network = `127.${randomInt(1, 255)}.${randomInt(256)}`;
  readonly #members: Member[] = [];
  readonly #etcds = new Map<Member, ChildProcess>();
  readonly #authorities: Authorities;
  readonly #programs: string;

  private constructor(authorities: Authorities, programs: string) {
    this.#authorities = authorities;
    this.#programs = programs;
  }

  static async open(): Promise<LoopbackMembers> {
    return new LoopbackMembers(await createAuthorities('test', Date.now()), await packagedEtcd());
  }

  get authorities(): Authorities {
    return this.#authorities;
  }

  /** Writes the files of a member. @param server - absent: the member uses its own etcd */
  async add(role: MachineRole, server?: Member): Promise<Member> {
    const id = randomBytes(16).toString('hex');
    const address = `${this.#network}.${this.#members.length + 1}`;
    const directory = join(this.#directory, address);
    const state = join(directory, 'state');
    mkdirSync(state, { recursive: true, mode: 0o700 });
    const key = await ensureMachineKey(state);
    const holder: Identity = {
      name: id,
      role,
      generation: 1,
      keyHash: 'none',
      hostname: `m${this.#members.length + 1}`,
      address: role === 'server' ? address : null,
      expiresAt: Date.now() + certificateLifeMs,
      origin: { by: 'test' },
      token: null,
      modRevision: 0,
    };
    const issued = await issueCertificates(this.#authorities, holder, {
      publicKey: publicKeyOf(key),
    });
    await saveCertificates(state, issued);
    const servers = [server?.address ?? address];
    await writeMembership(state, {
      role,
      machine: id,
      address,
      by: 'join',
      prefix,
      servers,
      etcd: null,
    });
    const calls = join(directory, 'systemctl.log');
    writeFileSync(calls, '');
    writeFileSync(join(directory, 'systemctl'), `#!/bin/sh\necho "$@" >>${calls}\n`, {
      mode: 0o755,
    });
    writeFileSync(join(directory, 'machine-id'), `${id}\n`);
    const bind = `mount --bind ${directory}/machine-id /etc/machine-id && exec "$@"`;
    const daemon = new TestDaemon({
      directory,
      env: { PATH: `${directory}:${process.env['PATH']}` },
      command: ['unshare', '--map-root-user', '--mount', 'sh', '-c', bind, 'sh'],
    });
    daemon.configure('agent: { enabled: false }');
    const member = {
      id,
      address,
      state,
      holder,
      daemon,
      tls: { ca: issued.ca, cert: issued.cert, key },
      client: createApiClient({ endpoint: `unix:${daemon.socket}` }),
      systemctlCalls: () => readFileSync(calls, 'utf8'),
      forgetBoot: () => rmSync(join(directory, 'run'), { recursive: true, force: true }),
    };
    this.#members.push(member);
    return member;
  }

  /** Starts the etcd of a new cluster that has these machines. */
  async found(server: Member, others: readonly Member[]): Promise<void> {
    await this.#becomeServer(server, [server, ...others], []);
  }

  /** Starts an etcd as a restore leaves it: with these machines, a raised revision and a hold. */
  async restore(
    server: Member,
    known: readonly Member[],
    changes: Partial<Restore> = {},
  ): Promise<Omit<Restore, 'modRevision'>> {
    const restore: Omit<Restore, 'modRevision'> = {
      id: randomBytes(8).toString('hex'),
      fileHash: null,
      firstRevision: Date.now() * 1000,
      savedAt: Date.now(),
      at: Date.now(),
      server: server.id,
      machines: known.map(({ id, address, holder }) => ({
        id,
        address,
        hostname: holder.hostname ?? '',
        role: holder.role === 'server' ? 'server' : 'worker',
      })),
      isForced: false,
      hold: 'held',
      ...changes,
    };
    await this.#raiseRevision(server, restore.firstRevision);
    await this.#becomeServer(server, [server, ...known], [[keys.restore, encodeRestore(restore)]]);
    await trustRestoredEtcd(server.state, { clusterId, restore });
    return restore;
  }

  async startEtcd(server: Member): Promise<void> {
    const env = parseEnv(readFileSync(join(server.state, 'etcd/etcd.env'), 'utf8'));
    Object.assign(env, { ETCD_HEARTBEAT_INTERVAL: '20', ETCD_ELECTION_TIMEOUT: '200' });
    const flags = ['--unsafe-no-fsync'];
    this.#etcds.set(server, spawn(join(this.#programs, 'etcd'), flags, { env, stdio: 'ignore' }));
    await this.atEtcd(server, ({ roster }) => until('etcd to answer', () => roster.read()));
  }

  async killEtcd(server: Member): Promise<void> {
    const child = this.#etcds.get(server);
    this.#etcds.delete(server);
    if (child?.kill('SIGKILL') === true) await once(child, 'exit');
  }

  async atEtcd<T>(server: Member, use: (admin: EtcdAdmin) => Promise<T>): Promise<T> {
    const location = { prefix, servers: [server.address], etcd: null };
    const admin = openEtcdAdmin({ prefix, ...(await readEtcdOptions(location, server.state)) });
    try {
      return await use(admin);
    } finally {
      await admin.store.close();
    }
  }

  /** Asks a machine with the certificate of another one. */
  async ask({ address }: Member, { tls }: Member): Promise<VerifiedEtcdReport | null> {
    return (
      (await fetchEtcdReports({ addresses: [address], tls, limitMs: 5000 })).get(address) ?? null
    );
  }

  async close(): Promise<void> {
    await Promise.all(this.#members.map(({ daemon }) => daemon.stop()));
    await Promise.all(this.#members.map((member) => this.killEtcd(member)));
    rmSync(this.#directory, { recursive: true, force: true });
  }

  #configure({ id, address, state }: Member): Promise<void> {
    return new LocalEtcd(state).configure({ name: id, address, peers: [], token: id, isNew: true });
  }

  async #raiseRevision(server: Member, revision: number): Promise<void> {
    const { id, address, state } = server;
    await this.#configure(server);
    await this.startEtcd(server);
    await this.atEtcd(server, ({ store }) => store.txn({ success: [put('/first', 'x')] }));
    const child = this.#etcds.get(server);
    // etcd writes its database file when it ends.
    if (child?.kill('SIGTERM') === true) await once(child, 'exit');
    const copy = join(state, 'copy.db');
    writeFileSync(copy, readFileSync(new LocalEtcd(state).database));
    rmSync(join(state, 'etcd/data'), { recursive: true });
    const peer = serviceUrl(address, 'peers');
    const member = [
      `--name=${id}`,
      `--initial-cluster=${id}=${peer}`,
      `--initial-advertise-peer-urls=${peer}`,
    ];
    const flags = ['--skip-hash-check', `--bump-revision=${revision}`, '--mark-compacted'];
    const args = [
      'snapshot',
      'restore',
      copy,
      `--data-dir=${state}/etcd/data`,
      ...member,
      ...flags,
    ];
    execFileSync(join(this.#programs, 'etcdutl'), args, { stdio: 'ignore' });
  }

  async #becomeServer(
    server: Member,
    members: readonly Member[],
    more: readonly (readonly [string, string])[],
  ): Promise<void> {
    await this.#configure(server);
    await this.startEtcd(server);
    await this.atEtcd(server, async ({ store, roster, users }) => {
      const records = [
        [keys.cluster, encodeClusterIdRecord(clusterId, 1)],
        [keys.authorities, JSON.stringify(this.#authorities)],
        ...members.map(
          ({ holder }) => [keys.holder(holder.name), encodeIdentity(holder, 'nonce')] as const,
        ),
        ...more,
      ] as const;
      await store.txn({ success: records.map(([key, value]) => put(key, value)) });
      const { id: machine, address, holder: own } = server;
      const flags = { isReady: true, isEndpoint: true, lostMember: null };
      await roster.changeServers(() => [
        { machine, hostname: own.hostname ?? '', address, ...flags },
      ]);
      for (const { holder } of members) {
        if (holder.role === 'server') await users.addServer(etcdUserOf(holder));
        else await users.addWorker(etcdUserOf(holder), holder.name);
      }
      await users.enforce();
    });
  }
}

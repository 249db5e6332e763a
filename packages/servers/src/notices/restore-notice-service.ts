import type { LocalEtcdStatusApi } from '@muster/control/common/context';
import type { IdentityView } from '@muster/core/interfaces/access';
import type {
  EtcdLogPosition,
  RestoreNoticeOutcome,
  SignedRestoreNotice,
  LocalEtcdReport,
  EtcdAvailability,
} from '@muster/core/recovery/notice';
import { InvalidInputError } from '@muster/core/runtime/errors';
import { warnOnce } from '@muster/core/runtime/log';
import { ReconcileLoop } from '@muster/core/runtime/reconcile-loop';
import { withTimeout } from '@muster/core/runtime/timeout';
import { tlsPaths, serviceUrl } from '@muster/host/config/membership';
import { readApiTls } from '@muster/host/config/tls-files';
import { systemctl } from '@muster/host/runtime/run-program';
import type { EtcdIdentityFile } from '@muster/host/state-files/store-identity-file';
import { hostOfEndpoint } from '@muster/registry/etcd/member-probe';
import type { LocalServerHealth } from '../health/local-server-health.ts';
import { etcdService } from '../members/local-etcd.ts';
import type { MemberContext } from '../members/member-context.ts';
import type { MachineAcceptance } from './machine-acceptance.ts';
import { RestoreNoticeHandler } from './follow-notices.ts';
import { lastKnownAddresses, MachineAddressFile } from './known-machines.ts';
import { verifyNoticeWithLocalCa } from './notice-files.ts';
import { RestoreNoticeSender } from './notice-sender.ts';
import { LastStoreContactFile, pollForRestoreNotice } from './poll-for-restore.ts';
import { RevocationFile } from './revocation-file.ts';
import { RestoreNoticeLoop } from './server-rounds.ts';
import { StoreLivenessTracker } from './store-watch.ts';

export interface RestoreNoticeOptions extends MemberContext {
  readonly runtime: string;
  readonly bootId: string;
  readonly knownStore: EtcdIdentityFile;
  readonly acceptance: MachineAcceptance;
  readonly health: LocalServerHealth;
  readonly restart: () => void;
}

/** Callbacks into the components of musterd that start after this one. */
interface MemberHooks {
  readonly useServers: (servers: readonly string[]) => Promise<void>;
  readonly isLeading: () => boolean;
  readonly forbidOfflineStart: (reason: string) => void;
}

const tickMs = 2000;
const roundMs = 10_000;
/** How long the result of a poll for a restore is cached, for example when etcd comes back. */
const pollCacheMs = 3000;
const statusTimeoutMs = 1000;

/**
 * Handles restore notices, the signed messages that tell machines of a restored cluster or of new
 * servers. Every machine receives and follows them, and a server also polls for them and sends
 * them. With an external etcd there are no notices, and this class only reports the store's state.
 */
export class RestoreNoticeService implements LocalEtcdStatusApi {
  readonly #options: RestoreNoticeOptions;
  readonly #isServer: boolean;
  readonly #watch: StoreLivenessTracker;
  readonly #follower: RestoreNoticeHandler;
  readonly #machines: MachineAddressFile;
  readonly #revocations: RevocationFile;
  readonly #sender: RestoreNoticeSender;
  readonly #lastContact: LastStoreContactFile;
  #hooks: MemberHooks | null = null;
  #holders: IdentityView | null = null;
  #loops: readonly ReconcileLoop[] = [];
  #rounds: ReconcileLoop | null = null;
  #asking: Promise<void> | null = null;
  #askedAt = Number.NEGATIVE_INFINITY;
  #nextRoundAt = 0;
  #isProbing = false;
  #hasStoppedEtcd = false;
  readonly #isRestart: Promise<void>;

  constructor(options: RestoreNoticeOptions) {
    const { state, membership, registry, clock } = options;
    this.#options = options;
    this.#isServer = membership.role === 'server' && membership.etcd === null;
    this.#watch = new StoreLivenessTracker(clock);
    this.#machines = new MachineAddressFile(state);
    this.#revocations = new RevocationFile(state);
    this.#sender = new RestoreNoticeSender(clock);
    this.#lastContact = new LastStoreContactFile(options.runtime, options.bootId);
    this.#follower = new RestoreNoticeHandler({
      ...options,
      known: () => registry.identity.known(),
      useServers: async (servers) => this.#hooks?.useServers(servers),
      onStepDown: () => this.#refuse(),
    });
    registry.identity.onAnswer(() => registry.isTrusted() && this.#watch.answered());
    this.#isRestart = this.#lastContact
      .isRecent(clock.now())
      .then((isRecent) => (isRecent ? this.#watch.asked() : undefined));
  }

  /** The message of a server that has stepped down for a restore, or else null. */
  get refusal(): string | null {
    return this.#follower.refusal;
  }

  /** Checks whether the cluster was restored without this server. No unit may start before that. */
  async begin(): Promise<void> {
    await (this.#isServer ? this.#askIfDue() : this.#follower.facts());
    this.#refuse();
  }

  /** Returns why this server must not trust its store, or null if no restore has replaced it. */
  async objection(): Promise<string | null> {
    if (!this.#isServer) return this.refusal;
    await this.#askIfDue();
    if (this.refusal === null) this.#watch.answered();
    this.#watch.asked();
    return this.refusal;
  }

  /** Returns the loops, which the caller has to run. */
  loops(hooks: MemberHooks): readonly ReconcileLoop[] {
    const { clock, log, registry } = this.#options;
    this.#hooks = hooks;
    this.#refuse();
    // Single failures are usual during an outage of etcd.
    const onFailure = warnOnce(log, 'cannot attend to notices', 5);
    const repeat = (pass: (signal: AbortSignal) => Promise<void>): ReconcileLoop =>
      new ReconcileLoop({ clock, pass, resyncMs: tickMs, maxBackoffMs: tickMs, onFailure });
    const ticks = repeat(() => this.#tick());
    // Tick on each change, so that the end of a hold is recorded before the agent acts for long.
    registry.agent.onChange(() => ticks.kick());
    const rounds = new RestoreNoticeLoop({
      ...this.#options,
      machines: this.#machines,
      sender: this.#sender,
      isLeading: hooks.isLeading,
      keep: (notice) => this.#follower.take(notice, () => 'works'),
    });
    this.#rounds = this.#isServer ? repeat((s) => this.#round(rounds, s)) : null;
    this.#loops = this.#rounds === null ? [ticks] : [ticks, this.#rounds];
    return this.#loops;
  }

  /** Makes a server begin its next round of sending notices now. */
  kick(): void {
    this.#nextRoundAt = 0;
    this.#rounds?.kick();
  }

  async report(): Promise<LocalEtcdReport> {
    const { admin, health } = this.#options;
    const data = await this.#memberData();
    const { cluster, restore, notice, revision } = await this.#follower.facts();
    const holders = this.#holders?.holders().values() ?? [];
    return {
      cluster,
      restore,
      notice: notice?.signed ?? null,
      revision,
      isStoreWorking: this.#storeState() === 'works',
      servers: admin.store.endpoints.map(hostOfEndpoint),
      machines: this.#isServer ? await this.#machines.load() : lastKnownAddresses(holders),
      revocations: await this.#revocations.load(),
      health: health.current(),
      data,
    };
  }

  async take(signed: SignedRestoreNotice): Promise<RestoreNoticeOutcome> {
    const { state, membership } = this.#options;
    const notice = await verifyNoticeWithLocalCa(state, signed);
    if (notice === null) {
      throw new InvalidInputError('the notice is not signed by the CA of this cluster');
    }
    if (membership.etcd !== null) return 'outdated';
    const outcome = await this.#follower.take(notice, () => this.#storeState());
    if (outcome === 'two-clusters' && this.#sender.hint(notice.servers)) this.kick();
    return outcome;
  }

  /** While etcd is down, a newer certificate passes: a restore may have undone the revocation. */
  isRevoked(certificate: Parameters<LocalEtcdStatusApi['isRevoked']>[0]): boolean {
    const { name, generation, expiresAt } = certificate;
    const isLater = expiresAt > (this.#holders?.holders().get(name)?.expiresAt ?? Infinity);
    const isStale = this.#storeState() !== 'works';
    return this.#holders?.isRevoked(name, generation) === true && !(isLater && isStale);
  }

  #storeState(): EtcdAvailability {
    const { registry } = this.#options;
    if (!registry.isTrusted() || this.refusal !== null) return 'lost';
    const state = this.#watch.state();
    const isChecked = registry.revision() !== null && !(this.#isServer && this.#watch.mustAsk());
    return state === 'works' && !isChecked ? 'unsure' : state;
  }

  async #tick(): Promise<void> {
    const { registry } = this.#options;
    this.#watch.tick();
    if (this.refusal !== null) return this.#stopEtcd();
    // Probe rarely: lease renewals show that etcd works, and a failed probe counts as an outage.
    const isQuiet = registry.agent.session() === null;
    const isSchedulingPaused = (await registry.identity.known())?.actedOn !== undefined;
    // A full disk must not block the notices. The next tick tries to save the revocations again.
    if (this.#holders !== null && this.#storeState() === 'works')
      await this.#revocations
        .save(this.#holders.holders().values(), isSchedulingPaused)
        .catch(() => undefined);
    const isDue =
      this.#watch.state() === 'works' && (isSchedulingPaused || this.#storeState() === 'unsure');
    if (this.#isProbing || !(isQuiet || isDue || this.#holders === null)) return;
    this.#isProbing = true;
    void this.#probe()
      .catch(() => undefined)
      .finally(() => (this.#isProbing = false));
  }

  async #probe(): Promise<void> {
    const { registry } = this.#options;
    await registry.identity.verify();
    if (this.#holders !== null) return;
    this.#holders = await registry.access.follow();
    this.#holders.onChange(() => {
      this.kick();
      this.#loops[0]?.kick();
    });
    this.kick();
  }

  async #round(rounds: RestoreNoticeLoop, signal: AbortSignal): Promise<void> {
    const { clock } = this.#options;
    const began = clock.monotonic();
    if (this.#storeState() !== 'works') {
      if (began - this.#askedAt >= roundMs) await this.#askIfDue();
      return;
    }
    if (began < this.#nextRoundAt) return;
    this.#nextRoundAt = began + roundMs - tickMs;
    await this.#lastContact.save(clock.now());
    const isUrgent = await rounds.run(signal).catch((error: unknown) => {
      this.#nextRoundAt = 0;
      throw error;
    });
    if (isUrgent) this.#nextRoundAt = 0;
  }

  async #askIfDue(): Promise<void> {
    await this.#isRestart;
    await this.#follower.facts();
    const isFresh = this.#options.clock.monotonic() - this.#askedAt < pollCacheMs;
    if (this.refusal !== null || !this.#watch.mustAsk() || isFresh) return;
    this.#asking ??= this.#ask().finally(() => (this.#asking = null));
    await this.#asking;
  }

  async #ask(): Promise<void> {
    const { state, membership, clock, log } = this.#options;
    const { restore } = await this.#follower.facts();
    const others = (await this.#machines.load()).filter(({ id }) => id !== membership.machine);
    const addresses = new Set([...membership.servers, ...others.map(({ address }) => address)]);
    addresses.delete(membership.address ?? '');
    const tls = await readApiTls(tlsPaths(state, 'api'));
    const notice = await pollForRestoreNotice([...addresses], restore, { tls });
    if (notice !== null) {
      await this.#follower
        .take(notice, () => 'lost')
        .catch((err: unknown) => log.error({ err }, 'cannot save the notice of the restore'));
    }
    this.#askedAt = clock.monotonic();
  }

  #refuse(): void {
    const { acceptance, registry, log } = this.#options;
    const reason = this.refusal;
    if (reason === null) return;
    this.#hooks?.forbidOfflineStart(reason);
    if (acceptance.refusal === reason) return;
    // A refused musterd also gives up its leadership.
    acceptance.refuse(reason);
    log.error({}, reason);
    // Force a check of the store's identity. `objection` now fails it, which halts the agent.
    registry.identity.verify().catch(() => undefined);
    for (const loop of this.#loops) loop.kick();
  }

  async #stopEtcd(): Promise<void> {
    this.#refuse();
    if (this.#hasStoppedEtcd || !this.#isServer) return;
    await systemctl('stop', '--no-block', etcdService);
    this.#hasStoppedEtcd = true;
  }

  async #memberData(): Promise<EtcdLogPosition | null> {
    const { admin, membership, clock } = this.#options;
    if (!this.#isServer || membership.address === null) return null;
    const request = admin.maintenance.status(serviceUrl(membership.address, 'etcd'));
    const status = await withTimeout(request, statusTimeoutMs, clock).catch(() => null);
    if (status === null) return null;
    return { revision: status.revision, raftTerm: status.raftTerm, raftIndex: status.raftIndex };
  }
}

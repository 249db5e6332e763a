import { isDeepStrictEqual } from 'node:util';
import type { IdentityView } from '@muster/core/interfaces/access';
import { snapshotOrNull } from '@muster/core/interfaces/cluster-view';
import { isEncrypting } from '@muster/core/model/encryption';
import type { TunnelReport } from '@muster/core/model/encryption';
import type { Machine } from '@muster/core/model/machine';
import type { Unsubscribe } from '@muster/core/runtime/clock';
import { messageOf } from '@muster/core/runtime/errors';
import { Listeners } from '@muster/core/runtime/listeners';
import type { ClockAndLog } from '@muster/core/runtime/log';
import { ReconcileLoop } from '@muster/core/runtime/reconcile-loop';
import type { ComponentContext, MachineRecordUpdater } from '@muster/host/config/running-config';
import { isStoreCurrent } from '@muster/registry/current-store';
import type { Registry } from '@muster/registry/registry';
import { connectThroughTunnel, PeerProber } from './peer-prober.ts';
import type { TunnelProbe } from './peer-prober.ts';
import { TunnelPolicySource } from './policy-source.ts';
import type { TunnelPolicy, TunnelSourceOptions } from './policy-source.ts';
import { openTunnelHost, TunnelError } from './tunnel-host.ts';
import type { TunnelHost } from './tunnel-host.ts';

interface TunnelOptions extends TunnelSourceOptions, ClockAndLog {
  readonly host: TunnelHost;
  readonly probe: TunnelProbe;
  readonly machine: () => Pick<Machine, 'id' | 'address' | 'podman'>;
  readonly hasAgent: boolean;
  /** Whether the agent acts on etcd's assignments, rather than on those that it has saved. */
  readonly hasReadAssignments: () => boolean;
}

/** The result of the latest pass. */
interface Outcome {
  readonly policy: TunnelPolicy;
  readonly isApplied: boolean;
  readonly problem?: string;
}

const resyncMs = { on: 10_000, off: 3_600_000 };
/** A change by others in the middle of `apply` goes unnoticed, so that is repeated now and then. */
const reapplyMs = 600_000;
/** A unit waits this long for the tunnel, before the reason becomes its problem. */
const patienceMs = 30_000;

/**
 * Keeps this machine's tunnel at the stage that the leader has set, and reports on it. The tunnel
 * stays when musterd stops. While encryption is on, no unit starts without it.
 */
export class TunnelController {
  readonly #options: TunnelOptions;
  readonly #source: TunnelPolicySource;
  readonly #prober: PeerProber;
  readonly #loop: ReconcileLoop;
  readonly #listeners = new Listeners();
  #updateMachine: MachineRecordUpdater = () => undefined;
  #outcome: Outcome | null = null;
  #applied: { inputs: string; description: string; at: number } | null = null;
  #publicKey: string | undefined;
  #reported: TunnelReport | undefined;

  constructor(options: TunnelOptions) {
    const { clock, log } = options;
    this.#options = options;
    this.#source = new TunnelPolicySource(options);
    this.#prober = new PeerProber(clock, options.probe, () => this.#report());
    this.#loop = new ReconcileLoop({
      clock,
      pass: () => this.#pass(),
      resyncMs: resyncMs.off,
      onFailure: (err) => log.warn({ err }, 'cannot read the settings of encryption'),
    });
    options.settings.onChange(() => this.#loop.kick());
  }

  /** Never rejects. */
  async run(updateMachine: MachineRecordUpdater, signal: AbortSignal): Promise<void> {
    this.#updateMachine = updateMachine;
    await this.#loop.run(signal);
    this.#prober.stop();
  }

  isReady(): boolean {
    return this.#whyUnitsWait() === null;
  }

  /** @throws {TunnelError} if units still must not start after a while */
  async untilReady(signal: AbortSignal): Promise<void> {
    const { clock } = this.#options;
    const deadline = clock.monotonic() + patienceMs;
    for (let why = this.#whyUnitsWait(); why !== null; why = this.#whyUnitsWait()) {
      if (signal.aborted || clock.monotonic() > deadline)
        throw new TunnelError(`it waits for the encrypted tunnel: ${why}`);
      await clock.sleep(100, signal);
    }
  }

  onReady(listener: () => void): Unsubscribe {
    return this.#listeners.add(listener);
  }

  #whyUnitsWait(): string | null {
    const wanted = this.#source.refresh();
    if (wanted === null || (!this.#source.hasReadStore() && this.#options.hasReadAssignments()))
      return 'its settings have not been read from etcd yet';
    const outcome = this.#outcome;
    if (outcome?.policy.stage !== wanted.stage) return 'its settings have not been applied yet';
    if (!isEncrypting(wanted)) return null;
    if (!outcome.isApplied) return outcome.problem ?? 'it cannot be set up';
    return this.#isPeerIn(outcome.policy) ? null : 'the leader has not admitted this machine yet';
  }

  #isPeerIn({ peers }: TunnelPolicy): boolean {
    const { id } = this.#options.machine();
    return peers.some(({ machine }) => machine === id);
  }

  async #pass(): Promise<void> {
    await this.#source.load();
    const policy = this.#source.refresh();
    if (policy === null) return;
    const { log } = this.#options;
    const before = this.#outcome;
    const outcome = await this.#enforce(policy);
    const { problem } = outcome;
    const { stage } = policy;
    if (problem !== undefined && problem !== before?.problem)
      log.warn({ stage, problem }, 'cannot update the encrypted tunnel');
    if (problem === undefined && stage !== (before?.policy.stage ?? 'off'))
      log.info({ stage }, 'the encrypted tunnel is in a new stage');
    this.#outcome = outcome;
    this.#loop.setResync(stage === 'off' && problem === undefined ? resyncMs.off : resyncMs.on);
    this.#report();
    if (this.isReady()) this.#listeners.call();
  }

  /** The policy is saved even if it cannot be applied, so that the next boot fails closed too. */
  async #enforce(policy: TunnelPolicy): Promise<Outcome> {
    // A machine without an agent has no record in which it could publish a key, and runs no units.
    const needsTunnel =
      policy.stage !== 'off' && (this.#options.hasAgent || this.#isPeerIn(policy));
    const failureOf = (work: Promise<void>) => work.then(() => null, messageOf);
    const failure = await failureOf(needsTunnel ? this.#apply(policy) : this.#remove());
    const unsaved = await failureOf(this.#source.save(policy));
    const problem = failure ?? unsaved;
    return { policy, isApplied: failure === null, ...(problem !== null && { problem }) };
  }

  async #remove(): Promise<void> {
    this.#prober.stop();
    this.#applied = null;
    this.#publicKey = undefined;
    await this.#options.host.remove();
  }

  async #apply(policy: TunnelPolicy): Promise<void> {
    const { host, clock, log } = this.#options;
    const { id, address, podman } = this.#options.machine();
    if (address === null) throw new TunnelError('it has no address');
    this.#publicKey = await host.ensureKey();
    const peers = policy.peers.filter((peer) => peer.machine !== id && peer.address !== address);
    const config = { stage: policy.stage, address, peers, hasContainers: podman !== undefined };
    const inputs = JSON.stringify([config, this.#publicKey, policy.chosenAt]);
    if (this.#applied?.inputs === inputs && clock.monotonic() - this.#applied.at < reapplyMs) {
      if ((await host.describe()) === this.#applied.description) return;
      log.info({}, 'the rules around the encrypted tunnel have changed, so it is set up again');
    }
    this.#applied = null;
    this.#applied = { inputs, description: await host.apply(config), at: clock.monotonic() };
    this.#prober.setPeers(address, peers, `${policy.chosenAt} ${this.#publicKey}`);
  }

  #report(): void {
    if (this.#outcome === null) return;
    const { policy, isApplied, problem } = this.#outcome;
    const report = {
      revision: policy.modRevision,
      publicKey: this.#publicKey,
      problem,
      encryptsSince: isEncrypting(policy) ? policy.chosenAt : undefined,
      isCutOff: (isEncrypting(policy) && (!isApplied || this.#prober.reachesNone())) || undefined,
      ...(problem === undefined ? this.#prober.results() : { unreachable: [] }),
    };
    const tunnel = policy.stage === 'off' && problem === undefined ? undefined : report;
    if (isDeepStrictEqual(tunnel, this.#reported)) return;
    this.#reported = tunnel;
    this.#updateMachine({ tunnel });
  }
}

/** The watch of the certificates opens on first use, so that it costs nothing without encryption. */
function membershipCheck({ access }: Registry): (machine: string) => boolean {
  let view: IdentityView | undefined;
  let opening: Promise<unknown> | null = null;
  return (machine) => {
    opening ??= access.follow().then(
      (opened) => (view = opened),
      () => (opening = null),
    );
    if (view === undefined) return true;
    const holder = view.holders().get(machine);
    return holder !== undefined && holder.revoked === undefined;
  };
}

/** Returns null for a machine that `init` or `join` has not set up. */
export function createTunnelController(
  context: ComponentContext & { readonly registry: Registry; readonly hasAgent: boolean },
): TunnelController | null {
  const { config, running, registry, hasAgent, clock, log } = context;
  if (config.membership === undefined || config.agent.manager !== 'system') return null;
  return new TunnelController({
    settings: registry.encryption,
    isStoreCurrent: () => isStoreCurrent(registry),
    mayBeMember: membershipCheck(registry),
    storeRevision: () => registry.revision(),
    hasReadAssignments: () => snapshotOrNull(registry.agent) !== null,
    stateDirectory: config.state,
    host: openTunnelHost(config),
    probe: connectThroughTunnel,
    machine: () => running.machine,
    hasAgent,
    clock,
    log: log.child({ component: 'encryption' }),
  });
}

import { createApiClient } from '@muster/client/client';
import { snapshotOrNull } from '@muster/core/interfaces/cluster-view';
import type { ClusterSnapshot, ClusterView } from '@muster/core/interfaces/cluster-view';
import type { EncryptionSettings, TunnelPeer } from '@muster/core/model/encryption';
import { forEachLimited } from '@muster/core/runtime/concurrency';
import { ReconcileLoop } from '@muster/core/runtime/reconcile-loop';
import { untilAborted } from '@muster/core/runtime/signals';
import { serviceUrl, tlsPaths } from '@muster/host/config/membership';
import type { ComponentContext } from '@muster/host/config/running-config';
import { readApiTls } from '@muster/host/config/tls-files';
import type { Registry } from '@muster/registry/registry';
import { machineDnsName } from '@muster/trust/names';
import { newPeerClaims, planEncryption, resumeAfterRestore } from './plan-encryption.ts';

type Context = ComponentContext & { readonly registry: Registry };

/** A stage waits this long for a present machine. That covers a restart of its musterd. */
const stagePatienceMs = 60_000;
/** A refusal has to last this long, because a probe fails until a slow peer has the key. */
const refusalDelayMs = 8_000;
const resyncMs = { on: 3_000, off: 3_600_000 };

/**
 * Moves the cluster through the stages of encryption, and keeps the list of peers, until the signal
 * aborts. All progress is in one record, so the next leader continues from it. Never rejects.
 */
export async function leadEncryption(
  context: Context,
  view: Pick<ClusterView, 'snapshot' | 'onChange'>,
  signal: AbortSignal,
): Promise<void> {
  const { config, registry, clock } = context;
  if (config.membership === undefined) return;
  const log = context.log.child({ component: 'encryption' });
  let current = { step: '', since: 0 };
  /** Since when every plan of the current step has been a refusal. Null if the last one was not. */
  let refusesSince: number | null = null;

  /** Holds a refusal back until it has lasted for `refusalDelayMs`. Any other plan passes at once. */
  const withoutEarlyRefusal = (next: ReturnType<typeof planEncryption>) => {
    if (next?.refusal === undefined) {
      refusesSince = null;
      return next;
    }

    refusesSince ??= clock.monotonic();
    const hasLasted = clock.monotonic() - refusesSince >= refusalDelayMs;
    return hasLasted ? next : null;
  };

  const plan = async (snapshot: ClusterSnapshot) => {
    const { encryption } = snapshot;
    const isOff = encryption === null || encryption.stage === 'off';
    loop.setResync(isOff ? resyncMs.off : resyncMs.on);

    const resumed = resumeAfterRestore(snapshot);
    if (resumed !== null || isOff) return resumed;

    const step = `${encryption.chosenAt} ${encryption.stage}`;
    if (step !== current.step) {
      current = { step, since: clock.monotonic() };
      refusesSince = null;
    }

    const isOverdue = clock.monotonic() - current.since > stagePatienceMs;
    const next = planEncryption({
      ...(await gatherFacts(context, snapshot, encryption)),
      isOverdue,
    });
    return withoutEarlyRefusal(next);
  };

  const loop: ReconcileLoop = new ReconcileLoop({
    clock,
    pass: async () => {
      const snapshot = snapshotOrNull(view);
      const expected = snapshot?.encryption?.modRevision ?? 0;
      const next = snapshot && (await plan(snapshot));
      if (next === null || signal.aborted) return;
      const { type } = await registry.units.policy.writeEncryption(next, expected);
      const { stage, peers, refusal } = next;
      if (type === 'written')
        log.info({ stage, peers: peers.length, refusal }, 'changed the settings of encryption');
    },
    resyncMs: resyncMs.off,
    restMs: () => 250,
    onFailure: (err) => log.warn({ err }, 'cannot change the settings of encryption now'),
  });

  const unsubscribe = view.onChange(() => loop.kick());
  // A call of a silent machine must not delay the end of the leadership.
  await Promise.race([loop.run(signal), untilAborted(signal)]);
  unsubscribe();
}

async function gatherFacts(
  { config, registry }: Context,
  snapshot: ClusterSnapshot,
  encryption: EncryptionSettings,
) {
  const machines = new Map(snapshot.machines);
  const holders = (await registry.access.follow()).holders();
  const verified: TunnelPeer[] = [];
  await forEachLimited(newPeerClaims({ encryption, machines }), 32, async (claim) => {
    if (await answersAtAddress(config.state, claim)) verified.push(claim);
  });
  const hasLeft = (id: string): boolean => {
    const holder = holders.get(id);
    if (holder?.revoked !== undefined && holder.hasOldKeys !== true) return true;
    return !machines.has(id) && snapshot.gone?.get(id) === 'forgotten';
  };
  return { encryption, machines, verified, hasLeft };
}

/** All machines route a peer's address to its key, so a worker's word is not enough. */
async function answersAtAddress(state: string, { machine, address }: TunnelPeer): Promise<boolean> {
  const tls = {
    ...(await readApiTls(tlsPaths(state, 'api'))),
    servername: machineDnsName(machine),
  };
  return createApiClient({ endpoint: serviceUrl(address, 'api'), tls, timeoutMs: 5000 })
    .version()
    .then(
      () => true,
      () => false,
    );
}

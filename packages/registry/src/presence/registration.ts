import type { RegistrationThrottle } from './registration-throttle.ts';
import { detectDuplicateMachine } from './duplicate-machine.ts';
import type { LeaseListeners } from './lease-listeners.ts';
import type { PresenceOptions, PresenceSession, RegisterOptions } from './presence-options.ts';
import type { OwnPresenceStore, PresenceContent } from './presence-record.ts';
import { newNonce } from '../store/nonce.ts';
import { renewalDeadlineMs } from '../store/renewal-times.ts';
import { put, remove, unchanged, getKey } from '../store/store.ts';

/** The parts of `Presence` that are needed to begin a session. */
export interface RegistrationContext extends PresenceOptions {
  readonly record: OwnPresenceStore;
  readonly throttle: RegistrationThrottle;
  readonly listeners: LeaseListeners;
  readonly facts: () => PresenceContent;
  readonly closing: AbortSignal;
}

/** Takes over the lease of an earlier musterd in this boot. Returns null if that is impossible. */
export async function resumeLease(
  parts: RegistrationContext,
  { leaseStore, ttlSeconds }: RegisterOptions,
): Promise<PresenceSession | null> {
  const { store, identity, clock, log } = parts;
  await identity.verify();
  const facts = parts.facts();
  const saved = await leaseStore.load();
  if (saved === null || saved.bootId !== facts.bootId) return null;
  const present = await parts.record.read();
  if (present?.stored.lease !== saved.leaseId || present.record?.token !== saved.token) return null;
  if (present.record.machine.awaySince !== null) return null;
  const sentAt = clock.monotonic();
  const ttlMs = ttlSeconds * 1000;
  const renewal = await store.renewLease(saved.leaseId, renewalDeadlineMs(ttlMs));
  if (renewal.ttlSeconds !== ttlSeconds) return null;
  const session = {
    lease: saved.leaseId,
    token: saved.token,
    ttlMs,
    sentAt: sentAt + renewal.sentAfterMs,
    registeredAt: present.stored.modRevision,
    raftTerm: saved.raftTerm ?? renewal.raftTerm ?? 0,
  };
  if (!(await parts.record.write(session, facts, present))) return null;
  log.info({ lease: session.lease }, 'took over the lease of the previous musterd process');
  return session;
}

/** Registers on a new lease. Returns null after a conflict, and the caller then has to retry. */
export async function registerOnNewLease(
  parts: RegistrationContext,
  { leaseStore, ttlSeconds }: RegisterOptions,
): Promise<PresenceSession | null> {
  const { store, identity, keys, machineId, clock, log } = parts;
  // `resumeLease` has just checked the store, which takes four requests.
  await identity.ensure();
  const { bootId } = parts.facts();
  let present = await parts.record.read();
  // The machine has counted as absent, so its units may run elsewhere by now. Old copies with
  // `OnPartition=stop` must be stopped before the new lease could keep them running.
  if (present?.record?.machine.bootId !== bootId) {
    await parts.listeners.notifyEnd(clock.monotonic(), ttlSeconds * 1000);
    present = await parts.throttle.wait(parts.record, present);
  }
  await detectDuplicateMachine({ ...parts, present, bootId, ttlSeconds });
  const sentAt = clock.monotonic();
  const granted = await store.grantLease(ttlSeconds);
  const token = newNonce();
  const { lease, raftTerm = 0 } = granted;
  const ttlMs = granted.ttlSeconds * 1000;
  await leaseStore.save({ leaseId: lease, bootId, token, raftTerm }).catch((err: unknown) => {
    // Register even if the disk is full: only then can the unit that filled it be stopped.
    log.warn({ err }, 'cannot save the lease; the next musterd will take a new one');
  });
  // A graceful stop leaves a longer lease, so listeners must learn the new TTL before it applies.
  await parts.listeners.notifyBefore({ sentAt, ttlMs });
  const key = keys.machine(machineId);
  const record = { ...parts.facts(), at: clock.now() };
  const { succeeded, gets, revision } = await store.txn({
    compare: [identity.fence(), unchanged(key, present?.stored.modRevision)],
    success: [
      put(key, parts.record.encode(record, token), lease),
      // The machine is back, so any record that marks it as lost is removed.
      remove(keys.loss(machineId)),
    ],
    failure: [getKey(key)],
  });
  // An attempt whose response was lost may have been applied.
  if (!succeeded && gets[0]?.keys[0]?.lease !== lease) {
    await store.revokeLease(lease);
    return null;
  }
  log.info({ lease, ttlSeconds: granted.ttlSeconds }, 'registered this machine');
  await parts.record.endFormerBoot(present, bootId);
  return { lease, token, ttlMs, sentAt, registeredAt: revision, raftTerm };
}

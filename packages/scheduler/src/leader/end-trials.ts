import type { Clock, ClusterView, CredentialRegistry, Leadership, Log } from '@muster/core';
import type { Planner } from '../planner/planner.ts';
import { decideTrials } from '../turns/credential-trials.ts';
import type { Verdict } from '../turns/credential-trials.ts';

interface Parts {
  readonly clock: Clock;
  readonly log: Log;
}

interface Access {
  readonly view: Pick<ClusterView, 'snapshot'>;
  readonly planner: Planner;
  readonly leadership: Pick<Leadership, 'credentials'>;
}

/** Keeps or rolls back new credential values. The next pass retries a write that fails. */
export async function endTrials(
  parts: Parts,
  { view, planner, leadership }: Access,
): Promise<void> {
  if (![...view.snapshot().credentials.values()].some(({ isOnTrial }) => isOnTrial)) return;
  for (const verdict of decideTrials(planner.read(), parts.clock.now())) {
    // A damaged value or a full etcd must not keep the leader from its other work.
    await writeVerdict(parts, leadership.credentials, verdict).catch((err: unknown) =>
      parts.log.warn({ err }, 'cannot end the trial of a credential now'),
    );
  }
}

async function writeVerdict(
  { clock, log }: Parts,
  credentials: CredentialRegistry,
  { credential, rollback }: Verdict,
): Promise<void> {
  const { name, origin, modRevision } = credential;
  const stored = await credentials.read(name);
  if (stored?.credential.modRevision !== modRevision) return;
  const former = rollback === undefined ? null : await credentials.readFormer(credential);
  const common = { name, previous: credential };
  if (rollback === undefined || former === null) {
    const { value } = stored;
    await credentials.set({ ...common, value, former: 'same', origin, restartsUnits: false });
    return;
  }
  const written = await credentials.set({
    ...common,
    value: former,
    former: stored.value,
    origin: { by: 'muster', at: clock.now() },
    restartsUnits: true,
    rollback,
  });
  if (written !== null)
    log.warn({ credential: name, reason: rollback }, 'rolled a credential back');
}

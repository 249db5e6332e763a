import { decideCredentialTrials } from '../turns/credential-trials.ts';
import type { CredentialVerdict } from '../turns/credential-trials.ts';
import type { TermContext } from './scheduler-options.ts';
import type { Model } from '../model/model.ts';

/** Keeps or rolls back new credential values. The next pass retries a write that fails. */
export async function endCredentialTrials(
  context: TermContext,
  readModel: () => Model,
): Promise<void> {
  const { view, clock, log } = context;
  if (![...view.snapshot().credentials.values()].some(({ isOnTrial }) => isOnTrial)) return;
  for (const verdict of decideCredentialTrials(readModel(), clock.now())) {
    // A damaged value or a full etcd must not keep the leader from its other work.
    await writeVerdict(context, verdict).catch((err: unknown) =>
      log.warn({ err }, 'cannot end the trial of a credential now'),
    );
  }
}

async function writeVerdict(
  { leadership: { credentials }, clock, log }: TermContext,
  { credential, rollback }: CredentialVerdict,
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

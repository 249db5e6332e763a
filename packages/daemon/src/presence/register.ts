import { DuplicateMachineError } from '@muster/core';
import type { ClockAndLog } from '@muster/core';
import type { MachineSelfReport, RegisterOptions, Registry } from '@muster/registry';
import type { ClusterAdmissionState } from '@muster/servers';

interface RegistrationOptions extends ClockAndLog {
  readonly presence: Pick<Registry['presence'], 'register'>;
  /** Returns the current record of this machine. */
  readonly machine: () => MachineSelfReport;
  readonly lease: Pick<RegisterOptions, 'ttlSeconds' | 'leaseStore'>;
  readonly admission: ClusterAdmissionState;
  /** Called when another machine with the same machine-id is alive. Never rejects. */
  readonly onDuplicate: () => Promise<void>;
  /** Called when a machine that was refused has now been registered. Never rejects. */
  readonly onAccepted: () => Promise<void>;
  /** Called when this process cannot register the machine any more. */
  readonly fail: (error: unknown) => void;
}

const retryMs = 10_000;

/**
 * Registers this machine. While another machine with the same machine-id is alive, this one is
 * marked as refused and keeps retrying. If the machine is refused after its registration, musterd
 * has to be restarted. Never rejects.
 */
export async function registerMachine(
  plan: RegistrationOptions,
  signal: AbortSignal,
): Promise<void> {
  const { presence, admission, clock, log, onDuplicate, fail } = plan;
  const onRefused = async (error: unknown): Promise<void> => {
    if (error instanceof DuplicateMachineError) await onDuplicate();
    if (!signal.aborted) fail(error);
  };
  while (!signal.aborted) {
    try {
      const refusedLater = { onRefused: (error: unknown) => void onRefused(error) };
      await presence.register(plan.machine(), { ...plan.lease, ...refusedLater });
      if (admission.refusal !== null) await plan.onAccepted();
      return admission.admit();
    } catch (error) {
      if (!(error instanceof DuplicateMachineError)) return onRefused(error);
      await onDuplicate();
      if (admission.refusal !== error.message) {
        log.error({ err: error }, 'this machine is refused; it will try again until it is taken');
      }
      admission.refuse(error.message);
      await clock.sleep(retryMs, signal);
    }
  }
}

import { DuplicateMachineError } from '@muster/core/runtime/errors';
import type { Log } from '@muster/core/runtime/log';
import type { DaemonContext } from './daemon-context.ts';
import type { OfflineStartComponent } from './create-offline-start.ts';

interface RegistrationOptions {
  readonly offline: OfflineStartComponent;
  readonly log: Log;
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
  { config, running, registry, leaseStore, acceptance, clock }: DaemonContext,
  { offline, log, fail }: RegistrationOptions,
  signal: AbortSignal,
): Promise<void> {
  const lease = { ttlSeconds: config.machine.ttlSeconds, leaseStore };
  const onRefused = async (error: unknown): Promise<void> => {
    if (error instanceof DuplicateMachineError) await offline.onDuplicate();
    if (!signal.aborted) fail(error);
  };
  while (!signal.aborted) {
    try {
      const refusedLater = { onRefused: (error: unknown) => void onRefused(error) };
      await registry.presence.register(running.machine, { ...lease, ...refusedLater });
      if (acceptance.refusal !== null) await offline.onAccepted();
      return acceptance.accept();
    } catch (error) {
      if (!(error instanceof DuplicateMachineError)) return onRefused(error);
      await offline.onDuplicate();
      if (acceptance.refusal !== error.message) {
        log.error({ err: error }, 'this machine is refused; it will try again until it is taken');
      }
      acceptance.refuse(error.message);
      await clock.sleep(retryMs, signal);
    }
  }
}

import { hostname, networkInterfaces } from 'node:os';
import type { ClockAndLog } from '@muster/core/runtime/log';
import type { Config } from '@muster/host/config/config-model';
import { readMachineAddress } from '@muster/host/machine/facts';
import type { MachineSelfReport } from '@muster/registry/presence/presence-record';

interface FactsWatchOptions extends ClockAndLog {
  /** The current configuration and machine record. `watchSystemChanges` replaces `machine`. */
  readonly running: {
    readonly config: { readonly machine: Pick<Config['machine'], 'address'> };
    machine: MachineSelfReport;
  };
  /** Returns the URL at which other machines would reach the API at `address`, or null if none. */
  readonly urlAt: (address: string | null) => string | null;
  /** Publishes the machine's record to the cluster and to its units. Never rejects. */
  readonly publish: (machine: MachineSelfReport) => Promise<void>;
  /** Returns the installed version of podman, if any. */
  readonly podman?: () => Promise<string | undefined>;
  /** Returns the installed version of HAProxy, if any. */
  readonly haproxy?: () => Promise<string | undefined>;
  readonly sources?: typeof system;
}

/** Reads the current properties of this machine. */
const system = {
  hostname,
  address: readMachineAddress,
  /** Tells whether a network interface has that address. */
  hasAddress: (address: string) =>
    Object.values(networkInterfaces()).some((each) => each?.some((at) => at.address === address)),
};

const checkEveryMs = 30_000;
/** Poll faster while no address is known, because other machines cannot connect until then. */
const searchEveryMs = 3_000;

/**
 * Publishes the address, host name and versions of podman and HAProxy when they change. The network
 * may start after musterd, and DHCP may assign another address later. Nothing is written while they
 * stay the same. A failed read changes nothing and is retried. Ends with the signal and never
 * rejects.
 */
export async function watchSystemChanges(
  options: FactsWatchOptions,
  signal: AbortSignal,
): Promise<void> {
  const { running, clock, log } = options;
  while (!signal.aborted) {
    await clock.sleep(running.machine.address === null ? searchEveryMs : checkEveryMs, signal);
    if (signal.aborted) return;
    await publishChanges(options).catch((err: unknown) =>
      log.debug({ err }, 'cannot read the address of this machine now'),
    );
  }
}

/** Returns the configured address, unless the machine has lost it. */
export function addressUnlessLost(
  configured: string | null,
  { lostAddress }: Pick<MachineSelfReport, 'lostAddress'>,
): string | null {
  return configured === lostAddress ? null : configured;
}

async function publishChanges(options: FactsWatchOptions): Promise<void> {
  const { running, log, urlAt, publish, sources = system } = options;
  const podman = await options.podman?.();
  const haproxy = await options.haproxy?.();
  const configured = addressUnlessLost(running.config.machine.address, running.machine);
  const found = await sources.address(configured);
  // There must be no `await` between here and the assignment below, because a reload may replace
  // `machine`.
  const { machine } = running;
  const { address: before } = machine;
  // A machine without a default route can still be reached in its own network.
  const isKept = found === null && before !== null && sources.hasAddress(before);
  const address = isKept ? before : found;
  const facts = { address, hostname: sources.hostname(), podman, haproxy };
  const hasSamePrograms = podman === machine.podman && haproxy === machine.haproxy;
  if (address === before && facts.hostname === machine.hostname && hasSamePrograms) return;
  running.machine = { ...machine, ...facts, apiUrl: urlAt(address) };
  log.info(facts, 'this machine has another address, name, podman or HAProxy');
  await publish(running.machine);
}

import { timeAt } from '@muster/client';
import { untilAborted } from '@muster/core';
import { lostAddressProblem, readApiTls, watchClock, watchDisks } from '@muster/host';
import type { MachineFacts, Registry } from '@muster/registry';
import { spareAddress, watchAddress } from '@muster/setup';
import type { HealthPart } from './create-health.ts';
import type { MemberPart } from './create-member.ts';
import type { DaemonApi } from './daemon-api.ts';
import type { DaemonParts } from './daemon-parts.ts';
import type { RunningConfig } from './reload/reload.ts';

interface Watched {
  readonly registry: Registry;
  readonly running: RunningConfig;
  readonly api: DaemonApi;
  readonly member: MemberPart | null;
  readonly health: HealthPart;
  readonly daemonStatus: { readonly changed: () => void };
  /** Absent on a machine without an agent, which has no presence. */
  readonly publish: ((machine: MachineFacts) => Promise<void>) | undefined;
}

/** Publishes what is wrong with this machine's disks, clock and address. Ends with the signal. */
export async function watchMachine(
  { clock, log, knownStore, leaseStore }: DaemonParts,
  { registry, running, api, member, health, daemonStatus, publish }: Watched,
  signal: AbortSignal,
): Promise<void> {
  const report = (facts: Partial<MachineFacts>): void => {
    running.machine = { ...running.machine, ...facts };
    void publish?.(running.machine);
  };
  const disks = watchDisks(
    {
      directories: [running.config.state, running.config.runtime],
      clock,
      log,
      onProblem: (diskProblem) => report({ diskProblem }),
      catchUp: async () => {
        await Promise.all([
          knownStore.catchUp(),
          leaseStore.catchUp(),
          api.lacksSockets && api.listen(running.config.api, running.machine.address),
        ]);
      },
    },
    signal,
  );
  const time = watchClock(
    {
      machine: running.machine.id,
      clock,
      log,
      leader: () => registry.leader(),
      timeAt: async (url) => {
        const { tls } = running.config.api;
        return timeAt(url, { signal, ...(tls !== null && { tls: await readApiTls(tls) }) });
      },
      onStep: () => member?.checkCertificates(),
      onSkew: (clockSkew) => report({ clockSkew }),
    },
    signal,
  );
  const watches = [disks, time];
  const { membership } = running.config;
  if (membership !== undefined && membership.address !== null) {
    const { address } = membership;
    const onChange = async (isLost: boolean): Promise<void> => {
      const spare = await spareAddress(membership);
      const configured = running.config.machine.address;
      report({
        lostAddress: isLost ? address : undefined,
        address: isLost && configured === address ? spare : configured,
      });
      health.own.report({ lacksAddress: isLost || undefined });
      api.outageReason = isLost ? lostAddressProblem(address) : null;
      daemonStatus.changed();
    };
    watches.push(watchAddress({ address, clock, log, onChange }, signal));
  }
  // A stop does not wait for a disk or an etcd that hangs.
  await Promise.race([...watches, untilAborted(signal)]);
}

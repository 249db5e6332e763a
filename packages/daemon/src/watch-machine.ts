import { isDeepStrictEqual } from 'node:util';
import type { Agent } from '@muster/agent/agent';
import type { MachineNoteKeeper } from '@muster/agent/outages/note-keeper';
import { fetchServerTime } from '@muster/client/server-time';
import { untilAborted } from '@muster/core/runtime/signals';
import { lostAddressMessage } from '@muster/host/config/own-address';
import type { MachineRecordUpdater } from '@muster/host/config/running-config';
import { readApiTls } from '@muster/host/config/tls-files';
import { podmanVersionReaders } from '@muster/host/machine/facts';
import { readHaproxyVersion } from '@muster/host/machine/haproxy';
import { BackupSupervisor } from '@muster/data/machine/backup-supervisor';
import { DataCopyReporter } from '@muster/data/machine/copy-reporter';
import { listDiskImages } from '@muster/data/machine/disk-images';
import { UnitStartMarkers } from '@muster/data/machine/start-markers';
import { watchUfw } from '@muster/network/firewall/ufw-watch';
import type { MachineSelfReport } from '@muster/registry/presence/presence-record';
import { fallbackAddress, watchForAddressLoss } from '@muster/membership/address/watch-address';
import { bootTimeWriter } from './presence/clock-trust.ts';
import { watchClockSkew } from './presence/clock-watch.ts';
import { watchDataDisks } from './presence/data-disk-watch.ts';
import { hasLessFreeSpace, watchDiskWritable } from './presence/disk-watch.ts';
import { watchHostDropIns } from './presence/drop-in-watch.ts';
import { watchSystemChanges } from './presence/facts-watch.ts';
import type { ApiComponents } from './create-api.ts';
import type { DaemonApi } from './daemon-api.ts';
import type { DaemonContext } from './daemon-context.ts';

interface WatchOptions extends Pick<ApiComponents, 'member' | 'health' | 'disk'> {
  readonly api: DaemonApi;
  readonly agent: Pick<Agent, 'unitData' | 'unitNames'> | undefined;
  readonly notes: Pick<MachineNoteKeeper, 'pins'> | null;
  readonly updateMachine: MachineRecordUpdater;
}

/** Publishes problems with this machine's disks, backups, clock, address and ufw, until the signal aborts. */
export async function watchMachineProblems(
  context: DaemonContext,
  options: WatchOptions,
  signal: AbortSignal,
): Promise<void> {
  const { running, knownStore, leaseStore, status, clock, log } = context;
  const { api, agent, health, updateMachine } = options;
  const disks = {
    directories: [running.config.state, running.config.runtime],
    onProblem: (diskProblem: string | undefined) => updateMachine({ diskProblem }),
    onChecked: () => publishDiskUse(running, options),
    catchUp: async () => {
      await Promise.all([
        knownStore.catchUp(),
        leaseStore.catchUp(),
        api.lacksSockets && api.listen(running.config.api, running.machine.address),
      ]);
    },
  };
  const data = {
    unitData: () => agent?.unitData() ?? new Map(),
    onChange: (lowDataDisks: MachineSelfReport['lowDataDisks']) => updateMachine({ lowDataDisks }),
  };
  const watches = [
    watchDataDisks({ ...data, clock, log }, signal),
    watchDiskWritable({ ...disks, clock, log }, signal),
    watchClock(context, options, signal),
  ];
  if (running.config.agent.manager === 'system') {
    watches.push(watchUfw({ clock, log, onChange: updateMachine }, signal));
    watches.push(...watchUnits(context, options, signal));
  }
  const { membership } = running.config;
  if (membership !== undefined && membership.address !== null) {
    const { address } = membership;
    const onChange = async (isLost: boolean): Promise<void> => {
      const spare = await fallbackAddress(membership);
      const configured = running.config.machine.address;
      updateMachine({
        lostAddress: isLost ? address : undefined,
        address: isLost && configured === address ? spare : configured,
      });
      health.own.report({ lacksAddress: isLost || undefined });
      api.outageReason = isLost ? lostAddressMessage(address) : null;
      status.changed();
    };
    watches.push(watchForAddressLoss({ address, clock, log, onChange }, signal));
  }
  // A hanging disk or etcd must not delay musterd's stop.
  await Promise.race([...watches, untilAborted(signal)]);
}

function watchClock(
  { running, registry, clock, log }: DaemonContext,
  { member, updateMachine }: WatchOptions,
  signal: AbortSignal,
): Promise<void> {
  const time = {
    machine: running.machine.id,
    leader: () => registry.leader(),
    fetchServerTime: async (url: string) => {
      const { tls } = running.config.api;
      return fetchServerTime(url, { signal, ...(tls !== null && { tls: await readApiTls(tls) }) });
    },
    onStep: () => member?.checkCertificates(),
    onSkew: (clockSkew: MachineSelfReport['clockSkew']) => {
      clock.skew = clockSkew;
      updateMachine({ clockSkew });
    },
    onChecked: bootTimeWriter(running.config.runtime, { clock, log }),
  };
  return watchClockSkew({ ...time, clock, log }, signal);
}

/** Supervises the backups of this machine's units, and reports their data copies and drop-ins. */
function watchUnits(
  { running, registry, clock, log }: DaemonContext,
  { agent, notes, updateMachine }: WatchOptions,
  signal: AbortSignal,
): Promise<void>[] {
  const backups = new BackupSupervisor({
    machine: running.machine.id,
    openView: () => registry.units.cluster(),
    onChange: updateMachine,
    clock,
    log,
  });
  const copies = new DataCopyReporter({
    machine: () => running.machine,
    units: registry.units,
    notedPins: () => notes?.pins ?? [],
    unitData: () => agent?.unitData() ?? new Map(),
    clock,
    log,
  });
  const dropIns = {
    clock,
    units: () => agent?.unitNames() ?? [],
    onChange: (overridingDropIns: MachineSelfReport['overridingDropIns']) =>
      updateMachine({ overridingDropIns }),
  };
  return [backups.run(signal), copies.run(signal), watchHostDropIns(dropIns, signal)];
}

async function publishDiskUse(
  running: DaemonContext['running'],
  { disk, updateMachine: update }: WatchOptions,
) {
  const reserve = running.machine.capacity.reserved?.diskBytes ?? 0;
  const isBelow = (await hasLessFreeSpace(running.config.state, reserve)) || undefined;
  if (isBelow !== running.machine.isBelowDiskReserve) update({ isBelowDiskReserve: isBelow });

  const limits = { maxAgeMs: 3600_000, waitMs: 1000 };
  const largestDiskPart = isBelow && (await disk.describeLargestPart(limits));
  if (largestDiskPart !== running.machine.largestDiskPart) update({ largestDiskPart });

  if (running.config.agent.manager !== 'system') return;
  const diskImages = listDiskImages();
  if (!isDeepStrictEqual(diskImages, running.machine.diskImages)) update({ diskImages });
  const uncheckedStarts = new UnitStartMarkers().listUnchecked();
  if (!isDeepStrictEqual(uncheckedStarts, running.machine.uncheckedStarts))
    update({ uncheckedStarts });
}

/** Publishes changes of this machine's address, host name and programs, until the signal aborts. */
export function publishMachineChanges(
  { config, running, clock, log }: DaemonContext,
  { api, publish }: { api: DaemonApi; publish: (machine: MachineSelfReport) => Promise<void> },
  signal: AbortSignal,
): Promise<void> {
  const urlAt = (address: string | null): string | null => api.urlAt(address);
  const podman = podmanVersionReaders[config.agent.manager];
  const haproxy = readHaproxyVersion;
  return watchSystemChanges({ running, clock, log, urlAt, podman, haproxy, publish }, signal);
}

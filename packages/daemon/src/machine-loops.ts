import { setMaxListeners } from 'node:events';
import type { Agent } from '@muster/agent/agent';
import { linkSignals, untilAborted } from '@muster/core/runtime/signals';
import { measureDiskImage } from '@muster/data/machine/disk-images';
import type { MachineRecordUpdater } from '@muster/host/config/running-config';
import type { TunnelController } from '@muster/network/encryption/tunnel-controller';
import type { IsolationController } from '@muster/network/isolation/isolation-controller';
import { createHostsFileController } from '@muster/provision/names/hosts-controller';
import { wasCutOffByUpdate } from '@muster/updates/create-updates';
import { checkCertificatesDaily } from './certificate-warnings.ts';
import { createAgent } from './create-agent.ts';
import type { ApiComponents } from './create-api.ts';
import { createNoteKeeper } from './create-note-keeper.ts';
import { createOfflineStart } from './create-offline-start.ts';
import { createScheduler } from './create-scheduler.ts';
import { createStatusLine } from './create-status-line.ts';
import type { DaemonApi } from './daemon-api.ts';
import type { DaemonContext } from './daemon-context.ts';
import { reportRelease } from './report-release.ts';
import { handleConfigReloads } from './serve-reloads.ts';
import { publishMachineChanges, watchMachineProblems } from './watch-machine.ts';

export interface Services extends ApiComponents {
  readonly api: DaemonApi;
  readonly isolation: IsolationController | null;
  readonly tunnel: TunnelController | null;
}

/**
 * Runs every loop of a machine, until the signal aborts or one of them fails. One of them is the
 * campaign for leadership, whose winner also runs those of `createLeaderLoops`.
 */
export async function runMachineLoops(
  context: DaemonContext,
  services: Services,
  signal: AbortSignal,
): Promise<void> {
  const { config, running, registry, metrics, acceptance, sdNotify, log } = context;
  const { files, member, api } = services;
  const fatal = new AbortController();
  const fail = (error: unknown): void => fatal.abort(error);
  const stop = linkSignals([signal, fatal.signal]).signal;
  // Every loop listens to this signal, and Node would warn about more than ten listeners.
  setMaxListeners(50, stop);

  const offline = await createOfflineStart(context);
  const { offlineStart } = offline;
  const agent = context.hasAgent ? createAgent(context, { ...services, offline, fail }) : null;
  const scheduler = config.scheduler.enabled ? createScheduler(context, services, stop) : null;
  metrics.setSources({ registry, agent: agent?.agent ?? null, offlineStart });
  measureUnitsOf(agent?.agent, services);

  const statusLine = createStatusLine(context, { api, offlineStart });
  // A machine without an agent has no record in etcd, so nothing is published there.
  const updateMachine: MachineRecordUpdater = (changes) => {
    running.machine = { ...running.machine, ...changes };
    void agent?.publish(running.machine);
  };
  const notes = agent && (await createNoteKeeper(context, updateMachine));
  const names = createHostsFileController(context, updateMachine);

  const loops = Promise.all([
    names.run(stop),
    services.sampler.run(stop),
    services.caches.run(stop),
    services.isolation?.run(updateMachine, stop),
    services.firewall?.run(updateMachine, stop),
    services.tunnel?.run(updateMachine, stop),
    files.run(updateMachine, stop),
    watchMachineProblems(context, { ...services, agent: agent?.agent, notes, updateMachine }, stop),
    agent?.run(stop),
    notes?.run(stop),
    // A request to an unresponsive etcd must not delay musterd's stop.
    Promise.race([reportRelease(context, stop), untilAborted(stop)]),
    member?.run(offlineStart, stop),
    watchMajority(context, services, stop),
    acceptance.whileAccepted((until) => scheduler?.run(until) ?? untilAborted(until), stop),
  ]);
  // A failure has to stop the other loops at once, even before `loops` is awaited below.
  loops.catch(fail);

  try {
    await sdNotify.ready(statusLine.text());
    log.info({ machine: running.machine.id, version: running.machine.version }, 'musterd runs');
    const reloadable = { api, agent, offlineStart, scheduler, names, statusLine };
    const { publish } = handleConfigReloads(context, reloadable, stop);
    await Promise.all([
      loops,
      checkCertificatesDaily(context, stop),
      publishMachineChanges(context, { api, publish }, stop),
    ]);

    // Otherwise a late reload could send READY=1 to systemd after STOPPING=1.
    await context.reloads.end();
    await sdNotify.stopping();
  } finally {
    statusLine.close();
  }
  if (fatal.signal.aborted) throw fatal.signal.reason;
}

/** The meters are created before the agent, which knows the units and their data. */
function measureUnitsOf(agent: Agent | undefined, { meter, disk }: Services): void {
  meter.units = () => agent?.unitNames() ?? [];
  disk.unitData = () => agent?.unitData() ?? new Map();
  meter.disks = () =>
    new Map([...(agent?.unitData() ?? [])].map(([unit, data]) => [unit, measureDiskImage(data)]));
}

/** Alerts about a lost majority if this machine is a server of muster's etcd. */
async function watchMajority(
  { config: { membership, state }, acceptance, registry, env }: DaemonContext,
  { alerts }: Services,
  signal: AbortSignal,
): Promise<void> {
  if (membership?.role !== 'server' || membership.etcd !== null) return;
  let revision = 0;
  registry.identity.onAnswer((latest) => (revision = latest));
  const server = {
    machine: membership.machine,
    state,
    etcdRevision: () => revision,
    wasCutOffByUpdate: () => wasCutOffByUpdate(env),
  };
  const watching = acceptance.whileAccepted((until) => alerts.watchMajority(server, until), signal);
  // A request to an unresponsive etcd must not delay musterd's stop.
  await Promise.race([watching, untilAborted(signal)]);
}

import { setTimeout as pause } from 'node:timers/promises';
import type { Cluster } from '@muster/lab/cluster';
import { waitFor } from '@muster/lab/lab';
import type { Lab } from '@muster/lab/lab';
import { monotonicMs } from '../evidence.ts';
import { isLoss } from './fault.ts';
import type { Fault, HostingFault, Loss, Operation, Span } from './fault.ts';
import type { Links } from './links.ts';
import type { StoreAccess } from '../store-access.ts';
import type { StoreRecorder } from '../store-recorder.ts';

/** What is needed to inject faults. */
export interface Tools {
  readonly cluster: Cluster;
  readonly links: Links;
  readonly store: StoreAccess;
  readonly recorder: StoreRecorder;
}

/**
 * Injects a fault, waits for its duration and reverts it.
 * @returns for a `Loss`, when the machine was certainly lost; otherwise null
 */
export async function injectFault(
  tools: Tools,
  fault: Exclude<Fault, Operation>,
): Promise<Span | null> {
  if (isLoss(fault)) return loseMachine(tools.cluster, fault);
  await disturb(tools, fault);
  return null;
}

/** For each kind of loss, the verbs of the lab that cause it and that revert it. */
const lossVerbs = {
  'power-cut': ['kill', 'boot'],
  cut: ['cut', 'mend'],
  hang: ['hang', 'resume'],
} as const;

async function loseMachine({ lab }: Cluster, { kind, machine, forMs }: Loss): Promise<Span> {
  const [lose, revert] = lossVerbs[kind];
  await lab[lose](machine);
  const from = monotonicMs();
  await pause(forMs);
  const until = monotonicMs();
  await lab[revert](machine);
  return { from, until };
}

async function disturb(tools: Tools, fault: Exclude<Fault, Loss | Operation>): Promise<void> {
  const { cluster } = tools;
  const { lab } = cluster;
  switch (fault.kind) {
    case 'poweroff':
      await powerOff(cluster, fault.machine);
      await pause(fault.forMs);
      return lab.boot(fault.machine);
    case 'reboot':
      return reboot(cluster, fault.machine, { verb: 'reboot', shows: bootId });
    case 'soft-reboot':
      return reboot(cluster, fault.machine, { verb: 'soft-reboot', shows: softReboots });
    case 'cut-in':
    case 'cut-out':
      return cutCables(tools, {
        machines: [fault.machine],
        way: wayOf(fault.kind),
        forMs: fault.forMs,
      });
    case 'crowd-cut':
      return cutCables(tools, { machines: fault.machines, way: undefined, forMs: fault.forMs });
    case 'partition':
      await lab.partition(...fault.machines);
      await pause(fault.forMs);
      return lab.heal(...fault.machines);
    case 'far':
    case 'small-mtu':
    case 'ports-closed':
    case 'little-cpu':
    case 'clock-ahead':
    case 'clock-behind':
      await setHostingFault[fault.kind](lab, fault.machine, true);
      await pause(fault.forMs);
      return setHostingFault[fault.kind](lab, fault.machine, false);
    case 'lease-lost':
      return loseLease(tools, fault.machine);
    case 'musterd-kill':
      return signalMusterd(cluster, fault.machine, 'KILL');
    case 'musterd-hang':
      return hangMusterd(cluster, fault, async () => undefined);
    case 'musterd-hang-compaction':
      return hangMusterd(cluster, fault, () => compactAll(tools));
    case 'musterd-stop':
      await lab.sh(fault.machine, 'systemctl stop musterd');
      await pause(fault.forMs);
      await lab.sh(fault.machine, 'systemctl start musterd');
      return;
    case 'link-slow':
      return disturbLink(tools, fault, { delayMs: 150, jitterMs: 100 });
    case 'link-halting':
      return disturbLink(tools, fault, { jitterMs: 900 });
    case 'link-stall':
      return disturbLink(tools, fault, { hold: 'both' });
    case 'link-half-open':
      return disturbLink(tools, fault, { hold: 'down' });
    case 'link-late':
      return disturbLink(tools, fault, { hold: 'up' });
    case 'etcd-kill':
      return killMembers(tools, [fault.member], fault.forMs);
    case 'etcd-leader-kill':
      return killMembers(tools, [(await tools.store.leader()) ?? 1], fault.forMs);
    case 'etcd-no-quorum':
      return killMembers(tools, [1, 2], fault.forMs);
    case 'etcd-away':
      return killMembers(tools, tools.store.members, fault.forMs);
    case 'etcd-hang':
      await lab.etcd('hang', fault.member);
      await pause(fault.forMs);
      return lab.etcd('resume', fault.member);
    case 'etcd-slow':
      return slowDown(tools, fault);
    case 'etcd-cut':
    case 'etcd-cut-in':
    case 'etcd-cut-out':
      await lab.etcd('cut', fault.member, wayOf(fault.kind));
      await pause(fault.forMs);
      return lab.etcd('mend', fault.member);
  }
}

const setHostingFault: Record<
  HostingFault,
  (lab: Lab, machine: number, isOn: boolean) => Promise<void>
> = {
  far: (lab, machine, isOn) => lab.link(machine, isOn ? { delay: 50, jitter: 10, loss: 1 } : {}),
  'small-mtu': (lab, machine, isOn) => lab.link(machine, isOn ? { mtu: 1400 } : {}),
  'ports-closed': (lab, machine, isOn) =>
    isOn ? lab.closePorts(machine, '20000-29999,49153') : lab.openPorts(machine),
  'little-cpu': (lab, machine, isOn) => lab.limitCpu(machine, isOn ? 10 : 'max'),
  'clock-ahead': (lab, machine, isOn) => lab.shiftClock(machine, isOn ? 7200 : 0),
  'clock-behind': (lab, machine, isOn) => lab.shiftClock(machine, isOn ? -7200 : 0),
};

async function cutCables(
  { cluster: { lab } }: Tools,
  {
    machines,
    way,
    forMs,
  }: {
    machines: readonly number[];
    way: 'in' | 'out' | undefined;
    forMs: number;
  },
): Promise<void> {
  await Promise.all(machines.map((machine) => lab.cut(machine, way)));
  await pause(forMs);
  await Promise.all(machines.map((machine) => lab.mend(machine)));
}

function wayOf(kind: string): 'in' | 'out' | undefined {
  if (kind.endsWith('-in')) return 'in';
  return kind.endsWith('-out') ? 'out' : undefined;
}

async function powerOff({ lab }: Cluster, machine: number): Promise<void> {
  await lab.sh(machine, 'systemctl poweroff');
  await lab.untilOff(machine);
}

const bootId = 'cat /proc/sys/kernel/random/boot_id';
const softReboots = 'systemctl show -P SoftRebootsCount';

/** @param shows - a command whose output changes with the reboot */
async function reboot(
  { lab }: Cluster,
  machine: number,
  { verb, shows }: { verb: 'reboot' | 'soft-reboot'; shows: string },
): Promise<void> {
  const before = await lab.sh(machine, `${shows}; systemctl ${verb}`);
  await waitFor(
    `machine ${machine} to be back from its ${verb}`,
    async () => {
      const { stdout, stderr } = await lab.try(machine, `systemctl is-active -q dbus && ${shows}`);
      const now = stdout.trim();
      return now !== '' && now !== before
        ? { done: true, value: null }
        : { done: false, saw: `${now}${stderr}` };
    },
    60_000,
  );
}

/** Sends a signal to musterd, unless it is down. Then systemd is about to start it again. */
async function signalMusterd({ lab }: Cluster, machine: number, signal: string): Promise<void> {
  await lab.sh(machine, `systemctl kill -s ${signal} --kill-who=main musterd || true`);
}

/** Ends the machine's lease. Without a lease, or while etcd is unavailable, nothing happens. */
async function loseLease({ cluster, store }: Tools, machine: number): Promise<void> {
  const { id } = await cluster.lab.machine(machine);
  try {
    await store.endLease(`machine/${id}`);
  } catch {
    // No member of etcd answers.
  }
}

async function hangMusterd(
  cluster: Cluster,
  { machine, forMs }: { machine: number; forMs: number },
  meanwhile: () => Promise<void>,
): Promise<void> {
  await signalMusterd(cluster, machine, 'STOP');
  await pause(forMs);
  await meanwhile();
  await signalMusterd(cluster, machine, 'CONT');
}

/** Compacts all history of etcd that this run has recorded, even if no musterd has seen it. */
async function compactAll({ store, recorder }: Tools): Promise<void> {
  try {
    await store.compact(recorder.next - 1);
  } catch {
    // etcd is unavailable, or has already compacted this revision.
  }
}

async function disturbLink(
  { links }: Tools,
  { machine, forMs }: { machine: number; forMs: number },
  state: Parameters<Links['set']>[1],
): Promise<void> {
  await links.set(machine, state);
  await pause(forMs);
  await links.set(machine, {});
}

async function killMembers(
  { cluster: { lab } }: Tools,
  members: readonly number[],
  forMs: number,
): Promise<void> {
  await Promise.all(members.map((member) => lab.etcd('kill', member)));
  await pause(forMs);
  for (const member of members) await lab.etcd('start', member);
}

/** Stops the member for four fifths of the time, as a slow disk does. */
async function slowDown(
  { cluster: { lab } }: Tools,
  { member, forMs }: { member: number; forMs: number },
): Promise<void> {
  const end = performance.now() + forMs;
  while (performance.now() < end) {
    await lab.etcd('hang', member);
    await pause(200);
    await lab.etcd('resume', member);
    await pause(50);
  }
}

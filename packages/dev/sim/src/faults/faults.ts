import { startByHand, stopByHand } from './by-hand.ts';
import type { Checker } from '../checks/checker.ts';
import { holdWrite } from './held-write.ts';
import { shutDown } from './shutdown.ts';
import { leaseExtensionMs } from '../cluster/etcd.ts';
import type { SimMachine } from '../cluster/machine.ts';
import type { Direction } from '../cluster/network.ts';
import type { Fault, FaultKind } from '../plan.ts';
import { Random } from '../random.ts';
import type { Revert, Scene } from '../scene.ts';

const nothing: Revert = () => undefined;

/** Injects a fault. @returns reverts it; may be called before its time is over */
export function injectFault(fault: Fault, scene: Scene): Revert {
  const { faults, losses, say } = scene;
  const where = placeOf(fault, scene);
  say('fault', `${fault.kind} ${where.at}, ${Math.round(fault.ms)} ms`);
  losses.disturbed();
  const loss = lossKinds[fault.kind];
  const endLoss = loss === undefined ? nothing : losses.begin(where.at, loss);
  const endFault = faults.begin(where.at, fault.kind);
  const undo = carryOut(fault, where.machine, scene);
  let isOver = false;
  return () => {
    if (isOver) return;
    isOver = true;
    say('fault', `${fault.kind} ${where.at} is over`);
    endLoss();
    undo();
    endFault();
  };
}

/** The faults that take a whole machine away, with its member of etcd. */
const lossKinds: Partial<Record<FaultKind, { readonly isAbrupt: boolean }>> = {
  'power-cut': { isAbrupt: true },
  cut: { isAbrupt: true },
  'cut-leader': { isAbrupt: true },
  pause: { isAbrupt: true },
  shutdown: { isAbrupt: false },
  reboot: { isAbrupt: false },
};

/** The place of faults that do not belong to one machine. See `FaultHistory.begin`. */
const places: Partial<Record<FaultKind, string>> = {
  'store-away': 'store',
  'store-refuses': 'store',
  'store-leader-change': 'store',
  compaction: 'store',
  // A late write is recorded at a place of its own. At a machine, it would make the checker accept
  // more exceptions for that machine.
  'held-write': 'way',
  'held-state': 'way',
  'copy-hangs': 'programs',
  'database-away': 'programs',
};

function placeOf(fault: Fault, scene: Scene): { machine: SimMachine; at: string } {
  const { machines, world, etcd } = scene;
  const { aim = fault.kind.endsWith('-leader') ? 'leader' : 'drawn' } = fault;
  const aimed = { leader: world.leader?.split('.')[0], 'etcd-leader': etcd.leader, drawn: null };
  const machine = machines.find(({ id }) => id === aimed[aim]) ?? machines[fault.machine];
  if (machine === undefined) throw new Error(`there is no machine ${fault.machine}`);
  return { machine, at: places[fault.kind] ?? machine.id };
}

function carryOut(fault: Fault, machine: SimMachine, scene: Scene): Revert {
  const { network, etcd, clock, store, checker } = scene;
  const random = new Random(fault.seed);
  const cut = (...directions: Direction[]): Revert => {
    network.cut(machine.id, directions);
    return () => network.mend(machine.id);
  };
  switch (fault.kind) {
    case 'crash':
    case 'crash-leader':
      machine.process?.killAtCall(random.below(40), random.chance(0.5) ? 'before' : 'after');
      return () => {
        machine.process?.kill();
        machine.start();
      };
    case 'upgrade':
      machine.stop();
      return () => {
        machine.process?.kill();
        machine.start();
      };
    case 'power-cut':
      machine.powerOff();
      checker.rebooted(machine.id);
      return () => machine.powerOn();
    case 'missing-program':
      return cutPowerWithoutPrograms(fault, machine, scene);
    case 'shutdown':
    case 'soft-reboot':
      return shutDown(machine, fault.kind === 'soft-reboot', scene);
    case 'reboot': {
      const boot = shutDown(machine, false, scene);
      boot();
      return nothing;
    }
    case 'stall':
    case 'stall-leader': {
      const { process } = machine;
      process?.suspend();
      return () => process?.resume();
    }
    case 'pause': {
      const { process } = machine;
      process?.suspend();
      const resumeMember = etcd.pause(machine.id);
      return () => {
        resumeMember();
        process?.resume();
      };
    }
    case 'cut':
    case 'cut-leader':
      return etcd.isServer(machine.id) ? etcd.unplug(machine.id) : cut('to-store', 'from-store');
    case 'cut-requests':
      return cut('to-store');
    case 'cut-answers':
      return cut('from-store');
    case 'held-write':
    case 'held-state': {
      const statesOf = fault.kind === 'held-state' ? machine.id : null;
      return holdWrite({
        scene,
        random,
        statesOf,
        inject: (kind, at) => injectFollowUp(kind, at, { scene, random }),
      });
    }
    case 'noise':
      network.disturb(machine.id, drawNoise(random));
      return () => network.disturb(machine.id, null);
    case 'lost-events':
      network.disturb(machine.id, { ...calm, loseEvent: random.between(0.05, 0.5) });
      return () => network.disturb(machine.id, null);
    case 'broken-watches':
      network.breakWatches(machine.id, 'the connection broke');
      network.disturb(machine.id, { ...calm, breakWatch: random.between(0.1, 0.7) });
      return () => network.disturb(machine.id, null);
    case 'hung-watches':
      network.hangWatches(machine.id, true);
      return () => network.hangWatches(machine.id, false);
    case 'store-away':
    case 'store-refuses':
      network.outage(fault.kind === 'store-away' ? 'silent' : 'refused');
      // When etcd has a quorum again, it gives every lease its full time.
      if (random.chance(0.5)) store.renewAll();
      return () => network.outage(null);
    case 'store-leader-change': {
      if (etcd.members.length > 0) {
        etcd.depose();
        return nothing;
      }
      network.outage('silent');
      clock.after(random.between(300, 2_500), () => {
        store.renewAll(leaseExtensionMs);
        network.outage(null);
      });
      return nothing;
    }
    case 'compaction':
      store.compact(store.revision);
      return nothing;
    case 'bus-away':
      machine.systemd.outage(true);
      return () => machine.systemd.outage(false);
    case 'bus-noise':
      machine.bus.disturb({
        refuse: random.between(0, 0.3),
        loseAnswer: random.between(0, 0.3),
        delayMs: random.spread(10, 3_000),
      });
      return () => machine.bus.disturb(null);
    case 'hand-stop':
      return stopByHand(random, machine, scene);
    case 'hand-start':
      return startByHand(random, machine, scene);
    case 'copy-hangs':
    case 'database-away':
      return onPrograms(fault.kind, { random, machine, scene });
    case 'slow-units':
    case 'unit-ends':
      return onUnits(fault.kind, { random, machine, checker });
  }
}

/** Injects a fault as part of another one. It ends by itself. */
function injectFollowUp(
  kind: FaultKind,
  id: string,
  { scene, random }: { scene: Scene; random: Random },
): Revert {
  const ms = random.spread(1_000, 30_000);
  const seed = random.below(0x1_0000_0000);
  const machine = scene.machines.findIndex((one) => one.id === id);
  const end = injectFault({ kind, at: 0, ms, machine, seed }, scene);
  scene.clock.after(ms, end);
  return end;
}

/** Cuts a machine's power while some of the others cannot execute its services. */
function cutPowerWithoutPrograms(fault: Fault, lost: SimMachine, scene: Scene): Revert {
  const { checker, machines, losses, world } = scene;
  const random = new Random(fault.seed);
  const services = [...(checker.up.get(lost.id)?.keys() ?? [])].sort().filter((unit) => {
    const spec = world.specOf(unit, world.assignments.get(`${lost.id}/${unit}`)?.hash ?? '');
    return (spec?.kind === 'service' || spec?.kind === 'always') && spec.check === null;
  });
  const lacking = machines.filter((machine) => machine !== lost && random.chance(0.5));
  const reverts = lacking.flatMap(({ id, systemd }) =>
    services.map((unit) => {
      checker.lackedProgram.add(`${id}/${unit}`);
      systemd.script(unit, { exitCode: 203, isOneshot: true, restart: null });
      return () => systemd.script(unit, {});
    }),
  );
  reverts.push(injectFault({ ...fault, kind: 'power-cut' }, scene));
  losses.disturbed();
  return () => {
    for (const revert of reverts) revert();
  };
}

const calm = {
  loseRequest: 0,
  loseAnswer: 0,
  sendTwice: 0,
  delayMs: 0,
  repeatEvent: 0,
  breakWatch: 0,
  loseEvent: 0,
};

function drawNoise(random: Random): typeof calm {
  const sometimes = (most: number): number => (random.chance(0.5) ? random.between(0, most) : 0);
  return {
    loseRequest: sometimes(0.5),
    loseAnswer: sometimes(0.5),
    sendTwice: sometimes(0.5),
    delayMs: random.chance(0.6) ? random.spread(10, 10_000) : 0,
    repeatEvent: sometimes(0.5),
    breakWatch: sometimes(0.3),
    loseEvent: 0,
  };
}

function onPrograms(
  kind: 'copy-hangs' | 'database-away',
  { random, machine, scene }: { random: Random; machine: SimMachine; scene: Scene },
): Revert {
  const { checker, programs } = scene;
  const checked = [...(checker.up.get(machine.id)?.keys() ?? [])]
    .sort()
    .flatMap((unit) => checker.runs.active(machine.id, unit) ?? [])
    .filter(({ spec }) => spec.check !== null);
  if (checked.length === 0) return nothing;
  const run = random.pick(checked);
  return kind === 'copy-hangs' ? programs.hang(run) : programs.takeDatabaseAway(run.spec.unit);
}

function onUnits(
  kind: 'slow-units' | 'unit-ends',
  { random, machine, checker }: { random: Random; machine: SimMachine; checker: Checker },
): Revert {
  const units = [...(checker.up.get(machine.id)?.keys() ?? [])].sort();
  if (units.length === 0) return nothing;
  const unit = random.pick(units);
  if (kind === 'slow-units') {
    const script = { startMs: random.spread(100, 30_000), stopMs: random.spread(100, 30_000) };
    machine.systemd.script(unit, script);
    return () => machine.systemd.script(unit, {});
  }
  const isActive = checker.isActive(machine.id, unit);
  if (!isActive) return nothing;
  if (random.chance(0.5)) machine.systemd.crash(unit);
  else machine.systemd.exit(unit, random.chance(0.7) ? 0 : 1);
  return nothing;
}

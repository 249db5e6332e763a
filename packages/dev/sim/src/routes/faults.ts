import type { Random } from '../random.ts';
import type { Revert } from '../scene.ts';
import type { RoutesScene, Site } from './scene.ts';
import { apiUnit, blogUnit, proxyUnit } from './units.ts';

const musterdFaults = {
  crash: 3,
  'crash of the leader': 2,
  'stopped musterd': 2,
  stall: 1,
  'power cut': 2,
  'cut from etcd': 2,
  'lossy network': 2,
  'hung watches': 1,
  'outage of etcd': 1,
} as const;
const faults = {
  ...musterdFaults,
  'hung HAProxy': 2,
  'crash of HAProxy': 2,
  'full disk': 1,
  'failing copies': 2,
} as const;

const noise = { loseRequest: 0.05, loseAnswer: 0.1, sendTwice: 0.1, delayMs: 200 };
const watchNoise = { repeatEvent: 0.05, breakWatch: 0.05, loseEvent: 0 };
/** This long after a fault, a musterd has its lease and its watches again. */
const recoveryMs = 10_000;

/** Makes a random fault of the scenario `routes` happen. */
export function injectFault(scene: RoutesScene, random: Random): Revert {
  const { sites, records, clock, say, count } = scene;
  const kind = random.weighted(faults);
  const leader = sites.find(({ id }) => id === records.fields('leader').machine);
  const site = (kind === 'crash of the leader' ? leader : undefined) ?? random.pick(sites);
  const hit = kind === 'outage of etcd' ? sites : kind in musterdFaults ? [site] : [];
  say('fault', `${kind}: ${site.id}`);
  count(`fault ${kind}`);
  for (const each of hit) each.faults += 1;
  const revert = carryOut(scene, kind, site, random);
  return () => {
    say('fault', `${kind}: ${site.id} is over`);
    revert();
    for (const each of hit) clock.after(recoveryMs, () => (each.faults -= 1));
  };
}

/** A dependency is down, so that all checks fail while requests still work. */
export function failDependency({ sites, say, count }: RoutesScene): Revert {
  const answer = (value: 'fails' | null): void => {
    for (const { prober } of sites)
      for (const unit of ['web@1.service', 'web@2.service', 'web@3.service', apiUnit, blogUnit])
        prober.set(unit, value);
  };
  say('fault', 'a dependency is down');
  count('fault dependency down');
  answer('fails');
  return () => {
    say('fault', 'the dependency is back');
    answer(null);
  };
}

function carryOut(
  { network, store }: RoutesScene,
  kind: keyof typeof faults,
  { id, machine, haproxy, prober }: Site,
  random: Random,
): Revert {
  const { process } = machine;
  const restart = (): void => {
    process?.kill();
    machine.start();
  };
  switch (kind) {
    case 'crash':
    case 'crash of the leader':
      process?.killAtCall(random.below(40), random.pick(['before', 'after'] as const));
      return restart;
    case 'stopped musterd':
      machine.stop();
      return restart;
    case 'stall':
      process?.suspend();
      return () => process?.resume();
    case 'power cut':
      machine.powerOff();
      return () => machine.powerOn();
    case 'cut from etcd':
      network.cut(id, ['to-store', 'from-store']);
      return () => network.mend(id);
    case 'lossy network':
      network.disturb(id, { ...noise, ...watchNoise });
      return () => network.disturb(id, null);
    case 'hung watches':
      network.hangWatches(id, true);
      return () => network.hangWatches(id, false);
    case 'outage of etcd':
      network.outage(random.pick(['refused', 'silent'] as const));
      return () => {
        // An etcd that had lost its quorum gives every lease its full time.
        if (random.chance(0.5)) store.renewAll();
        network.outage(null);
      };
    case 'hung HAProxy':
      if (haproxy.worker === null) return () => undefined;
      haproxy.isHung = true;
      if (machine.systemd.peek(proxyUnit)?.activeState === 'active')
        prober.setForRun(proxyUnit, 'hangs');
      return () => {
        haproxy.isHung = false;
        prober.set(proxyUnit, null);
      };
    case 'crash of HAProxy':
      if (machine.systemd.peek(proxyUnit)?.activeState === 'active')
        machine.systemd.crash(proxyUnit);
      return () => undefined;
    case 'full disk':
      haproxy.isDiskFull = true;
      return () => (haproxy.isDiskFull = false);
    case 'failing copies': {
      const units = ['web@1.service', apiUnit, blogUnit];
      for (const unit of units) prober.set(unit, 'fails');
      return () => units.forEach((unit) => prober.set(unit, null));
    }
  }
}

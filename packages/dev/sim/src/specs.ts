import { hashUnitFile, parseUnitFile, serializeUnitFile } from '@muster/core/unit-file/parser';
import type { Random } from './random.ts';

/**
 * How a unit behaves after its start. `always` has `Restart=always`. `rescheduled` fails, and has
 * `Reschedule=on-failure`.
 */
type Kind = 'service' | 'always' | 'oneshot' | 'failing' | 'rescheduled';

/**
 * The behaviour of a service's program while it runs. `never` answers each probe with 500, `flaps`
 * does so every few seconds, and `crashes` ends some seconds after its start.
 */
export type Program = 'works' | 'never' | 'flaps' | 'crashes';

/**
 * One content of a unit and its meaning. The checker uses these fields instead of muster's parser,
 * so that an error of the parser is noticed.
 */
export interface Spec {
  readonly unit: string;
  readonly kind: Kind;
  readonly isGlobal: boolean;
  /** The unit has `OnPartition=stop`: two copies must never run. */
  readonly isLeaseBound: boolean;
  readonly isSticky: boolean;
  /** The unit has `Once=yes`. */
  readonly isOnce: boolean;
  /** `Ports=`; null: the unit has no name. */
  readonly port: number | null;
  /** The file has `%i` for the last digit of its port, so that instances can share a machine. */
  readonly isPortPerInstance: boolean;
  readonly program: Program;
  /** `Check=`; null: the file does not have it. Programs answer `/wrong` with 404. */
  readonly check: '/up' | '/wrong' | null;
  /** `CheckRestartSec=`, `DrainSec=`, `CanarySec=` and `Rollback=`; null: the file does not have it. */
  readonly checkRestartSec: number | null;
  readonly drainSec: number | null;
  readonly canarySec: number | null;
  readonly rollback: 'yes' | 'no' | null;
  /** The file has a route and `RouteOnly=yes`. */
  readonly isRouteOnly: boolean;
  /** `MachineID=`; null: the unit may run on any machine. */
  readonly machineId: string | null;
  /** `MachineMetadata=`, one `key=value`; null: none. */
  readonly metadata: string | null;
  /** `MachineOf=`, the name of a unit; null: none. */
  readonly machineOf: string | null;
  /** Unit names, or globs that end in `*`. */
  readonly conflicts: readonly string[];
  readonly replaces: readonly string[];
  /** `MaxUnavailable=`; null: the file does not have it, and it is 1. */
  readonly maxUnavailable: MaxUnavailable | null;
  /** `MinReadySec=`; null: the file does not have it. */
  readonly minReadySec: number | null;
  /** A change between two contents restarts the unit exactly if this differs. */
  readonly release: number;
  readonly text: string;
  readonly hash: string;
}

/** From this seed on, most files with a health check have `RouteOnly=yes`, and no `MinReadySec=`. */
export const firstRouteOnlySeed = 1_000_000;

const maxUnavailables = ['0', '1', '2', '50%'] as const;
type MaxUnavailable = (typeof maxUnavailables)[number];

/** Returns how many of so many units muster may let be down at once. */
export function mostDown({ maxUnavailable }: Spec, units: number): number {
  if (maxUnavailable === '50%') return Math.max(1, Math.floor(units / 2));
  return Number(maxUnavailable ?? '1');
}

/** Returns the longest wait for clients before a stop, in ms; null: a stop does not wait. */
export function drainMsOf({ drainSec, check }: Spec): number | null {
  return drainSec === null ? (check === null ? null : 30_000) : drainSec * 1000;
}

/** Returns when an instance that has run with this file may get its last healthy version again. */
export function wayBackOf(spec: Spec): 'at-once' | 'elsewhere' | 'never' {
  if (spec.kind === 'oneshot' || spec.rollback === 'no') return 'never';
  if (spec.rollback === 'yes') return 'at-once';
  if (spec.isSticky || spec.isLeaseBound) return 'never';
  return spec.check === null ? 'elsewhere' : 'at-once';
}

/** Units that can affect each other's placement. */
interface Group {
  readonly name: string;
  readonly units: readonly string[];
}

export type Traits = Partial<Omit<Spec, 'unit' | 'text' | 'hash'>>;

const exec: Readonly<Record<Kind, string>> = {
  service: 'ExecStart=/bin/sleep infinity',
  always: 'ExecStart=/bin/sleep infinity\nRestart=always',
  oneshot: 'Type=oneshot\nExecStart=/bin/sleep 3',
  failing: 'ExecStart=/bin/false',
  rescheduled: 'ExecStart=/bin/false',
};

/** Faults have to meet a job with `Once=yes` while it runs. */
const longJob = 'Type=oneshot\nExecStart=/bin/sleep 15';

const rescheduling = ['Reschedule=on-failure', 'RescheduleDelaySec=1s', 'RescheduleLimit=2'];

/** It is short, so that a run of one minute has several failed changes. */
const checkStart = 'CheckStartSec=5s';

/** @param version - from 1; without a `release`, those after the first need no restart between them */
export function makeSpec(unit: string, traits: Traits, version: number): Spec {
  const all = {
    kind: 'service' as const,
    isGlobal: false,
    isLeaseBound: false,
    isSticky: false,
    isOnce: false,
    port: null,
    isPortPerInstance: false,
    program: 'works' as const,
    check: null,
    checkRestartSec: null,
    drainSec: null,
    canarySec: null,
    rollback: null,
    machineId: null,
    metadata: null,
    machineOf: null,
    conflicts: [],
    replaces: [],
    maxUnavailable: null,
    minReadySec: null,
    isRouteOnly: false,
    release: Math.min(version, 2),
    ...traits,
  };
  const port = all.isPortPerInstance ? `${String(all.port).slice(0, -1)}%i` : all.port;
  const fleet = [
    ...(all.isGlobal ? ['Global=true'] : []),
    ...(all.isLeaseBound ? ['OnPartition=stop'] : []),
    ...(all.isSticky ? ['Sticky=yes'] : []),
    ...(all.isOnce ? ['Once=yes'] : []),
    ...(all.port === null ? [] : [`Ports=${port}`]),
    ...(all.check === null ? [] : [`Check=${all.check}`, checkStart]),
    ...(all.checkRestartSec === null ? [] : [`CheckRestartSec=${all.checkRestartSec}`]),
    ...(all.drainSec === null ? [] : [`DrainSec=${all.drainSec}`]),
    ...(all.canarySec === null ? [] : [`CanarySec=${all.canarySec}`]),
    ...(all.rollback === null ? [] : [`Rollback=${all.rollback}`]),
    ...(all.isRouteOnly ? ['Route=shop.test', 'RouteOnly=yes'] : []),
    ...(all.machineId === null ? [] : [`MachineID=${all.machineId}`]),
    ...(all.metadata === null ? [] : [`MachineMetadata=${all.metadata}`]),
    ...(all.machineOf === null ? [] : [`MachineOf=${all.machineOf}`]),
    ...all.conflicts.map((name) => `Conflicts=${name}`),
    ...all.replaces.map((name) => `Replaces=${name}`),
    ...(all.maxUnavailable === null ? [] : [`MaxUnavailable=${all.maxUnavailable}`]),
    ...(all.minReadySec === null ? [] : [`MinReadySec=${all.minReadySec}`]),
    ...(all.kind === 'rescheduled' ? rescheduling : []),
  ];
  const sections = [
    `[Unit]\nDescription=version ${version}`,
    `[Service]\n${all.isOnce ? longJob : exec[all.kind]}\nEnvironment=RELEASE=${all.release}`,
    ...(fleet.length === 0 ? [] : [`[X-Fleet]\n${fleet.join('\n')}`]),
  ];
  const file = parseUnitFile(`${sections.join('\n\n')}\n`);
  return { ...all, unit, text: serializeUnitFile(file), hash: hashUnitFile(file) };
}

/** Returns whether a unit name matches a name or a glob that ends in `*`. */
function matches(pattern: string, unit: string): boolean {
  return pattern.endsWith('*') ? unit.startsWith(pattern.slice(0, -1)) : pattern === unit;
}

export function haveConflict(a: Spec, b: Spec): boolean {
  if (a.unit === b.unit) return false;
  if (a.port !== null && a.port === b.port) return true;
  return a.conflicts.some((p) => matches(p, b.unit)) || b.conflicts.some((p) => matches(p, a.unit));
}

function drawSticky(random: Random): Record<string, Traits> {
  const one: Traits = {
    isSticky: true,
    isLeaseBound: random.chance(0.3),
    conflicts: random.chance(0.3) ? ['data@*'] : [],
    metadata: random.chance(0.2) ? 'region=eu' : null,
  };
  const follower = random.chance(0.3) ? { 'backup.service': { machineOf: 'data@1.service' } } : {};
  return { 'data@1.service': one, 'data@2.service': one, ...follower };
}

function drawOnce(random: Random): Record<string, Traits> {
  const job: Traits = { kind: 'oneshot', isOnce: true, isLeaseBound: random.chance(0.3) };
  const follower = random.chance(0.5) ? { 'after.service': { machineOf: 'once.service' } } : {};
  return { 'once.service': job, ...follower };
}

function drawAvailability(random: Random): Pick<Spec, 'maxUnavailable' | 'minReadySec'> {
  return {
    maxUnavailable: random.chance(0.4) ? random.pick(maxUnavailables) : null,
    minReadySec: random.chance(0.3) ? random.pick([0, 1, 5, 10]) : null,
  };
}

/**
 * `sticky` has only sticky units and their companions, with many more faults and requests in a
 * minute. It does not wait for the cluster to settle, so that a seed takes little time.
 * `once` is the same for jobs with `Once=yes`, but settles.
 * `lost-server` always has servers, and loses one machine after the other with calm in between.
 * `changes` is small and dense. It has a project with good and bad files, checks and reboots.
 * `projects` adds the same to `all`.
 * `files` has its own units, faults and checkers, in the folder of that name.
 */
export const scenarios = [
  'all',
  'sticky',
  'once',
  'lost-server',
  'changes',
  'projects',
  'deploys',
  'files',
  'restores',
  'data',
  'stateful',
  'timers',
  'routes',
  'blue-green',
  'rollouts',
] as const;
export type Scenario = (typeof scenarios)[number];

/** The units of a run. `specs` has the contents that each unit can get, by name. */
export interface Repertoire {
  readonly groups: readonly Group[];
  readonly specs: ReadonlyMap<string, readonly Spec[]>;
}

/** @param machines - ids, at least two */
export function drawRepertoire(
  random: Random,
  machines: readonly string[],
  scenario: Scenario = 'all',
): Repertoire {
  const specs = new Map<string, readonly Spec[]>();
  const groups: Group[] = [];
  const add = (name: string, traits: Readonly<Record<string, Traits>>): void => {
    groups.push({ name, units: Object.keys(traits) });
    const versions = [1, 2, 3].map((version) => ({ version, ...drawAvailability(random) }));
    for (const [unit, one] of Object.entries(traits)) {
      specs.set(
        unit,
        versions.map(({ version, ...more }) => makeSpec(unit, { ...one, ...more }, version)),
      );
    }
  };
  if (scenario === 'changes') return { groups, specs };
  if (scenario === 'sticky' || scenario === 'once') {
    add(scenario, scenario === 'once' ? drawOnce(random) : drawSticky(random));
    return { groups, specs };
  }
  const kinds = { service: 6, always: 3, oneshot: 2, failing: 1, rescheduled: 1 };
  const plain = 3 + random.below(4);
  for (let i = 1; i <= plain; i += 1) {
    const unit = `plain${i}.service`;
    add(unit, {
      [unit]: { kind: random.weighted<Kind>(kinds), port: i % 2 === 0 ? 8000 + i : null },
    });
  }
  const bound = random.below(4) + (scenario === 'lost-server' ? 2 : 0);
  for (let i = 1; i <= bound; i += 1) {
    const kind = random.weighted<Kind>({
      service: 3,
      always: 2,
      oneshot: 1,
      failing: 0,
      rescheduled: 1,
    });
    add(`bound${i}.service`, { [`bound${i}.service`]: { kind, isLeaseBound: true } });
  }
  const draw: Readonly<Record<string, () => void>> = {
    global: () => add('global', { 'all.service': { isGlobal: true } }),
    pinned: () => add('pinned', { 'pin.service': { machineId: random.pick(machines) } }),
    region: () => add('region', { 'eu.service': { metadata: 'region=eu' } }),
    template: () => {
      const conflicts = random.chance(0.6) ? ['web@*'] : [];
      const kind = random.chance(0.3) ? 'always' : 'service';
      const one: Traits = { conflicts, kind, isLeaseBound: random.chance(0.4) };
      const instances = Array.from({ length: 3 + random.below(3) }, (_, i) => i + 1);
      add('template', Object.fromEntries(instances.map((i) => [`web@${i}.service`, one])));
    },
    conflicts: () =>
      add('conflicts', {
        'red.service': { conflicts: ['blue.service'] },
        'blue.service': {},
      }),
    peers: () =>
      add('peers', {
        'lead.service': {},
        'side.service': { machineOf: 'lead.service' },
      }),
    replaces: () =>
      add('replaces', {
        'new.service': { replaces: ['old.service'] },
        'old.service': {},
      }),
    sticky: () => add('sticky', drawSticky(random)),
    once: () => add('once', drawOnce(random)),
  };
  for (const [, act] of Object.entries(draw)) if (random.chance(0.5)) act();
  return { groups, specs };
}

import type { Revert, Scene } from '../scene.ts';
import type { TrapResult } from '../cluster/network.ts';
import type { FaultKind } from '../plan.ts';
import type { Random } from '../random.ts';
import { split } from '../world.ts';

/**
 * What has to happen before a held write arrives: a new leader, a write of the presence record of
 * the machine, further writes about the same unit, or only the end of the fault.
 */
type Occasion = 'another-leads' | 'presence' | 'rewritten' | 'the-end';

export interface HoldOptions {
  readonly scene: Scene;
  readonly random: Random;
  /**
   * The machine whose next write of states is held; null: the next write of assignments by any one.
   */
  readonly statesOf: string | null;
  /** Injects another fault at the machine whose write is held. */
  readonly inject: (kind: FaultKind, machine: string) => Revert;
}

interface Held {
  /** The keys that it writes, without their prefix. */
  readonly paths: readonly string[];
  readonly machine: string;
  readonly release: () => void;
}

/**
 * Delays the next write to the store, as a hanging member of etcd or a half-open connection does.
 * The sender gets a timeout. When the write arrives at last, the records from which it was decided
 * may have changed. Sometimes the write is not delayed but duplicated, and only the copy is late.
 * @returns ends the fault, and delivers the delayed write at once
 */
export function holdWrite(options: HoldOptions): Revert {
  const { scene, random } = options;
  const { network, say } = scene;
  const occasion = drawOccasion(options);
  const isCopy = random.chance(occasion === 'rewritten' ? 0.7 : 0.3);
  let end: Revert = () => removeTrap();
  const removeTrap = network.trap((machine, keys, release): TrapResult => {
    const paths = keys.map((key) => key.slice(key.indexOf('/', 1) + 1));
    if (!isWanted(options, machine, paths)) return 'passes';
    removeTrap();
    scene.count(`a write is ${isCopy ? 'sent twice, once late' : 'held'} until ${occasion}`);
    say('fault', `a write of ${machine} is held until ${occasion}: ${paths.join(' ')}`);
    end = waitFor(occasion, { paths, machine, release }, { ...options, isCopy });
    return isCopy ? 'copied' : 'held';
  });
  return () => end();
}

function drawOccasion({ random, statesOf }: HoldOptions): Occasion {
  return statesOf === null
    ? random.weighted({ 'another-leads': 5, rewritten: 5, 'the-end': 1 })
    : random.weighted({ presence: 5, rewritten: 4, 'the-end': 1 });
}

function isWanted({ statesOf }: HoldOptions, machine: string, paths: readonly string[]): boolean {
  const kind = statesOf === null ? 'assignment/' : 'state/';
  return (statesOf === null || machine === statesOf) && paths.some((path) => path.startsWith(kind));
}

/** Delivers the delayed write shortly after `occasion`. @returns delivers it at once */
function waitFor(
  occasion: Occasion,
  held: Held,
  { scene, random, inject, isCopy }: HoldOptions & { readonly isCopy: boolean },
): Revert {
  const { clock, world, network, say } = scene;
  let isGone = false;
  const arrive = (): void => {
    if (isGone) return;
    if (network.isStoreDown) return clock.after(storeCheckMs, arrive);
    isGone = true;
    say('fault', `the write of ${held.machine} that was held arrives`);
    held.release();
  };
  const hasCome = occasionCheck(occasion, held, { scene, random, isCopy });
  const stopWaiting = world.onChange((paths) => {
    if (!hasCome(paths)) return;
    stopWaiting();
    clock.after(random.chance(0.6) ? random.between(0, 30) : random.spread(30, 20_000), arrive);
  });
  const kind = drawCause(occasion, random);
  const undo = kind === null ? null : inject(kind, held.machine);
  return () => {
    stopWaiting();
    undo?.();
    arrive();
  };
}

const storeCheckMs = 1_000;

/**
 * Returns a function that gets the changed paths of each transaction, and returns whether
 * `occasion` has come.
 */
function occasionCheck(
  occasion: Occasion,
  { paths, machine }: Held,
  { scene, random, isCopy }: Pick<HoldOptions, 'scene' | 'random'> & { isCopy: boolean },
): (changed: readonly string[]) => boolean {
  const { world } = scene;
  switch (occasion) {
    case 'another-leads': {
      const former = world.leader;
      const isVacancyEnough = random.chance(0.5);
      return () => world.leader !== former && (isVacancyEnough || world.leader !== null);
    }
    case 'presence':
      return (changed) => changed.includes(`machine/${machine}`);
    case 'rewritten': {
      const subjects = new Set(paths.flatMap(subjectOf));
      // A duplicated write has already passed once, which is the first change.
      let timesLeft = 1 + random.below(3) + (isCopy ? 1 : 0);
      return (changed) => {
        if (changed.flatMap(subjectOf).some((subject) => subjects.has(subject))) timesLeft -= 1;
        return timesLeft <= 0;
      };
    }
    case 'the-end':
      return () => false;
  }
}

/**
 * Returns the unit of an assignment, the path itself for a state, and nothing for other records.
 */
function subjectOf(path: string): string[] {
  const { machine: kind, name } = split(path);
  if (kind === 'state') return [path];
  return kind === 'assignment' ? [split(name).name] : [];
}

/** Draws a fault that makes `occasion` happen; null: it happens without one. */
function drawCause(occasion: Occasion, random: Random): FaultKind | null {
  switch (occasion) {
    case 'another-leads':
      return random.weighted({ 'cut-requests': 3, stall: 3, crash: 1, upgrade: 2 });
    case 'presence':
      return random.weighted({ upgrade: 4, 'power-cut': 2, stall: 1, cut: 1 });
    case 'rewritten':
    case 'the-end':
      return null;
  }
}

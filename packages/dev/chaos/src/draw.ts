import { Random } from '@muster/sim/random';

/** Returns a random generator that depends on the seed and on its purpose. */
export function randomFor(seed: number, ...purpose: readonly (string | number)[]): Random {
  return new Random(seed).fork(purpose.join(' '));
}

/** Draws a whole number from `least` to `most`, both included. */
export function whole(random: Random, least: number, most: number): number {
  return least + random.below(most - least + 1);
}

/** Draws `count` different entries, or all entries if there are fewer. */
export function some<T>(random: Random, list: readonly T[], count: number): T[] {
  const left = [...list];
  const chosen: T[] = [];
  while (left.length > 0 && chosen.length < count) {
    chosen.push(...left.splice(random.below(left.length), 1));
  }
  return chosen;
}

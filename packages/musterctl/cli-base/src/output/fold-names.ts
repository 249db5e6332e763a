import { groupBy } from '@muster/core/runtime/group-by';
import { templateOf } from '@muster/core/unit-file/unit-name';

/**
 * Joins the instances of a template as a shell would expand them: `web@{1..5}.service` and
 * `web@{7,blue}.service`. Other names stay as they are.
 */
export function foldInstanceNames(names: readonly string[]): string[] {
  return foldsOf(names).map(({ text }) => text);
}

/** Joins folded names into one phrase, which ends in "and N more" after the first `most`. */
export function shortNameList(names: readonly string[], most = 3): string {
  const folds = foldsOf(names);
  const shown = folds.slice(0, most).map(({ text }) => text);
  const more = folds.slice(most).reduce((sum, { count }) => sum + count, 0);
  return `${shown.join(', ')}${more === 0 ? '' : ` and ${more} more`}`;
}

/** Groups items by a key, in the order in which the keys first appear. */
export function groupInOrder<T>(items: readonly T[], keyOf: (item: T) => string): [T, ...T[]][] {
  return [...groupBy(items, keyOf).values()];
}

interface Fold {
  readonly text: string;
  /** The number of unit names that the text expands to. */
  readonly count: number;
}

/** The maximum number of instance names in one pair of braces. */
const mostWords = 6;

function foldsOf(names: readonly string[]): Fold[] {
  return groupInOrder(names, (name) => templateOf(name) ?? `/${name}`).flatMap((group) => {
    const [first] = group;
    if (group.length === 1) return [{ text: first, count: 1 }];
    const prefix = first.slice(0, first.indexOf('@') + 1);
    const suffix = first.slice(first.lastIndexOf('.'));
    const folds = foldInstances(group.map((name) => name.slice(prefix.length, -suffix.length)));
    return folds.map(({ text, count }) => ({ text: `${prefix}${text}${suffix}`, count }));
  });
}

function foldInstances(instances: readonly string[]): Fold[] {
  const isNumber = (word: string): boolean => /^(?:0|[1-9]\d{0,8})$/.test(word);
  const numbers = instances.filter(isNumber).map(Number);
  const runs: number[][] = [];
  for (const number of numbers.sort((a, b) => a - b)) {
    const run = runs.at(-1);
    if (run?.at(-1) === number - 1) run.push(number);
    else runs.push([number]);
  }
  const folds = runs
    .filter((run) => run.length > 2)
    .map((run) => ({ text: `{${run[0]}..${run.at(-1)}}`, count: run.length }));
  const others = [
    ...runs.filter((run) => run.length <= 2).flat(),
    ...instances.filter((word) => !isNumber(word)),
  ];
  for (let at = 0; at < others.length; at += mostWords) {
    const words = others.slice(at, at + mostWords);
    const list = words.join(',');
    folds.push({ text: words.length === 1 ? list : `{${list}}`, count: words.length });
  }
  return folds;
}

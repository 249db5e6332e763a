import { closestWordWithin } from '@muster/core/text/suggestions';
import { parseTimeSpan } from '@muster/core/text/time-span';
import { formatProblem } from '../directory/problems.ts';
import type { DirectoryProblem } from '../directory/problems.ts';

/** A scalar, list or mapping of a Compose file. YAML's null has none of the three fields. */
export interface ComposeValue {
  readonly path: string;
  readonly line: number;
  readonly text?: string;
  readonly items?: readonly ComposeValue[];
  readonly entries?: ReadonlyMap<string, ComposeValue>;
  /** A part of the text comes from a variable or an env file. */
  readonly isSecret?: boolean;
  /** Why the variables of the text could not be replaced. It counts only if the value is used. */
  readonly problem?: string;
  /** The variables that are not set, and were replaced with nothing. */
  readonly unset?: readonly string[];
  readonly tag?: '!reset' | '!override';
}

class ComposeError extends Error {
  readonly value: ComposeValue;

  constructor(value: ComposeValue, message: string) {
    super(message);
    this.value = value;
  }
}

export function refuse(value: ComposeValue, message: string): never {
  throw new ComposeError(value, message);
}

/** Collects problems and warnings, so that all are reported at once, and each only once. */
export class ComposeFindings {
  readonly problems = new Map<string, DirectoryProblem>();
  readonly warnings = new Map<string, DirectoryProblem>();

  readonly report = (problem: DirectoryProblem): void => {
    this.problems.set(formatProblem(problem), problem);
  };

  refuse({ path, line }: ComposeValue, message: string): void {
    this.report({ kind: 'invalid', path, line, message });
  }

  warn({ path, line }: ComposeValue, message: string): void {
    const warning = { kind: 'unused', path, line, message } as const;
    this.warnings.set(formatProblem(warning), warning);
  }

  /** Reports a refusal of the step instead of throwing it. */
  attempt<T>(step: () => T): T | undefined {
    try {
      return step();
    } catch (error) {
      if (!(error instanceof ComposeError)) throw error;
      this.refuse(error.value, error.message);
      return undefined;
    }
  }

  each<T>(items: Iterable<T>, step: (item: T) => void): void {
    for (const item of items) this.attempt(() => step(item));
  }

  /** Returns the entries of a mapping that are not null, and refuses all keys but these. */
  fields<Key extends string>(
    value: ComposeValue | undefined,
    keys: readonly Key[],
  ): Partial<Record<Key, ComposeValue>> {
    const found: Partial<Record<Key, ComposeValue>> = {};
    for (const [name, entry] of entriesOf(value)) {
      const key = keys.find((each) => each === name);
      if (key !== undefined && !isNull(entry)) found[key] = entry;
      if (key !== undefined || /^x-(?!muster)/i.test(name)) continue;
      const near = closestWordWithin(name, keys, 2);
      const remedy = remedies.get(name) ?? (near === null ? 'remove it' : `did you mean ${near}?`);
      this.refuse(entry, `the key "${name}" is not supported here: ${remedy}`);
    }
    return found;
  }
}

const remedies = new Map([
  ['volumes_from', 'mount the same named volumes'],
  ['external_links', 'connect through a published port'],
  ['gpus', 'name the device under "devices"'],
  ['x-muster', 'move it into a service'],
]);

export function isNull({ text, items, entries }: ComposeValue): boolean {
  return (text ?? items ?? entries) === undefined;
}

export function textOf(value: ComposeValue): string {
  if (value.problem !== undefined) refuse(value, value.problem);
  if (value.text?.includes('\0')) refuse(value, 'a value cannot have a NUL character: remove it');
  return value.text ?? refuse(value, 'a single value is expected here; quote one that has ": "');
}

/** Returns a text that has to match. The refusal shows it, so it must not be a secret. */
export function textLike(value: ComposeValue, pattern: RegExp, expected: string): string {
  const text = textOf(value);
  return pattern.test(text) ? text : refuse(value, `"${text}" is not supported: write ${expected}`);
}

export function nameOf(value: ComposeValue, text = textOf(value)): string {
  return textLike({ ...value, text }, /^\w[\w.-]{0,99}$/, 'up to 100 letters, digits and "_.-"');
}

export function isTrue(value: ComposeValue | undefined, otherwise = false): boolean {
  if (value === undefined) return otherwise;
  return /^(?:t|y|on)/i.test(textLike(value, /^(?:true|false|yes|no|on|off)$/i, 'true or false'));
}

/** Returns the items of a list. A scalar counts as a list of one. */
export function itemsOf(value: ComposeValue | undefined): readonly ComposeValue[] {
  if (value === undefined || isNull(value)) return [];
  if (value.entries !== undefined) refuse(value, 'a list is expected here: begin lines with "- "');
  return value.items ?? [value];
}

export function entriesOf(value: ComposeValue | undefined): ReadonlyMap<string, ComposeValue> {
  if (value === undefined || isNull(value)) return new Map();
  return value.entries ?? refuse(value, 'lines of the form "key: value" are expected here');
}

/** Returns the value at a path of keys, unless it is missing or null. */
export function composeValueAtPath(top: ComposeValue | undefined, ...keys: string[]) {
  const value = keys.reduce((above, key) => above?.entries?.get(key), top);
  return value && !isNull(value) ? value : undefined;
}

export function secondsOf(value: ComposeValue | undefined): number {
  if (value === undefined) return 0;
  const text = textLike(value, /^(?:0|(?:\d+(?:\.\d+)?(?:[mu]s|[hms]))+)$/, 'a time such as 1m30s');
  return (parseTimeSpan(text) ?? 0) / 1000;
}

import { readFileSources } from '@muster/core/files/sources';
import { parseBytes } from '@muster/core/text/quantities';
import { parseTimeSpan } from '@muster/core/text/time-span';
import type { OptionWithLocation } from './merge-options.ts';
import type { FileLocation, ProblemCallback } from './problems.ts';

/** The keys that `build:` and `images:` have in common. */
export interface BuilderSettings {
  readonly place: FileLocation;
  /** Names of `musterctl env`, each with an optional `*` at its end. */
  readonly variables: readonly string[];
  /** If null, the limit depends on the machine's free memory. */
  readonly memoryBytes: number | null;
  readonly timeoutMs: number;
}

/** The `build:` of a muster.yaml. */
export interface BuildSettings extends BuilderSettings {
  /** The folder of the sources, relative to muster.yaml. */
  readonly source: string;
  readonly command: string;
  /** The entries of `files:`, as `Files=` lines. */
  readonly files: readonly OptionWithLocation[];
}

/** The `images:` of a muster.yaml, with which a machine builds each `Image=build:`. */
export interface ImageSettings extends BuilderSettings {
  /** Build arguments, as `NAME=VALUE`. */
  readonly args: readonly string[];
}

/** A value in muster.yaml. `text` is null for a list, which has `items`, and for a mapping. */
export interface YamlValue {
  readonly place: FileLocation;
  readonly text: string | null;
  readonly items?: readonly YamlValue[];
}

type YamlValues = ReadonlyMap<string, YamlValue>;

const builderKeys = ['variables', 'memory', 'timeout'];
const defaultTimeoutMs = 20 * 60_000;
const maxTimeoutMs = 24 * 3_600_000;
const minMemoryBytes = 16 * 1024 ** 2;

/** Validates the keys of `build:`. Invalid ones are reported, and get their defaults. */
export function readBuildSettings(
  values: YamlValues,
  place: FileLocation,
  report: ProblemCallback,
): BuildSettings {
  const keys = new KeyReader(values, report);
  keys.allowOnly('a build', ['command', 'source', 'files', ...builderKeys]);
  if (!values.has('command')) keys.refuse(place, 'the build has no command: add "command: make"');

  return {
    command: keys.read('command', parseText, 'a line for the shell, such as "make"') ?? '',
    source: keys.read('source', parseText, 'a folder, such as ".."') ?? '..',
    files: keys.list('files', filesProblem).map(({ text, path, line }) => ({
      ...filesOption(text),
      path,
      line: line ?? 1,
    })),
    ...readBuilderSettings(keys, place),
  };
}

/** Does the same for the keys of `images:`. */
export function readImageSettings(
  values: YamlValues,
  place: FileLocation,
  report: ProblemCallback,
): ImageSettings {
  const keys = new KeyReader(values, report);
  keys.allowOnly('"images"', ['args', ...builderKeys]);
  const args = keys.list('args', argumentProblem).map(({ text }) => text);
  return { args, ...readBuilderSettings(keys, place) };
}

function readBuilderSettings(keys: KeyReader, place: FileLocation): BuilderSettings {
  const timeout = 'a time from 1s to 24h, such as 20min';
  return {
    place,
    variables: keys.list('variables', variableProblem).map(({ text }) => text),
    memoryBytes: keys.read('memory', parseMemory, 'a size from 16M up, such as 1G'),
    timeoutMs: keys.read('timeout', parseTimeout, timeout) ?? defaultTimeoutMs,
  };
}

class KeyReader {
  readonly #values: YamlValues;
  readonly #report: ProblemCallback;

  constructor(values: YamlValues, report: ProblemCallback) {
    this.#values = values;
    this.#report = report;
  }

  allowOnly(owner: string, keys: readonly string[]): void {
    for (const [key, { place }] of this.#values) {
      if (keys.includes(key)) continue;
      this.refuse(place, `the key "${key}" is unknown: ${owner} has only ${keys.join(', ')}`);
    }
  }

  read<T>(key: string, parse: (text: string) => T | null, wanted: string): T | null {
    const value = this.#values.get(key);
    if (value === undefined) return null;
    const problem = `the ${key} of a build is ${wanted}`;
    return parse(value.text ?? '') ?? this.refuse(value.place, problem);
  }

  list(key: string, problemOf: (text: string) => string | null) {
    const value = this.#values.get(key);
    return (value?.items ?? (value === undefined ? [] : [value])).flatMap(({ place, text }) => {
      const problem = problemOf(text ?? '');
      if (problem === null) return { ...place, text: text ?? '' };
      return this.refuse(place, problem) ?? [];
    });
  }

  refuse(place: FileLocation, message: string): null {
    this.#report({ kind: 'invalid', ...place, message });
    return null;
  }
}

function parseText(text: string): string | null {
  return text.trim() === '' || text.includes('\0') ? null : text;
}

function parseMemory(text: string): number | null {
  const bytes = parseBytes(text.toUpperCase().replace(/(?<=[KMGT])I?B$/, ''));
  return bytes !== null && bytes >= minMemoryBytes ? bytes : null;
}

function parseTimeout(text: string): number | null {
  const ms = parseTimeSpan(text);
  return ms !== null && ms >= 1000 && ms <= maxTimeoutMs ? Math.ceil(ms) : null;
}

function filesOption(value: string) {
  return { section: 'X-Fleet', name: 'Files', value };
}

function filesProblem(text: string): string | null {
  if (text === '' || /\p{Cc}|\\$/u.test(text))
    return 'each entry of "files" is one line, such as "- build.sh:/srv/build.sh"';
  return readFileSources({ options: [filesOption(text)] }).problems[0] ?? null;
}

/** The message does not quote the text, which may be `NAME=SECRET`. */
function variableProblem(text: string): string | null {
  if (/^(?:[A-Za-z_]\w*\*?|\*)$/.test(text)) return null;
  return '"variables" is a list of names from "musterctl env", such as [NPM_TOKEN, NEXT_PUBLIC_*]';
}

function argumentProblem(text: string): string | null {
  if (/^[A-Za-z_][\w.-]*=[^\0]{0,4000}$/.test(text)) return null;
  return '"args" is a list such as [NODE_VERSION=22, FLAVOUR=slim]. For a value from "musterctl env", put its name into "variables"';
}

import { parseBytes, parseTimeSpan } from '@muster/core';
import { readFileSources } from '@muster/core/files';
import type { OptionWithLocation } from './merge-options.ts';
import type { FileLocation, ProblemCallback } from './problems.ts';

/** The `build:` of a muster.yaml. */
export interface BuildSettings {
  readonly place: FileLocation;
  /** The folder of the sources, relative to muster.yaml. */
  readonly source: string;
  readonly command: string;
  /** The entries of `files:`, as `Files=` lines. */
  readonly files: readonly OptionWithLocation[];
  /** Names of `musterctl env`, each with an optional `*` at its end. */
  readonly variables: readonly string[];
  /** If null, the limit depends on the machine's free memory. */
  readonly memoryBytes: number | null;
  readonly timeoutMs: number;
}

/** A value in muster.yaml. `text` is null for a list, which has `items`, and for a mapping. */
export interface YamlValue {
  readonly place: FileLocation;
  readonly text: string | null;
  readonly items?: readonly YamlValue[];
}

const keys = ['command', 'source', 'files', 'variables', 'memory', 'timeout'];
const defaultTimeoutMs = 20 * 60_000;
const maxTimeoutMs = 24 * 3_600_000;
const minMemoryBytes = 16 * 1024 ** 2;

/** Validates the keys of `build:`. Invalid ones are reported, and get their defaults. */
export function readBuildSettings(
  values: ReadonlyMap<string, YamlValue>,
  place: FileLocation,
  report: ProblemCallback,
): BuildSettings {
  const refuse = (where: FileLocation, message: string): null => {
    report({ kind: 'invalid', ...where, message });
    return null;
  };
  const read = <T>(key: string, parse: (text: string) => T | null, wanted: string): T | null => {
    const value = values.get(key);
    if (value === undefined) return null;
    return parse(value.text ?? '') ?? refuse(value.place, `the ${key} of a build is ${wanted}`);
  };
  const list = (key: string, problemOf: (text: string) => string | null) => {
    const value = values.get(key);
    return (value?.items ?? (value === undefined ? [] : [value])).flatMap((item) => {
      const text = item.text ?? '';
      const problem = problemOf(text);
      return (problem === null ? { ...item.place, text } : refuse(item.place, problem)) ?? [];
    });
  };

  for (const [key, value] of values) {
    if (keys.includes(key)) continue;
    refuse(value.place, `the key "${key}" is unknown: a build has only ${keys.join(', ')}`);
  }
  if (!values.has('command')) refuse(place, 'the build has no command: add "command: make"');

  return {
    place,
    command: read('command', parseText, 'a line for the shell, such as "make"') ?? '',
    source: read('source', parseText, 'a folder, such as ".."') ?? '..',
    files: list('files', filesProblem).map(({ text, path, line }) => ({
      ...filesOption(text),
      path,
      line: line ?? 1,
    })),
    variables: list('variables', variableProblem).map(({ text }) => text),
    memoryBytes: read('memory', parseMemory, 'a size from 16M up, such as 1G'),
    timeoutMs:
      read('timeout', parseTimeout, 'a time from 1s to 24h, such as 20min') ?? defaultTimeoutMs,
  };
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

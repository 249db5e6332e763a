import { parse as parseToml, TomlError } from 'smol-toml';
import { LineCounter, parse as parseYaml, YAMLError } from 'yaml';
import { messageOf } from '@muster/core/runtime/errors';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import { readIfPresent } from './application-files.ts';

/** Returns the value at a path of keys in parsed data, or undefined if there is none. */
export function fieldOf(data: unknown, ...keys: string[]): unknown {
  return keys.reduce((value, key) => Object(value)[key], data);
}

/** Returns the strings of a list in parsed data. A single one counts as a list. */
export function stringsOf(list: unknown): string[] {
  return [list].flat().filter((each) => typeof each === 'string');
}

/** A missing file counts as an empty one. @throws {CommandFailedError} */
export function readToml(path: string): unknown {
  const text = readIfPresent(path) ?? '';
  try {
    return parseToml(text, { integersAsBigInt: 'asNeeded' });
  } catch (cause) {
    if (!(cause instanceof TomlError)) throw cause;
    // The parser's message quotes the file, which may have the password of a registry.
    const message = `${path} is not valid TOML in line ${cause.line}, column ${cause.column}: correct it there`;
    throw new CommandFailedError(message, { cause });
  }
}

/** Returns undefined if the file is missing, and null if it is empty. @throws {CommandFailedError} */
export function readYaml(path: string): unknown {
  const text = readIfPresent(path);
  if (text === null) return undefined;
  const lineCounter = new LineCounter();
  try {
    return parseYaml(text, { lineCounter, merge: true, logLevel: 'error', prettyErrors: false });
  } catch (cause) {
    const at =
      cause instanceof YAMLError ? ` in line ${lineCounter.linePos(cause.pos[0]).line}` : '';
    throw new CommandFailedError(`${path} is not valid YAML${at}: ${messageOf(cause)}`, { cause });
  }
}

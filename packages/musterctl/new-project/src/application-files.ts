import { readFileSync } from 'node:fs';
import { messageOf } from '@muster/core';
import { describeFsError, quoteWord } from '@muster/project-files';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import type { NodePin } from './node-pin.ts';
import type { TemplateValues } from './stack-templates.ts';

export interface Choices {
  readonly project: string;
  readonly hasPostgres: boolean;
  /** A command for `sh`. */
  readonly migrate: string | undefined;
  /** The commands of the workers, also for `sh`. */
  readonly workers: readonly string[];
  /** Whether a machine installs the dependencies and builds. */
  readonly build: boolean;
  /** The runtime of a Node.js application that is built. */
  readonly nodePin: NodePin | undefined;
}

export interface Application {
  readonly values: TemplateValues;
  /** The `ExecStart=` of each worker. */
  readonly workers: readonly string[];
  /** The problems that the user has to solve before the first deploy. */
  readonly warnings: readonly string[];
}

export interface PackageJson {
  readonly scripts?: Readonly<Record<string, unknown>>;
  readonly engines?: { readonly node?: unknown };
  readonly dependencies?: object;
  readonly devDependencies?: object;
  readonly workspaces?: unknown;
}

export function readIfPresent(path: string): string | null {
  try {
    return readFileSync(path, 'utf8');
  } catch (cause) {
    const { code, text } = describeFsError(cause);
    if (code === 'ENOENT') return null;
    throw new CommandFailedError(`cannot read ${path}: ${text}`, { cause });
  }
}

export function readPackageJson(): PackageJson {
  const text = readIfPresent('package.json') ?? '{}';
  try {
    return JSON.parse(text.trim()) ?? {};
  } catch (cause) {
    throw new CommandFailedError(`package.json is not valid JSON: ${messageOf(cause)}`, { cause });
  }
}

/** Turns a shell command into a value of `ExecStart=`, which itself ignores the unit's `PATH`. */
export function execLine(command: string): string {
  const words = command.split(' ');
  const isPlain = words.every((word) => quoteWord(word) === word);
  return isPlain && words[0] === 'node' ? command : `sh -c ${quoteWord(command)}`;
}

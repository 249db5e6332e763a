import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { messageOf } from '@muster/core/runtime/errors';
import { decodeLeniently } from '@muster/core/text/decode-text';
import { quoteWord } from '@muster/project-files/compose/unit-builder';
import { describeFsError } from '@muster/project-files/disk/file-problem';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import type { ScheduledJob } from './cron-line.ts';
import type { DatabaseName, TemplateValues } from './stack-templates.ts';

/** What the user has asked `new` for, as plain data. Commands are for `sh`. */
export interface ApplicationRequest {
  readonly stack: string;
  /** Whether `new` has found the stack itself. */
  readonly isDetected?: boolean;
  readonly project: string;
  readonly host: string;
  readonly databases: readonly DatabaseName[];
  /** Further lines of the database's secret, as `NAME=VALUE`. */
  readonly databaseVariables: readonly string[];
  readonly start?: string | undefined;
  readonly migrate?: string | undefined;
  readonly workers: readonly string[];
  readonly cronLines: readonly string[];
  /** The value of `Check=`. */
  readonly check?: string | undefined;
  /** Whether a machine installs the dependencies and builds. */
  readonly build: boolean;
  /** The Dockerfile that a machine builds. Without it, `apply` builds one at the top locally. */
  readonly dockerfile?: string | undefined;
  /** The value of `--node`. */
  readonly node?: string | undefined;
  /** Whether to write units that probably cannot serve. */
  readonly force: boolean;
}

/** A request with the migration and the workers of the Procfile. */
export interface Choices extends ApplicationRequest {
  readonly hasPostgres: boolean;
  readonly jobs: readonly ScheduledJob[];
}

export interface StartCommand {
  /** A command for `sh`. */
  readonly command: string;
  /** The option, file or framework that it comes from. */
  readonly origin: string;
}

/** What the reader of a stack has found out. */
export interface Application {
  /** These replace the defaults of `planApplicationProject`. */
  readonly values: TemplateValues;
  /** The folders in templates/parts that build it. */
  readonly parts: readonly string[];
  /** The Debian packages that the machines need. */
  readonly packages: readonly string[];
  /** Turns the command of a migration, worker or job into the value that its unit runs. */
  readonly toExecLine: (command: string) => string;
  /** What was chosen, and why. */
  readonly notes: readonly string[];
  /** The problems that the user has to solve before the first deploy. */
  readonly warnings: readonly string[];
  /** The ways in which the units would lose data. A new project with any needs `--force`. */
  readonly losses?: readonly string[];
}

/** Returns the commands that the units run beside the web server. */
export function otherCommands({ migrate, workers, jobs }: Choices): string[] {
  return [...(migrate ? [migrate] : []), ...workers, ...jobs.map(({ command }) => command)];
}

export function startNote({ command, origin }: StartCommand): string {
  return `The web server runs "${command}", from ${origin}.`;
}

export const checkNote =
  'The health check asks for /. If that redirects or is missing, pass --check PATH.';

export interface PackageJson {
  readonly name?: unknown;
  readonly scripts?: Readonly<Record<string, unknown>>;
  readonly engines?: Readonly<Record<string, unknown>>;
  readonly packageManager?: unknown;
  readonly devEngines?: unknown;
  readonly volta?: unknown;
  readonly dependencies?: object;
  readonly devDependencies?: object;
  readonly workspaces?: unknown;
}

export function readIfPresent(path: string): string | null {
  try {
    return decodeLeniently(readFileSync(path));
  } catch (cause) {
    const { code, text } = describeFsError(cause);
    if (code === 'ENOENT') return null;
    throw new CommandFailedError(`cannot read ${path}: ${text}`, { cause });
  }
}

export function readPackageJson(folder = '.'): PackageJson {
  const path = join(folder, 'package.json');
  const text = readIfPresent(path) ?? '{}';
  try {
    return JSON.parse(text.trim()) ?? {};
  } catch (cause) {
    throw new CommandFailedError(`${path} is not valid JSON: ${messageOf(cause)}`, { cause });
  }
}

/** Turns a shell command into a value of `ExecStart=`, which itself ignores the unit's `PATH`. */
export function execLine(command: string): string {
  const words = command.split(' ');
  const isPlain = words.every((word) => quoteWord(word) === word);
  return isPlain && words[0] === 'node' ? command : `sh -c ${quoteWord(command)}`;
}

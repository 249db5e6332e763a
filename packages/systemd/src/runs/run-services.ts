import type { ExecRequest } from '@muster/core/interfaces/exec';
import { lastOption, optionValues, parseUnitFile } from '@muster/core/unit-file/parser';
import type { UnitFile, UnitOption } from '@muster/core/unit-file/parser';
import { parseUnitName } from '@muster/core/unit-file/unit-name';
import { derivedServiceName, deriveService } from '../commands/service-copy.ts';
import type { OriginalService } from '../commands/service-copy.ts';
import { execUnitNamePrefix } from '../dbus/unit-names.ts';
import { epochFilePath, escapeSpecifiers, leaseGuardUnitName } from '../files/lease-binding.ts';

/** The services of a run. A container also has oneshots that create its volumes and remove it. */
export interface ExecServiceUnits {
  readonly copy: UnitFile;
  readonly prepare?: UnitFile;
  readonly remove?: UnitFile;
}

/** The time that a command gets between SIGTERM and SIGKILL. */
export const execStopTimeoutMs = 10_000;

export function execServiceName(unit: string, id: string): string {
  const prefix = parseUnitName(unit).prefix.slice(0, 64);
  return derivedServiceName(unit, `${execUnitNamePrefix}${prefix}-${id}`);
}

/** Returns the name of a helper unit of a run's service. It has the same instance. */
export function execHelperUnitName(copy: string, role: 'prepare' | 'remove' | 'terminal'): string {
  return derivedServiceName(copy, `${parseUnitName(copy).prefix}-${role}`);
}

export function parseOptionLines(section: string, lines: readonly string[]): readonly UnitOption[] {
  return parseUnitFile([`[${section}]`, ...lines].join('\n')).options;
}

/** Quotes words for `ExecStart=`, so that systemd expands nothing in them. */
export function quoteExecWords(words: readonly string[]): string {
  const escape = (text: string): string =>
    Buffer.from(text).toString('hex').replace(/../g, '\\x$&');
  return words
    .map((word) => `"${word.replace(/[%$]/g, '$&$&').replace(/[^\w %$./:=,@+-]+/g, escape)}"`)
    .join(' ');
}

/** Derives the service that runs the command, without what `addExecServiceOptions` adds. */
export function deriveExecService(
  original: OriginalService,
  { work }: Pick<ExecRequest, 'work'>,
): UnitFile {
  const { file } = original;
  const commands =
    work.type === 'command'
      ? [commandLine(file, work.words)]
      : optionValues(file, 'Service', 'ExecStart');
  const has = (option: RegExp): boolean => file.options.some(({ name }) => option.test(name));
  const lines = [
    ...commands.map((command) => `ExecStart=${command}`),
    // A program's configuration may name the credentials by their path in the original unit.
    ...(has(/^(?:Load|Set|Import)Credential/) ? ['BindReadOnlyPaths=-%d:/run/credentials/%n'] : []),
    ...(has(/^NoExecPaths$/) ? ['ExecPaths=-/usr/bin/env'] : []),
  ];
  const added = [...mountDependenciesOf(file), ...parseOptionLines('Service', lines)];
  return deriveService(original, added);
}

/** Builds the command line. `env` searches PATH, but a unit with its own root may lack `env`. */
function commandLine(file: UnitFile, words: readonly string[]): string {
  const hasRoot = ['RootDirectory', 'RootImage'].some((name) => lastOption(file, 'Service', name));
  const isDirect = hasRoot && words[0]?.startsWith('/') === true;
  return `${isDirect ? '' : '/usr/bin/env -- '}${quoteExecWords(words)}`;
}

/** Returns the dependencies on mounts. Without them a command could write below a mount point. */
export function mountDependenciesOf({ options }: UnitFile): UnitOption[] {
  return options.flatMap((option) => {
    const { section, name, value } = option;
    if (section !== 'Unit') return [];
    if (name.endsWith('MountsFor')) return option;
    if (!/^(?:Requires|Requisite|BindsTo|Wants|After)$/.test(name)) return [];
    const mounts = value.split(/\\\n|\s/).filter((word) => /\.(?:auto)?mount$/.test(word));
    return mounts.length === 0 ? [] : { section, name, value: mounts.join(' ') };
  });
}

/** Binds a run to the lease. The epoch file is optional, since it is removed with the original. */
export function leaseBindingOptions(unit: string, directory: string): UnitOption[] {
  const epochFile = escapeSpecifiers(epochFilePath(directory, unit));
  return [
    ...parseOptionLines('Unit', [`BindsTo=${leaseGuardUnitName}`, `After=${leaseGuardUnitName}`]),
    ...parseOptionLines('Service', [`EnvironmentFile=-${epochFile}`]),
  ];
}

/**
 * Adds the timeout, streams and type to a run's service. The service stays loaded after its end, so
 * that any musterd can read the exit status.
 * @param streams - the lines that say where its input and output are
 */
export function addExecServiceOptions(
  copy: UnitFile,
  { unit, work, timeoutMs }: ExecRequest,
  streams: readonly string[],
): UnitFile {
  const isList = optionValues(copy, 'Service', 'ExecStart').length > 1;
  const limit = isList ? 'TimeoutStartSec' : 'RuntimeMaxSec';
  const lines = [
    `Type=${isList ? 'oneshot' : 'exec'}`,
    'RemainAfterExit=yes',
    'IgnoreSIGPIPE=no',
    `TimeoutStopSec=${execStopTimeoutMs}ms`,
    // musterd enforces the timeout itself. This slightly longer one applies if musterd is down.
    ...(timeoutMs === undefined ? [] : [`${limit}=${Math.ceil(timeoutMs) + 1000}ms`]),
    ...streams,
  ];
  const place = work.type === 'exec' ? 'the container' : 'a copy';
  const description = parseOptionLines('Unit', [`Description=Run in ${place} of ${unit}`]);
  return { options: [...description, ...copy.options, ...parseOptionLines('Service', lines)] };
}

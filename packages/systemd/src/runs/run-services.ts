import { lastOption, optionValues, parseUnitFile, parseUnitName } from '@muster/core';
import type { RunRequest, UnitFile, UnitOption } from '@muster/core';
import { copyName, deriveCopy } from '../commands/service-copy.ts';
import type { Original } from '../commands/service-copy.ts';
import { runPrefix } from '../dbus/unit-names.ts';
import { epochPath, escapeSpecifiers, guardName } from '../files/lease-binding.ts';

/** A container has oneshots beside its copy: one creates its volumes, and one removes it. */
export interface RunServices {
  readonly copy: UnitFile;
  readonly prepare?: UnitFile;
  readonly remove?: UnitFile;
}

/** A command gets this time between SIGTERM and SIGKILL. */
export const stopLimitMs = 10_000;

export function runName(unit: string, id: string): string {
  return copyName(unit, `${runPrefix}${parseUnitName(unit).prefix.slice(0, 64)}-${id}`);
}

/** Returns the name of a unit that serves a copy. It has the same instance. */
export function sideName(copy: string, role: 'prepare' | 'remove' | 'terminal'): string {
  return copyName(copy, `${parseUnitName(copy).prefix}-${role}`);
}

export function optionsOf(section: string, lines: readonly string[]): readonly UnitOption[] {
  return parseUnitFile([`[${section}]`, ...lines].join('\n')).options;
}

/** Quotes words for `ExecStart=`, so that systemd expands nothing in them. */
export function quoteWords(words: readonly string[]): string {
  const escape = (text: string): string =>
    Buffer.from(text).toString('hex').replace(/../g, '\\x$&');
  return words
    .map((word) => `"${word.replace(/[%$]/g, '$&$&').replace(/[^\w %$./:=,@+-]+/g, escape)}"`)
    .join(' ');
}

/** Derives the copy of a service, without what `withSupervision` adds. */
export function serviceCopy(original: Original, { work }: RunRequest): UnitFile {
  const { file } = original;
  const commands =
    work.type === 'command'
      ? [commandLine(file, work.words)]
      : optionValues(file, 'Service', 'ExecStart');
  const has = (option: RegExp): boolean => file.options.some(({ name }) => option.test(name));
  const lines = [
    ...commands.map((command) => `ExecStart=${command}`),
    // A program's configuration may name the credentials by the path that they have in the original.
    ...(has(/^(?:Load|Set|Import)Credential/) ? ['BindReadOnlyPaths=-%d:/run/credentials/%n'] : []),
    ...(has(/^NoExecPaths$/) ? ['ExecPaths=-/usr/bin/env'] : []),
  ];
  return deriveCopy(original, [...mountsOf(file), ...optionsOf('Service', lines)]);
}

/** `env` finds a program as a shell would, but a root of the unit's own may not have `env`. */
function commandLine(file: UnitFile, words: readonly string[]): string {
  const hasRoot = ['RootDirectory', 'RootImage'].some((name) => lastOption(file, 'Service', name));
  const isDirect = hasRoot && words[0]?.startsWith('/') === true;
  return `${isDirect ? '' : '/usr/bin/env -- '}${quoteWords(words)}`;
}

/** Returns the dependencies on mounts. Without them a command could write below a mount point. */
export function mountsOf({ options }: UnitFile): UnitOption[] {
  return options.flatMap((option) => {
    const { section, name, value } = option;
    if (section !== 'Unit') return [];
    if (name.endsWith('MountsFor')) return option;
    if (!/^(?:Requires|Requisite|BindsTo|Wants|After)$/.test(name)) return [];
    const mounts = value.split(/\\\n|\s/).filter((word) => /\.(?:auto)?mount$/.test(word));
    return mounts.length === 0 ? [] : { section, name, value: mounts.join(' ') };
  });
}

/** Binds a copy to the lease. The file of the epoch goes when the original leaves the machine. */
export function leaseOptions(unit: string, directory: string): UnitOption[] {
  return [
    ...optionsOf('Unit', [`BindsTo=${guardName}`, `After=${guardName}`]),
    ...optionsOf('Service', [`EnvironmentFile=-${escapeSpecifiers(epochPath(directory, unit))}`]),
  ];
}

/**
 * Completes a copy. It stays loaded after its end, so that any musterd can read the exit status.
 * @param streams - the lines that say where its input and output are
 */
export function withSupervision(
  copy: UnitFile,
  { unit, timeoutMs }: RunRequest,
  streams: readonly string[],
): UnitFile {
  const isList = optionValues(copy, 'Service', 'ExecStart').length > 1;
  const limit = isList ? 'TimeoutStartSec' : 'RuntimeMaxSec';
  const lines = [
    `Type=${isList ? 'oneshot' : 'exec'}`,
    'RemainAfterExit=yes',
    'IgnoreSIGPIPE=no',
    `TimeoutStopSec=${stopLimitMs}ms`,
    // musterd keeps the time itself. This limit holds while musterd is away.
    ...(timeoutMs === undefined ? [] : [`${limit}=${Math.ceil(timeoutMs) + 1000}ms`]),
    ...streams,
  ];
  const description = optionsOf('Unit', [`Description=Run in a copy of ${unit}`]);
  return { options: [...description, ...copy.options, ...optionsOf('Service', lines)] };
}

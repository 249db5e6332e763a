import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import type { UnitInspector, UnitUsage } from '@muster/core/interfaces/inspector';
import { allProjects } from '@muster/core/model/access';
import { InvalidInputError, SystemdUnavailableError } from '@muster/core/runtime/errors';
import { findHostUnit, findUnitWithProjectPrefix } from '../files/host-clashes.ts';
import { defaultRuntimeDirectory } from '../files/locations.ts';
import type { Environment, ManagerContext, ManagerKind } from '../files/locations.ts';
import { runProgram } from '../programs/run-program.ts';
import { readJournal } from './journal.ts';
import { plainOutputEnvironment } from './journalctl.ts';

export interface InspectorOptions extends ManagerContext {
  /** Overrides the directory where systemd keeps a link for each unit that is up. */
  readonly unitsUpDirectory?: string;
}

const timeoutMs = 20_000;

/** Opens an inspector that runs systemctl and journalctl on this machine. */
export function openInspector(options: InspectorOptions): UnitInspector {
  return {
    status: async (unit, project) => {
      refuseClash(project, [unit]);
      refusePatterns(unit);
      return runSystemctl(systemctlStatusArgs(options.manager, unit), options.env);
    },
    use: async (units) => {
      for (const unit of units) refusePatterns(unit);
      const up = await unitsUp(options);
      const running = units.filter((unit) => up.has(unit));
      if (running.length === 0) return [];
      return parseUse(await runSystemctl(useArgs(options.manager, running), options.env));
    },
    journal: (unit, query, signal, project) => {
      const units = [unit, ...(query.forMerge?.moreUnits ?? [])];
      refuseClash(project, units);
      for (const name of units) refusePatterns(name);
      return readJournal(options.env, { manager: options.manager, unit, query }, signal);
    },
  };
}

/** systemctl and journalctl accept patterns as names, and would return other units. */
function refusePatterns(unit: string): void {
  if (/[*?[\]]/.test(unit)) throw new InvalidInputError(`${unit} is a pattern, not a unit name`);
}

function refuseClash(project: string | undefined, units: readonly string[]): void {
  if (project === undefined) return;
  const clash =
    project === allProjects ? findHostUnit(units) : findUnitWithProjectPrefix(project, units);
  if (clash !== null) throw new InvalidInputError(clash);
}

export function systemctlStatusArgs(manager: ManagerKind, unit: string): readonly string[] {
  return [...(manager === 'user' ? ['--user'] : []), 'status', '--no-pager', '-l', '--', unit];
}

async function unitsUp({ manager, env, unitsUpDirectory }: InspectorOptions): Promise<Set<string>> {
  const directory =
    unitsUpDirectory ?? join(defaultRuntimeDirectory(manager, env), 'systemd/units');
  const prefix = 'invocation:';
  const names = await readdir(directory).catch((cause: unknown) => {
    throw new SystemdUnavailableError(`cannot read ${directory}`, { cause });
  });
  const links = names.filter((name) => name.startsWith(prefix));
  return new Set(links.map((name) => name.slice(prefix.length)));
}

const usedProperties = ['Id', 'MemoryCurrent', 'CPUUsageNSec', 'TasksCurrent'] as const;

function useArgs(manager: ManagerKind, units: readonly string[]): readonly string[] {
  const properties = usedProperties.map((property) => `--property=${property}`);
  return [...(manager === 'user' ? ['--user'] : []), 'show', ...properties, '--', ...units];
}

const notAccounted = 2n ** 64n - 1n;

/**
 * Reads an unsigned 64-bit counter. CPU time reaches 2^53 ns after 104 days of one CPU. Above that
 * the number is rounded, by at most 1 µs.
 * @returns null for `[not set]`, `[no data]` and 2^64 - 1, which say that the kernel does not
 * account it
 */
function parseCounter(text: string): number | null {
  if (!/^\d+$/.test(text)) return null;
  const value = BigInt(text);
  return value >= notAccounted ? null : Number(value);
}

/** Parses the output of `systemctl show`: one block for each unit, separated by blank lines. */
function parseUse(text: string): UnitUsage[] {
  return text.split('\n\n').flatMap((block) => {
    const valueOf = (property: (typeof usedProperties)[number]): string =>
      new RegExp(`^${property}=(.*)`, 'm').exec(block)?.[1] ?? '';
    const unit = valueOf('Id');
    if (unit === '') return [];
    return {
      unit,
      memoryBytes: parseCounter(valueOf('MemoryCurrent')),
      cpuNs: parseCounter(valueOf('CPUUsageNSec')),
      tasks: parseCounter(valueOf('TasksCurrent')),
    };
  });
}

/**
 * Returns the output of systemctl. Its exit status describes the unit and is no error if there is
 * output. Status 4 says that the unit does not exist.
 */
async function runSystemctl(args: readonly string[], env: Environment): Promise<string> {
  const options = { env: plainOutputEnvironment(env), timeoutMs };
  const command = ['systemctl', ...args];
  const { status, signal, errorCode, stdout, stderr } = await runProgram(command, options);
  if (signal === 'SIGKILL')
    throw new SystemdUnavailableError(`systemctl gave no answer within ${timeoutMs / 1000} s`);
  if (stdout !== '' || status === 4) return stdout + stderr;
  const reason =
    errorCode === null
      ? `it ended with ${signal ?? `status ${status}`}`
      : `spawn systemctl ${errorCode}`;
  throw new SystemdUnavailableError(`systemctl failed: ${stderr.split('\n')[0] || reason}`);
}

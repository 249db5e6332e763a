import { mkdtempDisposable, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { hostPathsInUnitFile } from '@muster/core/files/host-paths';
import { checkUnitFile } from '@muster/core/lint/check-unit-file';
import { replaceQuadletNames } from '@muster/core/quadlet/generator';
import { mayBeQuadlet } from '@muster/core/quadlet/stored-text';
import { groupBy } from '@muster/core/runtime/group-by';
import { optionsWithLineNumbers, tryParseUnitFile } from '@muster/core/unit-file/parser';
import { readSystemdFindings } from '@muster/core/unit-file/systemd-findings';
import type { SystemdFinding } from '@muster/core/unit-file/systemd-findings';
import { checkUnitName, parseUnitName, templateOf } from '@muster/core/unit-file/unit-name';
import { runProgram } from '../programs/run-program.ts';

export interface AnalyzeOptions {
  /** The value of `PATH`, for finding `systemd-analyze`. */
  readonly path: string | undefined;
  /** `systemd-analyze` is killed after this time. */
  readonly limitMs: number;
  /** The parent of the temporary directory for the unit files. The default is the system's. */
  readonly directory?: string;
  /** The program to run instead of `systemd-analyze`. */
  readonly program?: string;
}

const prefix = 'muster-verify-';
const analyzeEnvironment = {
  LC_ALL: 'C.UTF-8',
  SYSTEMD_COLORS: '0',
  // Excludes messages about deprecated spellings, which still work.
  SYSTEMD_LOG_LEVEL: 'warning',
  SYSTEMD_LOG_TARGET: 'console',
};

/** Removes the temporary directories of a process that was killed. */
export async function removeStaleLintDirectories(directory: string): Promise<void> {
  const names = (await readdir(directory)).filter((name) => name.startsWith(prefix));
  await Promise.all(names.map((name) => rm(join(directory, name), { recursive: true })));
}

/** The most files for one run, because the kernel limits the length of a command line. */
const filesPerRun = 1_000;

/**
 * Checks unit files with `systemd-analyze verify`. This does not run the programs in them. systemd
 * sees only these files, not the units of this machine, so the findings depend only on its version.
 * @param files - the text of each unit; invalid unit names are skipped
 * @returns the findings of each unit; none if the program is missing
 * @throws if the files cannot be written, or the program times out or is killed
 */
export async function analyzeUnits(
  files: ReadonlyMap<string, string>,
  options: AnalyzeOptions,
): Promise<Map<string, readonly SystemdFinding[]>> {
  const found = new Map<string, readonly SystemdFinding[]>();
  const valid = [...files].filter(([unit]) => checkUnitName(unit) === null);
  // Only the first file of each group is checked, and its findings apply to the others.
  const groups = [...groupBy(valid, ([unit, text]) => lintCacheKey(unit, text)).values()];
  for (let at = 0; at < groups.length; at += filesPerRun) {
    const part = groups.slice(at, at + filesPerRun);
    const findings = await analyzeOnce(new Map(part.map(([first]) => first)), options);
    for (const units of part) {
      const ofAll = findings.get(units[0][0]);
      if (ofAll !== undefined) for (const [unit] of units) found.set(unit, ofAll);
    }
  }
  return found;
}

/**
 * Returns a key that is equal for units for which `systemd-analyze` finds the same: instances of a
 * template with the same text, and services with the same text if it does not depend on the name.
 */
export function lintCacheKey(unit: string, text: string): string {
  const isNameless = unit.endsWith('.service') && !text.includes('%') && !text.includes(unit);
  return `${templateOf(unit) ?? (isNameless ? '.service' : unit)}\n${text}`;
}

async function analyzeOnce(
  files: ReadonlyMap<string, string>,
  { path, limitMs, directory = tmpdir(), program = 'systemd-analyze' }: AnalyzeOptions,
): Promise<ReadonlyMap<string, readonly SystemdFinding[]>> {
  // Unit files may contain secrets. `mkdtemp` creates a directory that only its owner can read.
  await using own = await mkdtempDisposable(join(directory, prefix));
  const paths = [...files.keys()].map((unit) => join(own.path, unit));
  await Promise.all(
    [...files].map(([unit, text]) =>
      writeFile(join(own.path, unit), asService(withFullPaths(text))),
    ),
  );
  const command = [program, 'verify', '--man=no', ...paths];
  const { status, stderr, errorCode, errorText } = await runProgram(command, {
    env: { ...analyzeEnvironment, PATH: path, SYSTEMD_UNIT_PATH: own.path },
    cwd: own.path,
    timeoutMs: limitMs,
  });
  if (errorCode === 'ENOENT') return new Map();
  if (status === null) throw new Error(errorText);
  const found = [...readSystemdFindings(stderr, files)].map(
    ([unit, findings]) => [unit, withoutNeedlessRefusal(unit, files.get(unit), findings)] as const,
  );
  return new Map(found.filter(([, findings]) => findings.length > 0));
}

/**
 * Drops systemd's refusal of a unit if `checkUnitFile` reports it too, or if the lint itself may
 * have caused it: a template gets a made-up instance, and a container may lack a machine id (`%m`).
 */
function withoutNeedlessRefusal(
  unit: string,
  text = '',
  findings: readonly SystemdFinding[],
): readonly SystemdFinding[] {
  const others = findings.filter(({ isRefusal }) => isRefusal !== true);
  const file = others.length === findings.length ? null : tryParseUnitFile(text);
  if (file === null) return findings;
  const unknown = parseUnitName(unit).isTemplate ? /%[iIfm]/ : /%m/;
  const lines = new Set(others.map(({ line }) => line));
  // For a continued option, systemd names the last line.
  const isUncertain = [...optionsWithLineNumbers(text)].some(
    ({ line, value }) => unknown.test(value) && lines.has(line + value.split('\n').length - 1),
  );
  return isUncertain || checkUnitFile(file, unit).systemdRefusals.length > 0 ? others : findings;
}

/** Replaces relative host paths, as the agent will. All lines keep their numbers. */
function withFullPaths(text: string): string {
  if (tryParseUnitFile(text) === null) return text;
  const lines = text.split('\n');
  for (const option of optionsWithLineNumbers(text)) {
    const [found] = hostPathsInUnitFile({ options: [option] });
    const { section, name, value, line } = option;
    if (found?.isRelative === true && section === 'Service' && !value.includes('\n'))
      lines[line - 1] = `${name}=${value.slice(0, found.start)}/files${value.slice(found.end)}`;
  }
  return lines.join('\n');
}

/** Hides podman's sections of a Quadlet file from systemd. All lines keep their numbers. */
function asService(text: string): string {
  if (!mayBeQuadlet(text)) return text;
  const hidden = text.replace(/^[ \t]*\[(Container|Pod|Image|Quadlet)\]/gm, '[X-$1]');
  return `${replaceQuadletNames(hidden)}\n\n[Service]\nExecStart=/bin/true\n`;
}

import { hash as digest } from 'node:crypto';
import {
  chmodSync,
  existsSync,
  lstatSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  unlinkSync,
  writeFileSync,
} from 'node:fs';
import { basename, dirname, resolve } from 'node:path';
import { readConfinedMark } from '@muster/core/confinement/mark';
import { jobRunStages } from '@muster/core/model/job-run';
import type { JobRunMark, JobRunStage } from '@muster/core/model/job-run';
import { unitFactsOf } from '@muster/core/unit-facts/unit-facts';
import { optionValues, parseUnitFile } from '@muster/core/unit-file/parser';
import { unlessMissing } from '../programs/system-errors.ts';
import { escapeSpecifiers } from './lease-binding.ts';
import { replaceFile, withWriteErrorPath } from './replace-file.ts';

/*
 * The mark of a job with `Once=yes` is one file. It contains the id of the run, and its name ends
 * with the stage. Lines in the unit file test and rename it. So the job cannot run twice even if
 * another unit or a person starts it, and its result is kept while musterd does not run.
 */

export const onceGuardHeader = '\n# Added by muster: it runs only once, whoever starts it.\n';

/** Adds the lines that test and rename the mark, if the unit has `Once=yes`. */
export function addOnceGuardLines(name: string, text: string, directory: string): string {
  if (!unitFactsOf(name, text).isOnce) return text;
  const path = escapeSpecifiers(markPath(directory, name));
  const gate = readConfinedMark(text) === null ? renamingGate(path) : sandboxedOnceGuard(path);
  const ownCommands = optionValues(parseUnitFile(text), 'Service', 'ExecStartPre');
  const lines = [
    '[Unit]',
    // An unmet condition lets units that require this one start. A failed assertion does not.
    `ConditionPathExists=!${path}.succeeded`,
    `ConditionPathExists=!${path}.skipped`,
    `AssertPathExists=${path}.permitted`,
    ...gate.unit,
    '[Service]',
    ...gate.service,
    // Reset the list, because the mark has to be renamed before any command of the job runs.
    'ExecStartPre=',
    ...[gate.begin, ...ownCommands].map((each) => `ExecStartPre=${each}`),
    `ExecStartPost=${gate.succeed}`,
    `ExecStopPost=${gate.end}`,
  ];
  return `${text}${onceGuardHeader}${lines.join('\n')}\n`;
}

function renamingGate(path: string): OnceGuardLines {
  // `+` bypasses `User=` and the sandbox, and `command -p` ignores the unit's PATH.
  const shell = (script: string): string => `+/bin/sh -c '${script}' muster-once "${path}"`;
  const move = (from: JobRunStage, to: JobRunStage): string =>
    `command -p mv "$$1.${from}" "$$1.${to}"`;
  return {
    unit: [],
    service: [],
    begin: shell(move('permitted', 'begun')),
    succeed: shell(move('begun', 'succeeded')),
    end: shell(`test ! -e "$$1.begun" || ${move('begun', 'failed')}`),
  };
}

/** Returns the run id and stage of a `Once=yes` job, or null if it has no mark. */
export function readRunMark(directory: string, name: string): JobRunMark | null {
  const path = markPath(directory, name);
  const mark = readMarkFile(path);
  if (mark?.stage !== 'permitted' && mark?.stage !== 'withdrawn') return mark;
  return { ...mark, stage: readSandboxedRunStage(path) ?? mark.stage };
}

function readMarkFile(path: string): JobRunMark | null {
  // systemd renames the file only to later stages, so a search in their order cannot miss it.
  for (const stage of jobRunStages) {
    const text = unlessMissing(() => readFileSync(`${path}.${stage}`, 'utf8'));
    if (text !== null) return { run: Number(text), stage };
  }
  return null;
}

interface MarkPlaces {
  readonly unitDirectory?: string;
  readonly stateDirectory?: string;
}

/** Sets the mark of a `Once=yes` job, or removes it if null. @throws {CannotWriteError} */
export function writeRunMark(
  directory: string,
  name: string,
  mark: JobRunMark | null,
  { unitDirectory, stateDirectory = directory }: MarkPlaces = {},
): void {
  const path = markPath(directory, name);
  const before = readMarkFile(path);
  if (before === null && mark === null) return removeSandboxStages(path, stateDirectory);
  if (mark !== null && before?.run === mark.run) {
    if (mark.stage === 'permitted') return;
    withdrawSandboxedRun(path);
    const from = mark.stage === 'withdrawn' ? 'permitted' : before.stage;
    // If systemd begins the run at this moment, only one of the two renames succeeds.
    return void unlessMissing(() => renameSync(`${path}.${from}`, `${path}.${mark.stage}`));
  }
  for (const stage of jobRunStages) rmSync(`${path}.${stage}`, { force: true });
  removeSandboxStages(path, stateDirectory);
  if (mark === null) return;
  withWriteErrorPath(path, () => mkdirSync(dirname(path), { recursive: true, mode: 0o755 }));
  if (mark.stage === 'permitted' && mayBeConfined(name, unitDirectory))
    withWriteErrorPath(stateDirectory, () => permitSandboxedRun(path, stateDirectory));
  replaceFile(`${path}.${mark.stage}`, `${mark.run}\n`, { temporary: `${path}.new`, mode: 0o644 });
}

/** Only confined jobs get stage files on disk. Others have to run even if the disk is full. */
function mayBeConfined(name: string, unitDirectory: string | undefined): boolean {
  if (unitDirectory === undefined) return true;
  const text = unlessMissing(() => readFileSync(`${unitDirectory}/${name}`, 'utf8'));
  return text === null || readConfinedMark(text) !== null;
}

/** Returns a mark's path. The name is hashed, since it may be too long or have a backslash. */
function markPath(directory: string, name: string): string {
  return `${directory}/once/${digest('sha1', name)}`;
}

/*
 * A confined job with `Once=yes` cannot rename its mark, because a command with `+` would run as
 * root with the job's LD_PRELOAD. It sees a folder with an empty file for each stage, and writes
 * into them. It can lie about its own run, but it cannot create a file or a link for root to
 * follow.
 *
 * The job can make the files as large as it likes, and a full /run stops systemd's reloads. So they
 * are on the disk. Only a link beside the mark leads to them, and a reboot removes both link and
 * mark.
 */

const inside = '/run/muster-once';
const latestFirst = ['succeeded', 'failed', 'begun'] as const;

/** Only root can enter this parent folder, so only the job can reach the files inside. */
const outer = (mark: string): string => `${mark}.sandbox`;
const folder = (mark: string): string => `${outer(mark)}/stages`;
const onDisk = (mark: string, state: string): string => resolve(state, 'once', basename(mark));

/** The extra unit-file lines of a `Once=yes` job, and the commands that record its stages. */
interface OnceGuardLines {
  readonly unit: readonly string[];
  readonly service: readonly string[];
  readonly begin: string;
  readonly succeed: string;
  readonly end: string;
}

function sandboxedOnceGuard(mark: string): OnceGuardLines {
  const shell = (script: string): string => `/bin/sh -c 'cd ${inside} || exit; ${script}'`;
  return {
    unit: [
      `ConditionFileNotEmpty=!${folder(mark)}/succeeded`,
      `AssertFileNotEmpty=!${folder(mark)}/begun`,
    ],
    service: [`BindPaths=-"${folder(mark)}":${inside}`],
    // The job writes `begun` before it tests `permitted`, and musterd removes `permitted` before it
    // tests `begun`, so at least one of them sees the other.
    begin: shell('test ! -s begun && echo >begun && { test -e permitted || ! : >begun; }'),
    succeed: shell('test -s begun && echo >succeeded'),
    // The folder is gone if the mark was replaced before the job has been stopped.
    end: `-${shell('test ! -s begun || test -s succeeded || echo >failed')}`,
  };
}

function permitSandboxedRun(mark: string, state: string): void {
  mkdirSync(onDisk(mark, state), { recursive: true, mode: 0o700 });
  symlinkSync(onDisk(mark, state), outer(mark));
  mkdirSync(folder(mark));
  chmodSync(folder(mark), 0o755);
  writeFileSync(`${folder(mark)}/permitted`, '', { mode: 0o644 });
  for (const stage of latestFirst) {
    writeFileSync(`${folder(mark)}/${stage}`, '');
    chmodSync(`${folder(mark)}/${stage}`, 0o666);
  }
}

function withdrawSandboxedRun(mark: string): void {
  rmSync(`${folder(mark)}/permitted`, { force: true });
}

/** Returns the latest stage that a confined job has recorded, or undefined if it has not begun. */
function readSandboxedRunStage(mark: string): JobRunStage | undefined {
  return latestFirst.find(
    (stage) => (statSync(`${folder(mark)}/${stage}`, { throwIfNoEntry: false })?.size ?? 0) > 0,
  );
}

function removeSandboxStages(mark: string, state: string): void {
  if (lstatSync(outer(mark), { throwIfNoEntry: false }) !== undefined) unlinkSync(outer(mark));
  if (existsSync(onDisk(mark, state))) rmSync(onDisk(mark, state), { recursive: true });
}

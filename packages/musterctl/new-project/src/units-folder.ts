import { lstatSync, rmSync, writeFileSync } from 'node:fs';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import { hasPlacementOption, togetherTargetName } from '@muster/core/options/implied-placement';
import { musterYamlFileName } from '@muster/project-files/directory/file-names';
import { DirectoryError, formatProblem } from '@muster/project-files/directory/problems';
import type { EnabledUnits } from '@muster/project-files/directory/read-enabled-units';
import { subdirectoriesWithUnits } from '@muster/project-files/directory/subdirectory-hint';
import { describeFsError } from '@muster/project-files/disk/file-problem';
import { decideUnitStates, findObstacles } from './unit-decisions.ts';
import type { UnitDecision } from './unit-decisions.ts';

/** @throws {CommandFailedError} if the current folder has a muster.yaml */
export function assertNoSettings(): void {
  if (lstatSync(musterYamlFileName, { throwIfNoEntry: false }) === undefined) return;
  throw new CommandFailedError(
    `${musterYamlFileName} exists already, and nothing was written: run "musterctl apply .", or move it away`,
  );
}

/** Makes a project of the units in the current folder, and edits none. Returns the lines to print. */
export function writeUnitsProject(folder: EnabledUnits, project: string): string[] {
  // The states would be wrong if a unit were missing.
  const broken = folder.problems.filter(({ kind }) => kind !== 'unused' && kind !== 'outside');
  if (broken.length > 0) throw new DirectoryError(broken);

  const target = togetherTargetName(project);
  const units = folder.units.filter(({ name }) => name !== target);
  const placed = units.find((unit) => hasPlacementOption(unit, unit.name))?.name;
  const decisions = decideUnitStates({ ...folder, units });
  const files = new Map([[musterYamlFileName, settingsText(project, placed, decisions)]]);
  const hasTarget = lstatSync(target, { throwIfNoEntry: false }) !== undefined;
  if (placed === undefined && !hasTarget) files.set(target, stickyTarget);
  writeAllOrNone(files);

  const obstacles = [...folder.problems.map(formatProblem), ...findObstacles(units)];
  return [
    `Wrote ${[...files.keys()].join(' and ')} for the project ${project}. Your files are unchanged.`,
    ...decisionLines(decisions),
    '',
    ...placementLines(target, placed, hasTarget),
    ...paragraph(
      'Units in subfolders are not part of it. Each folder is a project:',
      subfolderCommands(),
    ),
    ...paragraph('Correct these first:', obstacles),
    '',
    'Check it with "musterctl lint .", and deploy it with "musterctl apply .".',
  ];
}

/** Returns the command that applies each subfolder with units. */
export function subfolderCommands(): string[] {
  return subdirectoriesWithUnits(['.']).map(({ path, hasSettings }) => {
    const word = /^\w[\w@./-]*$/.test(path) ? path : `'./${path.replaceAll("'", "'\\''")}'`;
    return `${hasSettings ? '' : `(cd ${word} && musterctl new) && `}musterctl apply ${word}`;
  });
}

const stickyTarget = `# All units of the project follow this target.
[Unit]
Description=Keeps the units of a project on one machine

# The units may keep data anywhere on their machine, so they wait for it while it is down.
# If they keep none there, remove this file, and they fail over together.
[X-Fleet]
Sticky=yes
`;

function settingsText(
  project: string,
  placed: string | undefined,
  decisions: readonly UnitDecision[],
): string {
  const together = [
    '# The units were written for one machine, so they stay on one.',
    'together: yes',
  ];
  return [
    '# The name under which the cluster knows these units.',
    `project: ${project}`,
    '',
    ...(placed === undefined
      ? together
      : [`# There is no "together: yes", because ${placed} has a placement option.`]),
    '',
    '# launched: muster starts it, as a boot does after "systemctl enable".',
    '# loaded: it is on the machine, and runs only when something starts it.',
    ...(decisions.some(({ state }) => state === 'inactive')
      ? ['# inactive: muster puts it on no machine.']
      : []),
    'units:',
    ...decisions.map(settingsLine),
    '',
  ].join('\n');
}

function settingsLine({ name, state, reason }: UnitDecision): string {
  if (state === 'default') return `  # ${name} has [X-Fleet], so it is ${reason} by default.`;
  if (state === 'template') return `  # ${name}: ${reason}`;
  // The name of a unit has no quote, and a backslash is literal between single quotes.
  const key = /^\w[\w.@-]*$/.test(name) ? name : `'${name}'`;
  return `  ${key}: ${state} # ${reason}`;
}

const headings = new Map<UnitDecision['state'], string>([
  ['launched', 'These will run, as after "systemctl enable" and a boot:'],
  ['loaded', 'These are only loaded, and run when something starts them:'],
  [
    'inactive',
    'These stay with the host, because muster starts its units late in a boot. Install and enable them there:',
  ],
  ['default', 'These have [X-Fleet], and keep their default:'],
  ['template', 'These are templates:'],
]);

function decisionLines(decisions: readonly UnitDecision[]): string[] {
  const width = Math.max(...decisions.map(({ name }) => name.length));
  return [...headings].flatMap(([state, heading]) =>
    paragraph(
      heading,
      decisions
        .filter((each) => each.state === state)
        .map(({ name, reason }) => `${name.padEnd(width)}  ${reason}`),
    ),
  );
}

function placementLines(target: string, placed: string | undefined, hasTarget: boolean): string[] {
  if (placed !== undefined)
    return [`${placed} has a placement option, so the units may run on different machines.`];
  if (hasTarget) return [`All units run on the machine of your ${target}.`];
  return [
    'All units run on one machine, and wait for it while it is down, because it may have their data.',
    `If they keep no data there, remove ${target}, and they fail over together.`,
  ];
}

function paragraph(heading: string, lines: readonly string[]): string[] {
  return lines.length === 0 ? [] : ['', heading, ...lines.map((line) => `  ${line}`)];
}

function writeAllOrNone(files: ReadonlyMap<string, string>): void {
  const begun: string[] = [];
  try {
    // muster.yaml comes last, so that a killed process leaves no project without its target.
    for (const [path, text] of [...files].reverse()) {
      begun.push(path);
      writeFileSync(path, text, { flag: 'wx' });
    }
  } catch (cause) {
    const { code, text } = describeFsError(cause);
    if (code === 'EEXIST') begun.pop();
    for (const path of begun) rmSync(path, { force: true });
    throw new CommandFailedError(`cannot write into ${process.cwd()}: ${text}`, { cause });
  }
}

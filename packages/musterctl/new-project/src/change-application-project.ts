import { existsSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import type { CommandContext } from '@muster/cli-base/connection/context';
import type { Terminal } from '@muster/cli-base/output/terminal';
import { readIfPresent } from './application-files.ts';
import type { ApplicationRequest } from './application-files.ts';
import { nodeInput, procfileOthersInput } from './application-inputs.ts';
import { planApplicationProject } from './application-project.ts';
import type { ApplicationProject } from './application-project.ts';
import { chooseNodePin, readWantedNode, updateNodePin } from './choose-node-pin.ts';
import { assertNoLateVariables, checkAddedDatabases } from './added-databases.ts';
import { changeOfGitAttributes, planFileChanges, writeFileChanges } from './file-changes.ts';
import { findWebUnit, inferRecord, inferRequest, numberedStem } from './infer-record.ts';
import { linesOf } from './merge-lines.ts';
import { findPinnedPackages, nodeVersionOf, replacePin } from './node-pin.ts';
import { isWantedVersion } from './node-version.ts';
import { withoutOwnDataLines } from './own-data-lines.ts';
import {
  formatRecord,
  readRecord,
  readWatchedInputs,
  recordPath,
  scriptChecksums,
} from './project-record.ts';
import type { ProjectRecord } from './project-record.ts';
import { setupNotes } from './setup-notes.ts';
import { databaseNames, fillStackTemplate } from './stack-templates.ts';
import type { TemplateRequest, TemplateValues } from './stack-templates.ts';

type Additions = Pick<
  ApplicationRequest,
  | 'databases'
  | 'databaseVariables'
  | 'start'
  | 'migrate'
  | 'workers'
  | 'cronLines'
  | 'check'
  | 'force'
>;

/** Returns what the folder `units` was made for, or null if `new` has not made it. */
export function findExistingRequest(): ApplicationRequest | null {
  return existsSync('units/.') ? (readRecord()?.request ?? inferRequest()) : null;
}

/** The files keep their own pin, so this plans with one that needs no download, and drops its notes. */
async function plan(request: ApplicationRequest, force: boolean, terminal: Terminal) {
  const node = '26';
  const project = await planApplicationProject({ ...request, node, force }, terminal);
  if (!project.template.parts.includes('node-build')) return project;
  return { ...project, notes: without(project.notes, (await chooseNodePin(node, terminal)).notes) };
}

/** Adds to the folder `units`, and leaves the rest as it is. Returns the lines to print. */
export async function addToApplicationProject(
  existing: ApplicationRequest,
  additions: Additions,
  context: CommandContext,
): Promise<string[]> {
  const { terminal } = context;
  const request = withAdditions(existing, additions);
  const before = await plan(existing, true, terminal);
  const after = await plan(request, true, terminal);
  const recorded = readRecord();
  const record = recorded ?? inferRecord(existing, before.template);
  const template = addToTemplate(record.template, before.template, after.template, additions);
  assertHasGivenLines(record.template, template, additions);
  assertNotDeleted(record.template, after.template, additions);
  assertNoLateVariables(record.template, template, additions.force);
  const warnings = await checkAddedDatabases(record.template, template, additions.force, context);

  // What has changed in the application is not followed here, so the warnings about it stay.
  const watched = readWatchedInputs(request, template);
  const known = Object.entries(record.inputs).filter(([name]) => name in watched);
  const inputs = { ...watched, ...Object.fromEntries(known) };
  const notes = [
    ...without(notesOf(after, template), notesOf(before, record.template)),
    ...(hasNewCommands(record.template, template) ? ownVariablesNotes(template) : []),
    ...(recorded === null ? [...otherStartNotes(record.template), ...otherNodeNotes()] : []),
    ...warnings,
  ];
  const next = { request, template, inputs, scripts: record.scripts };
  const lines = changeFiles(record, next, notes, additions.force);
  const packages = without(after.packages, before.packages);
  if (packages.length > 0) lines.push('', ...(await setupNotes(context, packages)));
  return lines.length > 0 ? lines : ['The units have that already.'];
}

/** Lets the folder `units` follow the application, and moves its Node.js to the newest release. */
export async function updateApplicationProject(
  existing: ApplicationRequest,
  { node, force }: Pick<ApplicationRequest, 'node' | 'force'>,
  terminal: Terminal,
): Promise<string[]> {
  const pinned = readPinnedNode();
  const hasRecord = existsSync(recordPath);
  const followed = await followApplication(existing, force, terminal).catch((error: unknown) => {
    // A folder that 0.6.0 stored has no record. Its pin moves, whatever the application is like.
    if (hasRecord || pinned === undefined || !(error instanceof CommandFailedError)) throw error;
    return { lines: [`Warning: only Node.js is renewed: ${error.message}`], isNodeChanged: false };
  });
  const { lines, isNodeChanged } = followed;
  if (pinned === undefined && node === undefined) {
    recordCurrentInputs();
    return lines.length > 0 ? lines : ['The units are up to date.'];
  }

  // The download can fail, so what is done is printed first.
  if (lines.length > 0) terminal.print([...lines, ''].join('\n'));
  const wanted = isNodeChanged ? readWantedNode()?.range : undefined;
  const fits = wanted === undefined || isWantedVersion(pinned ?? '', wanted);
  const pinLines = await updateNodePin(node ?? (fits ? undefined : wanted), terminal);
  recordCurrentInputs();
  return pinLines;
}

/** Follows everything but the version of Node.js, which stays recorded as it was. */
async function followApplication(request: ApplicationRequest, force: boolean, terminal: Terminal) {
  const recorded = readRecord();
  const planned = await plan(request, force || request.force || recorded === null, terminal);
  const record = recorded ?? inferRecord(request, planned.template);
  const current = readWatchedInputs(request, planned.template);
  const hasChanged = (name: string): boolean => current[name] !== record.inputs[name];
  const template = withoutOwnDataLines(
    record.template,
    followInTemplate(record.template, planned.template, hasChanged(procfileOthersInput)),
  );

  const isSame = isDeepStrictEqual(
    fillStackTemplate(template).units,
    fillStackTemplate(record.template).units,
  );
  const notes = [
    ...(isSame ? [] : planned.notes),
    ...(recorded === null ? [...otherStartNotes(template), ...otherNodeNotes()] : []),
  ];
  if (planned.template.values['sticky'] && !template.values['sticky'])
    notes.push(
      'Warning: the application seems to keep data in files, which its units do not keep.',
    );
  const oldNode = nodeInput in record.inputs && { [nodeInput]: record.inputs[nodeInput] ?? null };
  const inputs = { ...readWatchedInputs(request, template), ...oldNode };
  const lines = changeFiles(record, { ...record, template, inputs }, notes, force);
  return { lines, isNodeChanged: hasChanged(nodeInput) };
}

function readPinnedNode(): string | undefined {
  return nodeVersionOf(findPinnedPackages(readIfPresent('units/muster.yaml') ?? ''));
}

function recordCurrentInputs(): void {
  const record = readRecord();
  if (record === null) return;
  const inputs = readWatchedInputs(record.request, record.template);
  writeFileChanges([{ path: recordPath, text: formatRecord({ ...record, inputs }) }]);
}

function without<T>(items: readonly T[], others: readonly T[]): T[] {
  return items.filter((item) => !others.some((other) => isDeepStrictEqual(item, other)));
}

function withAdditions(request: ApplicationRequest, additions: Additions): ApplicationRequest {
  const join = (key: 'databaseVariables' | 'workers' | 'cronLines'): string[] => [
    ...without(request[key], additions[key]),
    ...additions[key],
  ];
  const databases = [...request.databases, ...additions.databases];
  const variables = without(additions.databaseVariables, request.databaseVariables);
  return {
    ...request,
    databases: databaseNames.filter((name) => databases.includes(name)),
    databaseVariables: [...request.databaseVariables, ...variables],
    workers: join('workers'),
    cronLines: join('cronLines'),
    start: additions.start ?? request.start,
    migrate: additions.migrate ?? request.migrate,
    check: additions.check ?? request.check,
  };
}

/** Takes over only what the additions change. Units keep their names, and so their data. */
function addToTemplate(
  old: TemplateRequest,
  before: TemplateRequest,
  after: TemplateRequest,
  additions: Additions,
): TemplateRequest {
  const given = (['start', 'migrate', 'check'] as const).filter((key) => additions[key]);
  const changed = Object.keys({ ...before.values, ...after.values }).filter(
    (key) => before.values[key] !== after.values[key],
  );
  // A new worker or job would lose what it writes without the web server's mounts.
  if (after.values['sharesMounts']) changed.push('sharesMounts');
  const values = Object.fromEntries([...given, ...changed].map((key) => [key, after.values[key]]));
  // `withAdditions` has put the given workers and jobs last.
  const workers = after.workers.slice(after.workers.length - additions.workers.length);
  const jobs = after.jobs.slice(after.jobs.length - additions.cronLines.length);
  return {
    ...old,
    databases: after.databases,
    parts: [...old.parts, ...without(after.parts, [...before.parts, ...old.parts])],
    values: keepingDevDependencies(old, { ...old.values, ...values, sticky: old.values['sticky'] }),
    workers: [...old.workers, ...without(workers, old.workers)],
    jobs: [...old.jobs, ...without(jobs, old.jobs)],
  };
}

/** Units that have had the devDependencies keep them, because an edited command may need them. */
function keepingDevDependencies(old: TemplateRequest, values: TemplateValues): TemplateValues {
  return old.values['omitDev'] || !values['omitDev'] ? values : { ...values, omitDev: false };
}

function followInTemplate(
  old: TemplateRequest,
  planned: TemplateRequest,
  hasNewProcfile: boolean,
): TemplateRequest {
  // Only the user can move data, so the units go on keeping it where they do.
  const movesData = Boolean(old.values['sticky']) !== Boolean(planned.values['sticky']);
  const dataKeys =
    old.stack === 'container'
      ? ['dataPath', 'volumes', 'readOnlyMount']
      : ['dataLinks', 'dataPaths', 'migrate', 'migrateAtStart'];
  const keys = [
    ...(movesData ? ['sticky', ...dataKeys] : []),
    ...(hasNewProcfile ? [] : ['migrate']),
  ];
  const values = Object.fromEntries(keys.map((key) => [key, old.values[key]]));
  const kept = {
    ...planned,
    jobs: old.jobs,
    values: keepingDevDependencies(old, { ...planned.values, ...values }),
  };
  if (!hasNewProcfile) return { ...kept, workers: old.workers };

  // A worker whose command is unchanged keeps its unit, unless one before it is removed.
  const fresh = without(planned.workers, old.workers);
  const workers = old.workers.flatMap((each) =>
    planned.workers.includes(each) ? each : (fresh.shift() ?? []),
  );
  return { ...kept, workers: [...workers, ...fresh] };
}

/** Writes nothing if a change does not merge, unless that is forced. Returns the lines to print. */
function changeFiles(
  record: ProjectRecord,
  next: ProjectRecord,
  notes: readonly string[],
  force: boolean,
): string[] {
  const changes = planFileChanges(record, next.template);
  if (!existsSync(recordPath)) changes.push(changeOfGitAttributes());
  const conflicts = changes.flatMap(({ conflict = [] }) => conflict);
  if (conflicts.length > 0 && !force) {
    const remedy =
      'Make these changes by hand, and run this again. --force makes the other changes, and leaves these to you.';
    throw new CommandFailedError(
      ['the change does not merge, so nothing was written', ...conflicts, remedy].join('\n'),
    );
  }

  // A script that was kept is still compared with the version that it was made from.
  const kept = changes.filter(({ path, note }) => note !== undefined && path in record.scripts);
  const scripts = scriptChecksums(next.template);
  for (const { path } of kept) scripts[path] = record.scripts[path] ?? '';
  // The record comes last, so that a second run completes an interrupted one.
  writeFileChanges([...changes, { path: recordPath, text: formatRecord({ ...next, scripts }) }]);

  const shown = changes.flatMap((change) => change.shown ?? []);
  const all = [...notes, ...changes.flatMap(({ note }) => note ?? [])];
  const lines = [
    ...(shown.length === 0 ? [] : [`Changed the project ${next.request.project}:`, ...shown]),
    ...(conflicts.length === 0 ? [] : ['', 'These changes are left to you:', ...conflicts]),
    ...(all.length === 0 ? [] : ['', 'Check these:', ...all.map((note) => `- ${note}`)]),
    ...(shown.length === 0 ? [] : ['', 'Deploy that with "musterctl apply units".']),
  ];
  return lines[0] === '' ? lines.slice(1) : lines;
}

function notesOf(project: ApplicationProject, template: TemplateRequest): string[] {
  return [...linesOf(fillStackTemplate(template).notes), ...project.notes];
}

function hasNewCommands(old: TemplateRequest, next: TemplateRequest): boolean {
  const count = ({ workers, jobs, values }: TemplateRequest): number =>
    workers.length + jobs.length + (values['migrate'] ? 1 : 0);
  return count(next) > count(old);
}

/** Returns the lines of the web server's unit, as the user has it and as the template gives it. */
function webLines(template: TemplateRequest): { own: string[]; filled: string[] } {
  const path = findWebUnit(template.project);
  if (path === undefined) return { own: [], filled: [] };
  const own = readIfPresent(path) ?? '';
  const filled = replacePin(
    fillStackTemplate(template).units.get(path) ?? '',
    findPinnedPackages(own),
  );
  return { own: linesOf(own), filled: linesOf(filled) };
}

/** An option that gives the recorded value changes nothing, although the unit may have another. */
function assertHasGivenLines(old: TemplateRequest, next: TemplateRequest, given: Additions): void {
  const { own } = webLines(next);
  for (const [key, option] of [
    ['start', 'ExecStart'],
    ['check', 'Check'],
  ] as const) {
    const line = `${option}=${next.values[key]}`;
    if (given[key] === undefined || old.values[key] !== next.values[key] || own.includes(line))
      continue;
    throw new CommandFailedError(
      `the web server's unit has its own ${option}=, so nothing was written: leave out --${key}, or replace that line with ${line}`,
    );
  }
}

function ownVariablesNotes(template: TemplateRequest): string[] {
  const { own, filled } = webLines(template);
  return without(own, filled).flatMap((line) => {
    if (/^(?:StateDirectory|Volume)=/.test(line))
      return `The new units do not have the web server's data, and may run on another machine: ${line}`;
    if (/^(?:Environment(?!=PATH=)|LoadCredential|PodmanArgs)/.test(line))
      return `Only the web server has this line. Copy it if the new units need it: ${line}`;
    return [];
  });
}

/** Without a record, nothing tells an edited command from one that the application has dropped. */
function otherStartNotes(template: TemplateRequest): string[] {
  const { own, filled } = webLines(template);
  const [lacking, extra] = [without(filled, own), without(own, filled)];
  if (!lacking.some((line) => line.startsWith('ExecStart='))) return [];
  const shown = [...extra.map((line) => `- ${line}`), ...lacking.map((line) => `+ ${line}`)];
  const heading =
    'The web server keeps its command. In a new project its unit would differ like this:';
  return [[heading, ...shown.filter((line) => /^. \w/.test(line))].join('\n    ')];
}

/** Without a record, nothing tells a pin that was chosen from one that the application has left. */
function otherNodeNotes(): string[] {
  const pinned = readPinnedNode();
  const wanted = pinned === undefined ? undefined : readWantedNode()?.range;
  if (pinned === undefined || wanted === undefined) return [];
  if (isWantedVersion(pinned, wanted)) return [];
  return [
    `The application asks for Node.js ${wanted}, but the units have had ${pinned}. "musterctl new --update --node VERSION" changes that.`,
  ];
}

/** A deleted unit stays deleted, so an option that asks for it again would have no effect. */
function assertNotDeleted(old: TemplateRequest, after: TemplateRequest, given: Additions): void {
  const { project } = old;
  const stemsOf = <T>(part: string, had: readonly T[], all: readonly T[], count: number) =>
    all
      .slice(all.length - count)
      .map((item) => had.findIndex((each) => isDeepStrictEqual(each, item)))
      .filter((index) => index >= 0)
      .map((index) => numberedStem(project, part, index));
  const stems = [
    ...given.databases.map((name) => `units/${project}-${name === 'postgres' ? 'db' : name}`),
    ...(given.migrate === undefined ? [] : [`units/${project}-migrate`]),
    ...stemsOf('worker', old.workers, after.workers, given.workers.length),
    ...stemsOf('job', old.jobs, after.jobs, given.cronLines.length),
  ];
  const deleted = [...fillStackTemplate(old).units.keys()].filter(
    (path) => stems.includes(path.replace(/\.\w+$/, '')) && !existsSync(path),
  );
  if (deleted.length === 0) return;
  throw new CommandFailedError(
    `you have deleted ${deleted.join(' and ')}, so nothing was written. To add that again, first delete the part's other files and ${recordPath}.`,
  );
}

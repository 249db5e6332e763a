import { ApiError } from '@muster/client/api-error';
import type { ApiClient } from '@muster/client/client';
import { bundlesNamedIn } from '@muster/core/files/bundle-lines';
import { tryOrNull } from '@muster/core/runtime/errors';
import { decodeText } from '@muster/core/text/decode-text';
import {
  optionsWithLineNumbers,
  serializeUnitFile,
  tryParseUnitFile,
} from '@muster/core/unit-file/parser';
import { pinsToKeep } from '@muster/core/quadlet/choose-pins';
import { imagePinsOf, withImagePins } from '@muster/core/quadlet/pinned-images';
import { parseUnitName } from '@muster/core/unit-file/unit-name';
import { isUnitGlob } from '@muster/project-files/directory/file-names';
import { locationOfMergedLine } from '@muster/project-files/directory/merge-options';
import { formatProblem } from '@muster/project-files/directory/problems';
import { readFileWithLimit } from '@muster/project-files/disk/read-file';
import type { UnitWriteRequest, UnitWriteResultBody } from '@muster/protocol/bodies';
import { alreadyReportedError, CommandFailedError, UsageError } from '@muster/cli-base/args/errors';
import type { ProgramName } from '@muster/cli-base/args/program-name';
import type { CommandContext } from '@muster/cli-base/connection/context';
import {
  XFilesDigestWriter,
  importBundleUploader,
  storeAfterBundleUpload,
} from '@muster/artifacts/files/files-resolver';
import type { LocalBundles } from '@muster/artifacts/files/local-bundle';
import { createUnitReporter, waitTimeoutMs } from '@muster/cli-base/progress/change-options';
import type { UnitWaitOptions } from '@muster/cli-base/progress/change-options';
import { splitWaitedAndTriggered, throwOnConflicts } from './change-units.ts';
import { checkQuadlets } from './check-quadlets.ts';
import {
  printFailedChangeNotice,
  printManualChangeNotice,
  printUnitWarnings,
  rollingWaitField,
} from './notices.ts';
import { readUnitFile } from './read-unit-file.ts';
import { fetchUnitsForArguments, matchUnits } from './select-units.ts';
import { instanceNeededHint } from './template-hint.ts';
import { addTemplatesOfInstances, findUnitSources, unreadDropIns } from './unit-sources.ts';
import type { UnitArgumentSource } from './unit-sources.ts';
import { findLineOfMessage } from '@muster/cli-base/output/line-of-message';
import { printUnkeptVolumeWarnings } from '@muster/cli-base/output/volume-warnings';
import { waitForUnits } from './wait-for-units.ts';

export interface LoadOrStartOptions extends UnitWaitOptions {
  readonly rolling?: boolean;
}

interface UnitSubmission {
  readonly args: readonly string[];
  readonly replace?: boolean;
  readonly force?: boolean;
  /** Whether running instances are restarted with the new file one at a time (a rolling update). */
  readonly rolling?: boolean;
  /** If null, new units become inactive, and existing ones keep their state. */
  readonly desiredState: 'loaded' | 'launched' | null;
  /** The output format that was chosen with -o. */
  readonly output?: string;
}

/**
 * Stores units with one request. If the API refuses one of them, nothing is stored.
 * @returns the result for each unit, including conflicts. `isStoredOnly` marks units that are not
 *   started, such as the template of an instance.
 * @throws {CommandFailedError} after the reasons are printed
 * @throws {UsageError} if --replace is given for a unit without a file
 */
export async function submitUnits(context: CommandContext, submission: UnitSubmission) {
  const send = (requests: readonly UnitWriteRequest[], bundles: LocalBundles) =>
    writeUnits(context, submission, requests, bundles);
  const { answer, storedOnly, ...rest } = await sendUnits(context, submission, send);
  const { revision, units } = answer;
  const replaced = units.filter(({ isNewContent }) => isNewContent);
  if (submission.replace) printManualChangeNotice(context, replaced);
  printFailedChangeNotice(context, units);
  return {
    ...rest,
    revision,
    results: units.map((unit) => ({ ...unit, isStoredOnly: storedOnly.has(unit.name) })),
  };
}

/** Uploads the bundles that the requests refer to, and then writes the units. */
async function writeUnits(
  { terminal, connect }: CommandContext,
  { output = 'text' }: UnitSubmission,
  requests: readonly UnitWriteRequest[],
  read: LocalBundles,
): ReturnType<ApiClient['writeUnits']> {
  const client = connect();
  if (read.size === 0) return client.writeUnits(requests);
  // Upload only bundles still in use, because fleetctl drops files that differ from stored ones.
  const named = new Set(requests.flatMap(({ file = '' }) => bundlesNamedIn(file)));
  const bundles = new Map([...read].filter(([digest]) => named.has(digest)));
  // Do a dry run first, so that invalid units are rejected before their files are uploaded.
  const unsent = await (await importBundleUploader()).bundlesNeedingUpload(client, bundles);
  if (unsent.length > 0) await client.planUnits({ units: requests, destroy: [] });
  const sender = { terminal, client, isText: output === 'text' };
  return storeAfterBundleUpload(sender, bundles, () => client.writeUnits(requests));
}

/** The API's response to a request that was built from unit files and names. */
interface SendUnitsResult<T> {
  readonly answer: T;
  readonly requests: readonly UnitWriteRequest[];
  /** The names of units that are not started, such as the template of an instance. */
  readonly storedOnly: ReadonlySet<string>;
  /** The names of units that `start` only loads, such as the service of a timer in a directory. */
  readonly loadedOnly: ReadonlySet<string>;
}

/**
 * Sends the units that the arguments name in one request, and prints warnings.
 * @throws the errors of submitUnits
 */
export async function sendUnits<
  T extends { readonly units: readonly Pick<UnitWriteResultBody, 'name' | 'warnings'>[] },
>(
  context: CommandContext,
  { args, replace = false, rolling = false, force = false, desiredState }: UnitSubmission,
  send: (requests: readonly UnitWriteRequest[], bundles: LocalBundles) => Promise<T>,
): Promise<SendUnitsResult<T>> {
  const client = context.connect();
  const { sources: found, unread } = readSources(context, await replacePatterns(client, args));
  if (unread.length > 0 && !force) await refuseNewFiles(client, found, unread, replace);
  for (const text of unread) context.terminal.printError(`warning: ${text}`);
  if (rolling && !replace) throw new UsageError('--rolling has an effect with --replace only');
  if (replace) refuseWithoutContent(found);
  if (replace && desiredState === 'loaded') await refuseLaunched(context, found);
  const sources =
    context.programName === 'musterctl'
      ? addTemplatesOfInstances(found)
      : await copyTemplates(client, found, replace);
  const loadedOnly = await findLoadedOnly(client, desiredState === 'launched' ? sources : []);
  const { texts, bundles } = await readTexts(context, sources, { replace, force });
  const requests = sources.map((source) =>
    requestFor(source, texts.get(source), {
      replace,
      rolling,
      force,
      desiredState: loadedOnly.has(source.name) ? 'loaded' : desiredState,
    }),
  );
  const answer = await sendOrExplain(context, (each) => send(each, bundles), { requests, sources });
  printUnitWarnings(context, answer.units);
  // This is only a warning, because the machines may have a newer podman.
  const refusals = checkQuadlets(requests.map(({ name, file = '' }) => [name, file]));
  for (const [name, refusal] of refusals) {
    context.terminal.printError(`warning: ${name}: ${refusal}`);
  }
  const storedOnly = new Set(
    sources.filter(({ isStoredOnly }) => isStoredOnly).map(({ name }) => name),
  );
  return { answer, requests, storedOnly, loadedOnly };
}

/**
 * Finds the unit files that the arguments name. Unlike `apply`, these verbs remove nothing, so an
 * ignored file causes only a warning, and links may point anywhere.
 * @returns `unread` describes the drop-ins that do not count
 */
function readSources(
  { terminal, programName }: CommandContext,
  args: readonly string[],
): { sources: readonly UnitArgumentSource[]; unread: string[] } {
  const { sources, problems, environment, build, keptTogetherBy } = findUnitSources(args);
  if (environment !== undefined)
    throw new UsageError(`the files are for the environment ${environment}: use "musterctl apply"`);
  if (keptTogetherBy !== undefined)
    throw new UsageError(`${keptTogetherBy} has "together:", which needs "musterctl apply"`);
  if (build !== undefined)
    throw new UsageError(`${build.place.path} has "build:", which only "musterctl apply" runs`);
  const unread = unreadDropIns(sources);
  for (const problem of problems) {
    const text = formatProblem(problem);
    if (problem.kind === 'unreadable')
      throw new UsageError(problem.line === null ? `cannot read ${text}` : text);
    if (problem.kind === 'unused' && /\.d(?:\/[^/]*)?$/.test(problem.path)) unread.push(text);
    else if (problem.kind === 'unused') terminal.printError(`warning: ${text}`);
    if (problem.kind === 'invalid') terminal.printError(text);
  }
  if (problems.some(({ kind }) => kind === 'invalid'))
    throw alreadyReportedError(programName, 'nothing was stored');
  if (problems.length > 0 && sources.length === 0)
    throw new UsageError(`there is no unit file in ${args.join(', ')}`);
  return { sources, unread };
}

/** Refuses to store a file without its drop-ins, which may protect it. A stored unit still starts. */
async function refuseNewFiles(
  client: ApiClient,
  sources: readonly UnitArgumentSource[],
  unread: readonly string[],
  replace: boolean,
): Promise<void> {
  const names = sources.map(({ name }) => name);
  const stored = new Set((await fetchUnitsForArguments(client, names)).map(({ name }) => name));
  if (!replace && names.every((name) => stored.has(name))) return;
  throw new CommandFailedError(`${unread.join('\n')}\nNothing was stored.`);
}

/** Returns the units that `start` should only load. Launched ones are excluded, to keep running. */
async function findLoadedOnly(
  client: ApiClient,
  sources: readonly UnitArgumentSource[],
): Promise<Set<string>> {
  const names = new Set(
    sources.filter(({ merged }) => merged?.desiredState === 'loaded').map(({ name }) => name),
  );
  for (const { name, desiredState } of await fetchUnitsForArguments(client, [...names])) {
    if (desiredState === 'launched') names.delete(name);
  }
  return names;
}

export interface LaunchPlan {
  readonly args: readonly string[];
  readonly desiredState: 'loaded' | 'launched';
  readonly options: LoadOrStartOptions;
}

/** Implements load and start: stores the units, then waits until each has the desired state. */
export async function loadOrStartUnits(context: CommandContext, plan: LaunchPlan): Promise<void> {
  const { programName } = context;
  const { args, desiredState, options } = plan;
  const verb = desiredState === 'loaded' ? 'load' : 'start';
  const reporter = await createUnitReporter(context, options);
  const submission = { ...options, args, desiredState };
  const { revision, results, loadedOnly, requests } = await submitUnits(context, submission);
  const named = results.filter(({ isStoredOnly }) => !isStoredOnly);
  for (const unit of named) reporter.stored(unit, { isOnly: false });
  const unchanged = named.filter(({ result }) => result === 'unchanged');
  const { waited, triggered } = splitWaitedAndTriggered(named, programName, () => options.block);
  for (const unit of triggered) reporter.triggered(unit, loadedOnly.has(unit.name) ? 'load' : verb);
  const limitMs = waitTimeoutMs(options);
  const wait = (units: readonly string[], until: 'loaded' | 'launched', spentMs: number) =>
    waitForUnits(context, reporter, {
      units,
      until,
      unchanged: new Set(unchanged.map(({ name }) => name)),
      ...rollingWaitField(results),
      afterRevision: revision,
      limitMs: limitMs === null ? null : Math.max(Math.min(1, limitMs), limitMs - spentMs),
    });
  const began = Date.now();
  const toStart = waited.filter((name) => !loadedOnly.has(name));
  const toLoad = waited.filter((name) => loadedOnly.has(name));
  await wait(toStart, desiredState, 0);
  await wait(toLoad, 'loaded', Date.now() - began);
  await printUnkeptVolumeWarnings(context.terminal, context.connect(), requests);
  throwOnConflicts(results);
}

/** Reads the unit files, and the sources that they name. */
async function readTexts(
  { terminal, connect }: CommandContext,
  sources: readonly UnitArgumentSource[],
  { replace, force }: { readonly replace: boolean; readonly force: boolean },
): Promise<{ texts: Map<UnitArgumentSource, string>; bundles: LocalBundles }> {
  const options = {
    terminal,
    connect,
    force,
    isProject: false,
    ...(replace && { isUnchanged: false }),
  };
  const binder = new XFilesDigestWriter(options);
  const texts = new Map<UnitArgumentSource, string>();
  for (const source of sources) {
    const { name, path, merged } = source;
    if (path === null) continue;
    const text =
      merged === undefined
        ? await binder.text(name, path, readUnitFile(path))
        : serializeUnitFile(await binder.unit(merged));
    texts.set(source, replace ? await withDeployedPins(connect(), name, text) : text);
  }
  return { texts, bundles: binder.finish() };
}

/** Keeps the pins of a replaced unit. Without them, its tag could bring a newer image to its data. */
async function withDeployedPins(client: ApiClient, name: string, text: string): Promise<string> {
  const file = /^Image\s*=/m.test(text) ? tryParseUnitFile(text) : null;
  if (file === null || imagePinsOf(file).length > 0) return text;
  const stored = await client.unit(name);
  const pins = stored === null ? [] : pinsToKeep({ ...file, name }, new Map([[name, stored]]));
  return pins.length === 0
    ? text
    : serializeUnitFile({ options: withImagePins(file.options, pins) });
}

function requestFor(
  { name, isStoredOnly }: UnitArgumentSource,
  file: string | undefined,
  { replace, rolling, force, desiredState }: Omit<UnitSubmission, 'args'>,
): UnitWriteRequest {
  return {
    name,
    ...(file === undefined ? {} : { file }),
    ...(desiredState === null || isStoredOnly ? {} : { desiredState }),
    ...(desiredState === 'launched' && !isStoredOnly ? { startFailed: true } : {}),
    ...(replace ? { replace } : {}),
    ...(force ? { force } : {}),
    ...(rolling === true && !isStoredOnly ? { rolling } : {}),
  };
}

function refuseWithoutContent(sources: readonly UnitArgumentSource[]): void {
  const withoutFile = sources.find(({ path, template }) => path === null && template === null);
  if (withoutFile === undefined) return;
  throw new UsageError(`--replace: there is no file ${withoutFile.name} to replace the unit with`);
}

/** Refuses `load --replace` for a launched unit, because it would also stop the unit. */
async function refuseLaunched(
  { terminal, connect }: CommandContext,
  sources: readonly UnitArgumentSource[],
): Promise<void> {
  const names = sources.filter(({ isStoredOnly }) => !isStoredOnly).map(({ name }) => name);
  const requested = new Set(names);
  const launched = (await fetchUnitsForArguments(connect(), names)).filter(
    ({ name, desiredState }) => requested.has(name) && desiredState === 'launched',
  );
  if (launched.length === 0) return;
  for (const { name } of launched) {
    terminal.printError(
      `Unit ${name} is launched, and load would stop it: use start --replace, or stop it first`,
    );
  }
  throw new CommandFailedError('nothing was stored');
}

/** Replaces each pattern by the matching units of the cluster, except templates. */
async function replacePatterns(client: ApiClient, args: readonly string[]): Promise<string[]> {
  if (!args.some(isUnitGlob)) return [...args];
  const units = await client.units();
  return args.flatMap((argument) => {
    if (!isUnitGlob(argument)) return [argument];
    const names = matchUnits(argument, units)
      .map(({ name }) => name)
      .filter((name) => !parseUnitName(name).isTemplate);
    if (names.length === 0) throw new CommandFailedError(`no unit matches "${argument}"`);
    return names;
  });
}

/**
 * Copies templates into their instances, as fleetctl does. A new instance gets the template that
 * the cluster has, or else the file next to its path. An existing instance is compared with that
 * file.
 */
async function copyTemplates(
  client: ApiClient,
  sources: readonly UnitArgumentSource[],
  replace: boolean,
): Promise<UnitArgumentSource[]> {
  const instances = sources.filter(({ template }) => template !== null);
  const names = instances.flatMap(({ name, template }) => [name, template?.name ?? name]);
  const known = new Set((await fetchUnitsForArguments(client, names)).map(({ name }) => name));
  return sources.map((source) => {
    const { name, template } = source;
    if (template === null) return source;
    const takesStored = known.has(template.name) && !known.has(name) && !replace;
    return takesStored ? source : { ...source, path: template.path };
  });
}

async function sendOrExplain<T>(
  context: CommandContext,
  send: (requests: readonly UnitWriteRequest[]) => Promise<T>,
  batch: { requests: readonly UnitWriteRequest[]; sources: readonly UnitArgumentSource[] },
): Promise<T> {
  const { terminal, programName } = context;
  try {
    return await send(batch.requests);
  } catch (error) {
    if (!(error instanceof ApiError) || error.units.length === 0) throw error;
    const byName = new Map(batch.sources.map((source) => [source.name, source]));
    // If a local file differs from the stored one, fleetctl only warns, and uses the stored one.
    const fatal = error.units.filter(
      ({ code }) => programName !== 'fleetctl' || code !== 'other-content',
    );
    if (fatal.length > 0) {
      const states = new Set(batch.requests.map(({ desiredState }) => desiredState));
      const verb = states.has('loaded') && !states.has('launched') ? 'load' : 'start';
      const lines = fatal.map((each) =>
        refusalText(each, byName.get(each.name), programName, verb),
      );
      // Deduplicate, because each instance reports the errors of its template.
      for (const line of new Set(lines)) terminal.printError(line);
      throw alreadyReportedError(programName, 'nothing was stored', { cause: error });
    }
    for (const { name } of error.units) terminal.printError(differenceText(name, byName.get(name)));
    const kept = new Set(error.units.map(({ name }) => name));
    const requests = batch.requests.map(({ file, ...request }) =>
      file === undefined || kept.has(request.name) ? request : { file, ...request },
    );
    return sendOrExplain(context, send, { ...batch, requests });
  }
}

type Problem = ApiError['units'][number];

function refusalText(
  problem: Problem,
  source: UnitArgumentSource | undefined,
  programName: ProgramName,
  verb: 'load' | 'start',
): string {
  const description = (programName === 'fleetctl' ? fleetText : problemText)(problem, source);
  if (problem.code !== 'template') return description;
  const hint = instanceNeededHint(`${programName} ${verb}`, source?.path ?? problem.name);
  if (programName === 'fleetctl') return `${description}: ${hint}`;
  return verb === 'load'
    ? `${hint}; the template itself can be loaded when it has Global=true in [X-Fleet]`
    : hint;
}

function problemText(problem: Problem, source: UnitArgumentSource | undefined): string {
  const { code, message, reason } = problem;
  const hint = code === 'other-content' ? '; add --replace to overwrite it' : '';
  return isAboutFile(problem) ? `${placeOf(problem, source)}: ${reason}` : `${message}${hint}`;
}

/** Formats a position such as `units/web.service:12`. */
function placeOf({ name, line, reason }: Problem, source: UnitArgumentSource | undefined): string {
  const { merged, path = null } = source ?? {};
  const text = merged === undefined ? path && textIfValid(path) : serializeUnitFile(merged);
  const at = line ?? findLineOfMessage(reason, [...optionsWithLineNumbers(text ?? '')]);
  const place =
    merged === undefined ? { path: path ?? name, line: at } : locationOfMergedLine(merged, at);
  return place.line === null ? place.path : `${place.path}:${place.line}`;
}

/** Rereads a file to find an error's line. Returns null if it has become unreadable or invalid. */
function textIfValid(path: string): string | null {
  const text = tryOrNull(() => decodeText(readFileWithLimit(path)));
  return tryParseUnitFile(text) && text;
}

function isAboutFile({ code }: Problem): boolean {
  return code === 'unit-file' || code === 'unit-file-syntax';
}

function differenceText(name: string, source: UnitArgumentSource | undefined): string {
  const what = source?.template === null ? 'unit file' : 'template unit file';
  return `WARNING: Unit ${name} in registry differs from local ${what} ${source?.path ?? name}. Add --replace to override.`;
}

function fleetText(problem: Problem, source: UnitArgumentSource | undefined): string {
  const { name, code, message, reason } = problem;
  const prefix = 'Error creating units: ';
  if (isAboutFile(problem)) {
    return `${prefix}failed getting Unit(${name}) from file: ${placeOf(problem, source)}: ${reason}`;
  }
  if (code !== 'not-found') return `${prefix}failed creating unit ${name}: ${message}`;
  const template = source?.template ?? null;
  return template === null
    ? `${prefix}unable to find Unit(${name}) in Registry or on filesystem`
    : `${prefix}failed getting Unit(${name}) from template: unable to find template Unit(${template.name}) in Registry or on filesystem`;
}

import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { findComposeLayers } from '@muster/project-files/compose/find-layers';
import { diskFileReader } from '@muster/project-files/directory/disk-tree';
import { hasUnitType, unitNameOf } from '@muster/project-files/directory/file-names';
import { directoryWarnings, withImpliedUnits } from '@muster/project-files/directory/implied-units';
import { locationOfMergedLine } from '@muster/project-files/directory/merge-options';
import { formatProblem } from '@muster/project-files/directory/problems';
import type { DirectoryProblem } from '@muster/project-files/directory/problems';
import type { DirectoryUnit } from '@muster/project-files/directory/read-directory';
import { ignoredSubdirectoryWarnings } from '@muster/project-files/directory/subdirectory-hint';
import type { EnvironmentOptions } from '@muster/project-files/environments/environment';
import { selectDeployment } from '@muster/project-files/environments/select-environment';
import type { Command } from 'commander';
import { splitDataWarnings } from '@muster/core/data/split-data';
import type { CompanionUnit } from '@muster/core/options/companions';
import { dockerfileSourceOf } from '@muster/core/quadlet/images';
import { TextEncodingError } from '@muster/core/runtime/errors';
import { pluralize } from '@muster/core/text/quantities';
import { tryParseUnitFile, serializeUnitFile } from '@muster/core/unit-file/parser';
import { templateOrName } from '@muster/core/unit-file/unit-name';
import { analyzeUnits } from '@muster/systemd/analyze/analyze-units';
import { CommandFailedError, UsageError } from '@muster/cli-base/args/errors';
import { parseProjectName } from '@muster/cli-base/args/option-values';
import type { WantedImage } from '@muster/artifacts/compose/dockerfile-lines';
import type { ProjectBuild } from '@muster/artifacts/builds/project-build';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { withEnvironmentOptions } from '@muster/artifacts/environments/environment-options';
import { findEnvironmentProblems } from '@muster/artifacts/environments/environment-problems';
import { XFilesDigestWriter } from '@muster/artifacts/files/files-resolver';
import type { FileSourceOptions } from '@muster/artifacts/files/source-reader';
import { textFormatOption } from '@muster/cli-base/output/print-data';
import { staleUnitsWarnings } from '@muster/new-project/application-inputs';
import { checkQuadlets } from '../../units/check-quadlets.ts';
import { podmanNetworkWarnings } from '../../units/network-warnings.ts';
import { readUnitFile } from '../../units/read-unit-file.ts';
import { findUnitSources, unreadDropIns, sourcesOfDirectory } from '../../units/unit-sources.ts';
import type { UnitArgumentSource } from '../../units/unit-sources.ts';
import { errorFinding, verifyUnit, warningFinding } from '../../units/verify-unit.ts';
import type { LintFinding } from '../../units/verify-unit.ts';

/** The object that `-o json` prints for each finding. */
interface FileFinding extends LintFinding {
  readonly file: string;
  /** Empty if the file belongs to no unit, as with muster.yaml. */
  readonly unit: string;
}

interface VerifyOptions extends EnvironmentOptions {
  readonly confined?: boolean;
}

type Check = (name: string, text: string) => LintFinding[];

export function defineVerifyVerb(
  verb: Command,
  { terminal, environment, printResult, printText }: CommandContext,
): void {
  withEnvironmentOptions(verb)
    .alias('lint')
    .description('check unit files as the cluster would, without a cluster')
    .argument(
      '<file...>',
      'unit files, directories of them, instances of a template file, or Compose files',
    )
    .option('--confined', 'also check the rules for a sandboxed project')
    .option('--project <name>', 'that project (default: from muster.yaml)', parseProjectName)
    .addOption(textFormatOption())
    .action(async (args: string[], options: VerifyOptions) => {
      const compose = await findComposeSources(args, options, environment);
      const found = compose ?? (await withoutDockerfiles(findUnitSources(args)));
      const { sources, project, findProblems } = selectSources(found, options);
      if (options.project !== undefined && !options.confined && compose === null)
        throw new UsageError('--project has an effect with --confined only');
      // If muster.yaml is broken, report that instead of the missing project name.
      const isConfined = options.confined && (project !== null || found.problems.length === 0);
      const check = isConfined ? await confinementCheck(project, sources) : () => [];
      const isProject = project !== null;
      const files = { terminal, connect: null, isProject, ...compose?.files };
      const build = await openBuild(found, project, sources, files);
      const binder = build?.newBinder() ?? new XFilesDigestWriter(files);
      const ofTexts = await verifySources(sources, binder, check, environment['PATH']);
      const problems = [
        ...found.problems,
        ...binder.problems,
        ...(await findProblems(binder, build)),
      ];
      const findings = [
        ...problems.map((each) => findingOf(each, project)),
        ...[...(compose?.warnings ?? []), ...binder.warnings].map((each) => ({
          ...findingOf(each, null),
          severity: 'warning' as const,
        })),
        ...ofTexts,
      ];
      for (const warning of compose ? [] : ignoredFileWarnings(found)) terminal.printError(warning);
      if (!hasSystemdAnalyze(environment['PATH'])) {
        terminal.printError(
          "warning: systemd-analyze is missing, so systemd's own options are not checked",
        );
      }
      const total = pluralize(countFiles(sources, found.problems), 'unit file');
      await printResult(findings, () => findings.map(lineText));
      const invalidFiles = new Set(
        findings.filter(({ severity }) => severity === 'error').map(({ file }) => file),
      );
      if (invalidFiles.size > 0) {
        throw new CommandFailedError(`problems in ${invalidFiles.size} of ${total}`);
      }
      if (options.confined && project === null) throw missingProject();
      const verdict = options.confined ? 'can be sandboxed' : 'can be submitted';
      printText(`${total} ${verdict}`);
    });
}

function ignoredFileWarnings(found: ReturnType<typeof findUnitSources>): string[] {
  return [
    ...unreadDropIns(found.sources).map((text) => `warning: ${text}`),
    ...ignoredSubdirectoryWarnings(found.directories),
    ...staleUnitsWarnings(found.directories, diskFileReader(found.directories)),
  ];
}

type FoundSources = ReturnType<typeof findUnitSources> & { wantedImages?: WantedImage[] };

/** Checks the paths of `Image=build:`, and replaces those lines, because nothing is built here. */
async function withoutDockerfiles(found: FoundSources): Promise<FoundSources> {
  const units = found.sources.flatMap(({ merged }) => merged ?? []);
  if (units.every((unit) => dockerfileSourceOf(unit) === null)) return found;
  const { replaceBuildLines, withUnbuiltImage } =
    await import('@muster/artifacts/compose/dockerfile-lines');
  const { diskSourceLocator } = await import('@muster/artifacts/files/disk-listing');
  const { wanted, problems } = await replaceBuildLines(units, {
    origin: diskSourceLocator(true),
    isOnCluster: found.images !== undefined,
    defaultPlatform: async () => 'linux/amd64',
  });
  const sources = found.sources.map((source) =>
    source.merged ? { ...source, merged: withUnbuiltImage(source.merged) } : source,
  );
  return { ...found, sources, wantedImages: wanted, problems: [...found.problems, ...problems] };
}

/** Translates the arguments if they are a Compose project. */
async function findComposeSources(
  args: readonly string[],
  options: EnvironmentOptions,
  environment: CommandContext['environment'],
) {
  const tree = diskFileReader(args);
  const layers = findComposeLayers(args, tree);
  if (layers === null) return null;
  const { readComposeDirectory } = await import('@muster/project-files/compose/read-compose');
  const { composeSourceLocator } = await import('@muster/artifacts/compose/prepare-deployment');
  const read = readComposeDirectory(layers, { ...options, tree, environment, buildMode: 'check' });
  // Incomplete units would add misleading findings.
  const sources = sourcesOfDirectory(read.problems.length === 0 ? read.units : []);
  const files = { origin: composeSourceLocator(read.translation) };
  return { ...read, sources, directories: args, files };
}

interface VerifiedSource {
  readonly name: string;
  readonly file: string;
  readonly merged: DirectoryUnit | undefined;
}

/** Gives the units the names of their environment, if they have one. */
function selectSources(found: ReturnType<typeof findUnitSources>, options: EnvironmentOptions) {
  const files = found.sources.map(withFile);
  const merged = files.flatMap((source) => source.merged ?? []);
  const directory = { ...found, units: merged };
  const { project, units, environment } = selectDeployment(directory, options, found.directories);
  const stored = project === null ? units : withImpliedUnits(units);
  const selected = stored.map((unit) => ({ name: unit.name, file: unit.path, merged: unit }));
  if (environment === null) {
    const byName = new Map([...files, ...selected].map((source) => [source.name, source]));
    return { project, sources: [...byName.values()], findProblems: async () => [] };
  }
  if (merged.length < files.length)
    throw new UsageError('an environment consists of whole directories: name no single files');
  return {
    project,
    sources: selected,
    findProblems: (binder: XFilesDigestWriter, build: ProjectBuild | null) =>
      findEnvironmentProblems(environment, units, binder, build?.shipped),
  };
}

/** Reads the inputs of `build:` and `images:`. The outputs are not checked, because they do not exist yet. */
async function openBuild(
  { build: settings, directories: layers, wantedImages: wanted, ...found }: FoundSources,
  project: string | null,
  sources: readonly VerifiedSource[],
  files: FileSourceOptions,
): Promise<ProjectBuild | null> {
  const images = found.images && wanted && { settings: found.images, wanted };
  if (settings === undefined && images === undefined) return null;
  const builds = await import('@muster/artifacts/builds/project-build');
  const units = sources.flatMap(({ merged }) => merged ?? []);
  const request = { project: project ?? '', settings, images, layers, units, rebuild: false };
  return builds.ProjectBuild.open(request, files);
}

function missingProject(): UsageError {
  return new UsageError('--confined needs a project: name it in muster.yaml, or with --project');
}

/** Creates the check for --confined. Offline, it allows all hosts and unprivileged ports. */
async function confinementCheck(
  project: string | null,
  sources: readonly VerifiedSource[],
): Promise<Check> {
  if (project === null) throw missingProject();
  const { confinementWarnings, confineUnit } =
    await import('@muster/core/confinement/confine-unit');
  const { defaultDenyAddresses, unprivilegedPorts } =
    await import('@muster/core/confinement/sandbox');
  const limits = {
    project,
    ports: [unprivilegedPorts],
    hosts: null,
    denyAddresses: defaultDenyAddresses,
  };
  const isWhole = sources.every(({ merged }) => merged !== undefined);
  const units = isWhole ? new Set(sources.map(({ name }) => name)) : null;
  return (name, text) => {
    // A file with a syntax error is skipped here, because `verifyUnit` reports it.
    const refusals = tryParseUnitFile(text) ? confineUnit(name, text, limits, units).refusals : [];
    return [
      ...refusals.map(({ line, code, message }): LintFinding => ({
        line,
        severity: 'error',
        code,
        message,
      })),
      ...confinementWarnings(text).map((message) => warningFinding(null, message)),
    ];
  };
}

function findingOf(
  { kind, path, line, message }: DirectoryProblem,
  project: string | null,
): FileFinding {
  const owner = path.replace(/\.d(?:\/[^/]+\.conf)?$/, '');
  // Outside a project, an escaping link is only a warning, because `start` follows all links.
  const severity = kind === 'outside' && project === null ? 'warning' : 'error';
  return { file: path, unit: hasUnitType(owner) ? unitNameOf(owner) : '', line, severity, message };
}

/** Counts the checked files. A file that several units share counts once. */
function countFiles(
  sources: readonly VerifiedSource[],
  problems: readonly DirectoryProblem[],
): number {
  const paths = new Set(problems.map(({ path }) => path));
  for (const { merged } of sources) for (const { path } of merged?.options ?? []) paths.add(path);
  return sources.filter(({ merged }) => merged === undefined).length + paths.size;
}

/** @param path - the environment variable PATH */
function hasSystemdAnalyze(path = '/usr/bin:/bin'): boolean {
  return path.split(delimiter).some((directory) => existsSync(join(directory, 'systemd-analyze')));
}

/** @throws {UsageError} if the argument is only the name of a unit */
function withFile({ name, path, template, merged }: UnitArgumentSource): VerifiedSource {
  const file = path ?? template?.path ?? null;
  if (file !== null) return { name, file, merged };
  throw new UsageError(`there is no file ${name}`);
}

/** The time limit for systemd-analyze. Thousands of files take less, even on a busy machine. */
const analyzeTimeoutMs = 20_000;

/** @param path - the environment variable PATH */
async function verifySources(
  sources: readonly VerifiedSource[],
  binder: XFilesDigestWriter,
  check: Check,
  path: string | undefined,
): Promise<FileFinding[]> {
  // The instances of a template share one text.
  const contents = new Map<unknown, string | LintFinding>();
  const read: (VerifiedSource & { readonly content: string | LintFinding })[] = [];
  for (const source of sources) {
    const merged = source.merged && (await binder.unit(source.merged));
    const key = merged?.options ?? source.file;
    const content =
      contents.get(key) ??
      (merged === undefined ? await readContent(source, binder) : serializeUnitFile(merged));
    contents.set(key, content);
    read.push({ ...source, merged, content });
  }
  const texts = new Map(
    read.flatMap(({ name, content }) => (typeof content === 'string' ? [[name, content]] : [])),
  );
  // If systemd-analyze is missing or temporary files cannot be written, only muster's checks apply.
  const analysis = analyzeUnits(texts, { path, limitMs: analyzeTimeoutMs });
  const systemdFindings = await analysis.catch(() => null);
  const refusals = checkQuadlets(texts);
  const parted = podmanNetworkWarnings(texts);
  const launched = read.filter(({ merged }) => (merged?.desiredState ?? 'launched') === 'launched');
  // The name of a unit stands in for the hash of its text.
  const units = new Map(launched.map(({ name }) => [name, { hash: name }]));
  const split = splitDataWarnings({ units, files: texts });
  const ofDirectory = directoryWarnings(sources.flatMap(({ merged }) => merged ?? []));
  const inFolder = new Set(sources.flatMap(({ name, merged }) => (merged ? name : [])));
  // For cross-unit checks, the other verified files are treated as if they were submitted.
  const findUnit = (name: string): CompanionUnit | null => {
    const file = tryParseUnitFile(texts.get(name));
    return file && { file, isWanted: true, isOfSameProject: inFolder.has(name) };
  };
  const onlyNew = withoutRepeats();
  return read.flatMap(({ name, file, content, merged }) => {
    const findings =
      typeof content === 'string'
        ? verifyUnit(name, content, {
            systemdFindings: systemdFindings?.get(name),
            findUnit,
            isInProject: merged !== undefined,
            podmanRefusal: refusals.get(name),
            placementWarnings: [parted, split, ofDirectory].flatMap((each) => each.get(name) ?? []),
          }).concat(check(name, content))
        : [content];
    if (merged === undefined) return findings.map((finding) => ({ file, unit: name, ...finding }));
    return onlyNew(
      findings.map((finding) => {
        const { path: placed, line } = locationOfMergedLine(merged, finding.line);
        return { file: placed, unit: name, ...finding, line };
      }),
    );
  });
}

/**
 * Returns a filter that drops findings already reported for the same line. Instances of a template
 * get the same findings with different wording, so a line is reported again only for an instance
 * that has more findings there.
 */
function withoutRepeats(): (findings: readonly FileFinding[]) => FileFinding[] {
  const reported = new Set<string>();
  const counts = new Map<string, number>();
  const lineKey = ({ file, line, severity, unit }: FileFinding): string =>
    `${templateOrName(unit)} ${file}:${line}:${severity}`;
  return (findings) =>
    [...Map.groupBy(findings, lineKey)].flatMap(([key, ofLine]) => {
      if (ofLine.length <= (counts.get(key) ?? 0)) return [];
      counts.set(key, ofLine.length);
      const fresh = ofLine.filter((finding) => !reported.has(lineText(finding)));
      for (const finding of fresh) reported.add(lineText(finding));
      return fresh;
    });
}

/** Returns the text of a file, or the reason why it cannot be read. */
async function readContent(
  { name, file }: VerifiedSource,
  binder: XFilesDigestWriter,
): Promise<string | LintFinding> {
  try {
    return await binder.text(name, file, readUnitFile(file));
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    const { cause } = error;
    return cause instanceof TextEncodingError
      ? errorFinding(cause.line, cause.reason)
      : errorFinding(null, error.message);
  }
}

function lineText({ file, line, severity, message }: FileFinding): string {
  const prefix = severity === 'warning' ? 'warning: ' : '';
  return formatProblem({ path: file, line, message: `${prefix}${message}` });
}

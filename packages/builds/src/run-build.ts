import { isDeepStrictEqual } from 'node:util';
import { bundleLimits } from '@muster/core/files/manifest';
import type { FileEntry, Manifest } from '@muster/core/files/manifest';
import type { Digest } from '@muster/core/model/bundle';
import { reserveOfDisk } from '@muster/core/options/capacity';
import { CommandFailedError } from '@muster/core/runtime/command-errors';
import { succeeds } from '@muster/core/runtime/errors';
import { escapeControls } from '@muster/core/text/printable';
import { formatBytes } from '@muster/core/text/quantities';
import { formatTimeSpan } from '@muster/core/text/time-span';
import type { BuildJob, BuiltOutput } from '@muster/protocol/bodies';
import { BuildInterruptedError } from './build-interrupted.ts';
import {
  BuildClues,
  buildFailureText,
  otherSystemWarning,
  withheldVariablesNote,
} from './build-messages.ts';
import { readBuildVariables, readWithheldVariables } from './build-variables.ts';
import type { VariableReader } from './build-variables.ts';
import type { BuilderChannel } from './builder-channel.ts';
import { buildElsewhereAdvice, chooseBuildMachine, usableMemory } from './choose-machine.ts';
import { imageCommand, usesVariable } from './image-command.ts';
import { keyAndMarks } from './output-marks.ts';
import { readOutputManifest } from './read-output.ts';
import { cacheDirectoryOf, UnfitMachineError, withBuilder } from './run-builder.ts';
import type { BuilderContext, BuilderHost, BuilderSpec } from './run-builder.ts';

/** A bundle whose files have yet to be read. */
export interface BundleToStore {
  readonly manifest: Manifest;
  /** The keys by which the bundle is found again, without a deployer's prefix. */
  readonly downloads: readonly string[];
  /** Returns the contents of these files as one gzip stream. It may be called several times. */
  readonly pack: (files: readonly FileEntry[]) => Promise<AsyncIterable<Uint8Array>>;
}

/** What a build needs of the cluster. Each method acts with the rights of the build's caller. */
export interface BuildHost extends BuilderHost, VariableReader {
  /** Returns the safely stored bundles, with those keys that the caller's role has given them. */
  storedBundles(): Promise<readonly { digest: Digest; downloads: readonly string[] }[]>;
  /** @returns the warnings that have yet to be printed */
  storeOutput(
    bundle: BundleToStore,
    label: string,
    signal: AbortSignal,
  ): Promise<readonly string[]>;
}

export interface BuildContext extends BuilderContext {
  readonly host: BuildHost;
  readonly project: string;
}

export const imagesOnlyForAdmins =
  'a deployer cannot build an image, because podman builds it as root: have an admin deploy this project, or use "build:", which runs in a sandbox';

/** The number of tries to find a machine that really has the memory and the disk space. */
const maxAttempts = 8;
/** The manifests of all outputs are in memory at once. */
const maxManifestsBytes = 2 * bundleLimits.manifestBytes;

/**
 * Builds on a machine, and stores the outputs in the cluster under their keys. No unit changes.
 * The job's files must be stored already.
 * @throws {CommandFailedError}
 */
export async function runBuild(context: BuildContext, job: BuildJob): Promise<BuiltOutput[]> {
  const { host, project } = context;
  const { architecture, memoryBytes, timeoutMs, variables, files, image } = job;
  const stored = await findStoredOutputs(context, job);
  if (stored !== null) return stored;

  const [limits, machines] = await Promise.all([host.buildLimits(project), host.machines()]);
  if (image && limits !== null) throw new CommandFailedError(imagesOnlyForAdmins);
  const allowed = machines.filter(({ id }) => limits?.machines.includes(id) ?? true);
  const needs = { project, architecture, memoryBytes, limits, image };
  const hiddenVariables = variables.fingerprint === null ? null : variables.hidden;
  const measured = new Map<string, number>();
  const choose = () => chooseBuildMachine(machines, needs, measured);

  let place = choose();
  for (let attempt = 1; ; attempt += 1) {
    const spec = { ...place, project, timeoutMs, files, hiddenVariables, limits, image };
    const result = await buildOn(context, job, spec).catch((error: unknown) => {
      if (error instanceof UnfitMachineError) return error;
      throw error;
    });
    if (Array.isArray(result)) {
      const warning = image ? null : otherSystemWarning(place.machine, allowed);
      if (warning !== null) context.reporter.print(escapeControls(warning));
      return result;
    }

    const isShortOfMemory = typeof result === 'number';
    measured.set(place.machine.id, isShortOfMemory ? usableMemory(result) : 0);
    if (!isShortOfMemory) {
      if (attempt === maxAttempts || !succeeds(choose)) throw result;
      context.reporter.print(`warning: ${result.message}. The next machine is tried.`);
    } else if (attempt === maxAttempts) {
      throw new CommandFailedError(
        `no machine has enough free memory for the build: ${buildElsewhereAdvice(job)}`,
      );
    }
    place = choose();
  }
}

/** Returns the outputs if another build has stored them all since the caller has looked. */
async function findStoredOutputs(
  { host, project, reporter }: BuildContext,
  { outputs, rebuild, unusableDigests, image }: BuildJob,
): Promise<BuiltOutput[] | null> {
  if (rebuild) return null;
  const bundles = (await host.storedBundles()).filter(
    ({ digest, downloads }) =>
      !unusableDigests.includes(digest) && outputs.some(({ key }) => downloads.includes(key)),
  );
  if (bundles.length === 0) return null;

  const machines = await host.machines();
  const found = outputs.flatMap(({ key }) => {
    for (const machine of machines) {
      const downloads = keyAndMarks(key, project, machine, image !== undefined);
      const bundle = bundles.find((each) => downloads.every((one) => each.downloads.includes(one)));
      if (bundle !== undefined) return { key, digest: bundle.digest, downloads, warnings: [] };
    }
    return [];
  });
  if (found.length < outputs.length) return null;
  reporter.print(`Another build of ${project} has just stored the same output.`);
  return found;
}

/** @returns the outputs, or the machine's available memory if that is less than the limit */
function buildOn(
  context: BuildContext,
  job: BuildJob,
  spec: BuilderSpec,
): Promise<BuiltOutput[] | number> {
  const { host, reporter, project } = context;
  const { image } = job;
  const beganAt = performance.now();
  const clues = new BuildClues();
  const log = (line: string): void => {
    clues.read(line);
    reporter.print(`  ${line}`);
  };

  return withBuilder(context, spec, log, async (channel) => {
    const [first, available] = await channel.request('prepare', []);
    // The builder has its lock now, so an earlier build that another server drives has ended.
    const stored = await findStoredOutputs(context, job);
    if (stored !== null) return stored;
    if (first === 'no-memory') return Number(available);

    // systemd has read the variables by now. A new one would not have been hidden from the build.
    const variables = await readBuildVariables(host, project, job.variablePatterns);
    if (!isDeepStrictEqual(variables, job.variables))
      throw new BuildInterruptedError(`the variables of ${project} have just changed: apply again`);

    // The cache may be what went wrong, as after an install that skipped an optional package.
    if (job.rebuild) await channel.request('clean', []);
    const withheld = await readWithheldVariables(host, project, variables);
    const wanted = withheld.filter((name) => !image || usesVariable(image, name));
    const note = withheldVariablesNote(wanted, spec);
    if (note !== null) reporter.print(escapeControls(note));
    reporter.print(escapeControls(headingOf(job, spec)));
    const command = image ? imageCommand(image, variables.passed) : [job.command];
    await channel.maskVariables(variables.passed);
    const reply = await channel.request('build', command);
    const outputs = reply[0] === 'done' ? await storeOutputs(context, job, spec, channel) : null;

    await channel.end();
    if (outputs === null) {
      const failure = buildFailureText(spec, reply, clues, variables.passed);
      const Failure = reply[0] === 'no-disk' ? UnfitMachineError : CommandFailedError;
      throw new Failure(escapeControls(failure));
    }
    const took = formatTimeSpan(Math.max(1000, performance.now() - beganAt));
    const built = `Built ${subjectOf(job, spec)} on ${spec.machine.hostname} in ${took}.`;
    reporter.print(escapeControls(built));
    return outputs;
  });
}

function subjectOf({ image, outputs }: BuildJob, { project }: BuilderSpec): string {
  return (image && outputs[0]?.label) ?? project;
}

function headingOf(job: BuildJob, spec: BuilderSpec): string {
  const { variables } = job;
  const { machine, memoryBytes } = spec;
  const passed =
    variables.passed.length === 0 ? '' : ` and the variables ${variables.passed.join(', ')}`;
  return `Building ${subjectOf(job, spec)} on ${machine.hostname}, with up to ${formatBytes(memoryBytes)} of memory${passed}:`;
}

async function storeOutputs(
  { host, project, signal }: BuildContext,
  { outputs, image }: BuildJob,
  spec: BuilderSpec,
  channel: BuilderChannel,
): Promise<BuiltOutput[]> {
  const { machine } = spec;
  // All outputs are checked first, so that a refused build stores none of them.
  const listed = [];
  const directory = cacheDirectoryOf(spec);
  let manifestsBytes = 0;
  for (const output of outputs) {
    const manifest = await readOutputManifest(channel, output, directory);
    manifestsBytes += manifest.encoded.length;
    if (manifestsBytes > maxManifestsBytes)
      throw new CommandFailedError('the outputs of the build have too many entries: ship fewer');
    listed.push({ ...output, manifest });
  }

  // The machine may keep the files itself, and needs them once more while it sends them.
  const bytes = listed.reduce((sum, { manifest }) => sum + manifest.bytes, 0);
  const { capacity } = (await host.machines()).find(({ id }) => id === machine.id) ?? {};
  const [, diskBytes] = await channel.request('disk-size', []);
  const reserve = reserveOfDisk(capacity ?? {}, Number(diskBytes));
  await channel.request('make-room', [String(reserve + 2 * bytes)]);

  const stored: BuiltOutput[] = [];
  for (const { key, path, label, manifest } of listed) {
    const downloads = keyAndMarks(key, project, machine, image !== undefined);
    const pack: BundleToStore['pack'] = async (files) => {
      await channel.request('send', [path, ...files.map((file) => file.path)]);
      return channel.data();
    };
    const warnings = await host.storeOutput({ manifest, downloads, pack }, label, signal);
    stored.push({ key, digest: manifest.digest, downloads, warnings });
  }
  return stored;
}

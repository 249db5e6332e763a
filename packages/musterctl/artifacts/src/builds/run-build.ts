import { isDeepStrictEqual } from 'node:util';
import { escapeControls, formatBytes, formatTimeSpan } from '@muster/core';
import type { UnitOption } from '@muster/core';
import { buildCacheDirectoryOf } from '@muster/core/confinement';
import type { BuildSettings } from '@muster/project-files';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import type { LocalBundle } from '../files/local-bundle.ts';
import { storedFileReader } from '../files/source-reader.ts';
import { uploadBundlesThenStore } from '../files/upload-bundles.ts';
import type { Terminal } from '@muster/cli-base/output/terminal';
import { keyAndMarks } from './output-marks.ts';
import { BuildInterruptedError } from './build-interrupted.ts';
import {
  BuildClues,
  buildFailureText,
  otherSystemWarning,
  withheldVariablesNote,
} from './build-messages.ts';
import {
  readBuildVariables,
  readWithheldVariables,
  requestPoolVariables,
} from './build-variables.ts';
import type { BuildVariables } from './build-variables.ts';
import type { BuilderChannel } from './builder-channel.ts';
import { buildInCiAdvice, chooseBuildMachine, usableMemory } from './choose-machine.ts';
import { readOutputManifest } from './read-output.ts';
import type { BuildOutput } from './read-output.ts';
import { fetchBuildLimits, withBuilder } from './run-builder.ts';
import type { BuilderContext, BuilderSpec } from './run-builder.ts';

interface BuildContext extends BuilderContext {
  /** The terminal for uploads, which prints each of their warnings only once. */
  readonly uploads: Terminal;
}

/** One build, for one architecture. */
export interface BuildJob {
  readonly project: string;
  readonly architecture: string;
  readonly settings: BuildSettings;
  readonly variables: BuildVariables;
  /** Whether the build starts with an empty cache. */
  readonly rebuild: boolean;
  /** The `Files=` lines of the builder with their `[X-Files]`, and the bundles that they name. */
  readonly files: readonly UnitOption[];
  readonly inputs: readonly LocalBundle[];
  /** The outputs by their cache keys. */
  readonly outputs: ReadonlyMap<string, BuildOutput>;
}

/** The number of tries to find a machine whose memory is really free. */
const maxAttempts = 8;

/**
 * Builds on a machine, and stores the outputs in the cluster under their keys. No unit changes.
 * @returns the stored outputs by their keys
 * @throws {CommandFailedError | FileSourceError}
 */
export async function runBuild(
  context: BuildContext,
  job: BuildJob,
): Promise<Map<string, LocalBundle>> {
  const { client, terminal } = context;
  const { project, architecture, settings, variables, files } = job;
  const { memoryBytes, timeoutMs } = settings;
  const limits = await fetchBuildLimits(client, project);
  // For a deployer, musterd does this when it loads the builder.
  if (limits === null && variables.fingerprint !== null)
    await requestPoolVariables(client, project);
  const needs = { project, architecture, memoryBytes, limits };
  const machines = await client.machines();
  const measured = new Map<string, number>();

  for (let attempt = 1; attempt <= maxAttempts; attempt += 1) {
    const place = chooseBuildMachine(machines, needs, measured);
    if (attempt === 1) await storeQuietly(context, job.inputs);
    const hiddenVariables = variables.fingerprint === null ? null : variables.hidden;
    const spec = { ...place, project, timeoutMs, files, hiddenVariables, limits };

    const beganAt = performance.now();
    const result = await buildOn(context, job, spec);
    if (typeof result !== 'number') {
      const took = formatTimeSpan(Math.max(1000, performance.now() - beganAt));
      terminal.printError(
        escapeControls(`Built ${project} on ${place.machine.hostname} in ${took}.`),
      );
      const allowed = machines.filter(({ id }) => limits?.machines.includes(id) ?? true);
      const warning = otherSystemWarning(place.machine, allowed);
      if (warning !== null) terminal.printError(escapeControls(warning));
      return result;
    }
    measured.set(place.machine.id, usableMemory(result));
  }
  throw new CommandFailedError(
    `no machine has enough free memory for the build: ${buildInCiAdvice}`,
  );
}

/** @returns the outputs, or the machine's available memory if that is less than the limit */
function buildOn(
  context: BuildContext,
  job: BuildJob,
  spec: BuilderSpec,
): Promise<Map<string, LocalBundle> | number> {
  const { client, terminal } = context;
  const { project, settings } = job;
  const clues = new BuildClues();
  const log = (line: string): void => {
    clues.read(line);
    terminal.printError(`  ${line}`);
  };

  return withBuilder(context, spec, log, async (channel) => {
    const [first, available] = await channel.request('prepare', []);
    if (first === 'no-memory') return Number(available);

    // systemd has read the variables by now. A new one would not have been hidden from the build.
    const variables = await readBuildVariables(client, project, settings.variables);
    if (!isDeepStrictEqual(variables, job.variables))
      throw new BuildInterruptedError(`the variables of ${project} have just changed: apply again`);

    // The cache may be what went wrong, as after an install that skipped an optional package.
    if (job.rebuild) await channel.request('clean', []);
    const note = withheldVariablesNote(await readWithheldVariables(client, project, variables));
    if (note !== null) terminal.printError(escapeControls(note));
    terminal.printError(escapeControls(headingOf(job, spec)));
    const reply = await channel.request('build', [settings.command]);
    if (reply[0] === 'done') return storeOutputs(context, job, spec, channel);

    await channel.end();
    const failure = buildFailureText(spec, reply, clues, variables.passed);
    throw new CommandFailedError(escapeControls(failure));
  });
}

function headingOf(
  { project, variables }: BuildJob,
  { machine, memoryBytes }: BuilderSpec,
): string {
  const passed =
    variables.passed.length === 0 ? '' : ` and the variables ${variables.passed.join(', ')}`;
  return `Building ${project} on ${machine.hostname}, with up to ${formatBytes(memoryBytes)} of memory${passed}:`;
}

async function storeOutputs(
  context: BuildContext,
  { project, outputs }: BuildJob,
  { machine }: BuilderSpec,
  channel: BuilderChannel,
): Promise<Map<string, LocalBundle>> {
  // All outputs are checked first, so that a refused build stores none of them.
  const listed = [];
  for (const [key, output] of outputs) {
    const manifest = await readOutputManifest(channel, output, buildCacheDirectoryOf(project));
    listed.push({ ...output, key, manifest });
  }

  const stored = new Map<string, LocalBundle>();
  for (const { key, path, label, manifest } of listed) {
    const read = storedFileReader(context.client, manifest);
    const bundle = { manifest, label, read, downloads: keyAndMarks(key, project, machine) };
    const pack: LocalBundle['pack'] = async (files) => {
      await channel.request('send', [path, ...files.map((file) => file.path)]);
      return channel.data();
    };
    await storeQuietly(context, [{ ...bundle, pack }]);
    stored.set(key, bundle);
  }
  return stored;
}

/** Leaves out the summary of each upload, because the plan says which files change. */
function storeQuietly(context: BuildContext, bundles: readonly LocalBundle[]): Promise<void> {
  const terminal = { ...context.uploads, print: () => {} };
  const byDigest = new Map(bundles.map((bundle) => [bundle.manifest.digest, bundle]));
  return uploadBundlesThenStore({ ...context, terminal, isText: true }, byDigest, async () => {});
}

import { randomBytes } from 'node:crypto';
import { constants } from 'node:os';
import { ApiError, startRemoteExec } from '@muster/client';
import type { ApiClient, RemoteExecResult, RemoteRun } from '@muster/client';
import { escapeControls, formatTimeSpan, knowsFeature, messageOf } from '@muster/core';
import {
  buildCacheDirectoryOf,
  builderName,
  builderUnitText,
  maxBuilderLoadMs,
} from '@muster/core/confinement';
import type { BuilderSettings } from '@muster/core/confinement';
import { fileSourceName, sourcesForArchitecture, sourcesWithDigests } from '@muster/core/files';
import type { BuildLimitsBody, MachineBody } from '@muster/protocol';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import { withHostNames } from '@muster/cli-base/output/machine-label';
import type { Terminal } from '@muster/cli-base/output/terminal';
import { TransferProgress } from '../files/transfer-progress.ts';
import { BuildInterruptedError } from './build-interrupted.ts';
import { BuilderChannel } from './builder-channel.ts';
import builderScript from './builder.sh';

export interface BuilderSpec extends BuilderSettings {
  readonly machine: Pick<MachineBody, 'id' | 'hostname' | 'architecture' | 'release'>;
  readonly timeoutMs: number;
  /** Set for a deployer, whose builder musterd writes from the project's limits. */
  readonly limits: BuildLimitsBody | null;
}

export interface BuilderContext {
  readonly client: ApiClient;
  readonly terminal: Terminal;
  readonly signal: AbortSignal;
}

/** Where the builder sees the sources. */
export const sourcesMountPoint = '/srv/muster-sources';

/** Returns the limits of a deployer's builds, or null for any other role. */
export async function fetchBuildLimits(
  client: ApiClient,
  project: string,
): Promise<BuildLimitsBody | null> {
  const version = await client.version();
  if (version.role !== 'deployer') return null;
  if (knowsFeature(version, 'confinedBuilds')) return client.buildLimits(project);
  throw new CommandFailedError("musterd is too old for a deployer's build: upgrade it first");
}

/**
 * Runs builder.sh on a machine while `use` talks to it.
 *
 * Each build loads a unit of its own, so that two builds cannot replace each other's files. The unit
 * is destroyed as soon as its run has started. The machine stops a run whose connection is lost, so
 * from then on nothing stays behind, however musterctl ends. If it dies earlier, the leader destroys
 * the unit.
 * @param log - gets each line that the build prints
 */
export async function withBuilder<T>(
  context: BuilderContext,
  spec: BuilderSpec,
  log: (line: string) => void,
  use: (channel: BuilderChannel) => Promise<T>,
): Promise<T> {
  const { client, terminal, signal } = context;
  const id = randomBytes(4).toString('hex');
  const unit = builderName(spec.project, id);
  let run: RemoteRun;
  try {
    const { revision } = await loadBuilder(client, spec, id).catch(explainRefusal);
    await waitUntilLoaded(context, spec, unit, revision);
    run = await startBuilder(context, spec, unit);
  } finally {
    await client.destroyUnits([unit]).catch((error: unknown) => {
      // A reader may neither load a builder nor destroy one.
      if (error instanceof ApiError && error.status === 403) return;
      terminal.printError(escapeControls(`warning: ${unit} may stay loaded: ${messageOf(error)}`));
    });
  }

  const channel = new BuilderChannel(run, log);
  const hangUp = (): void => run.detach();
  signal.addEventListener('abort', hangUp);
  try {
    signal.throwIfAborted();
    const result = await use(channel);
    await channel.end();
    return result;
  } catch (error) {
    if (signal.aborted) throw error;
    await channel.end();
    const result = await run.result;
    const why = whyEndedEarly(result, spec);
    if (why === null) throw error;
    const Failure = wasInterrupted(result) ? BuildInterruptedError : CommandFailedError;
    throw new Failure(escapeControls(why), { cause: error });
  } finally {
    signal.removeEventListener('abort', hangUp);
    hangUp();
  }
}

function loadBuilder(
  client: ApiClient,
  spec: BuilderSpec,
  id: string,
): Promise<{ revision: number }> {
  const { project, machine, memoryBytes, hiddenVariables } = spec;
  if (spec.limits === null) {
    const name = builderName(project, id);
    return client.writeUnits([{ name, file: builderUnitText(spec), desiredState: 'loaded' }]);
  }
  const all = sourcesWithDigests({ options: spec.files });
  const sources = all && sourcesForArchitecture(all, machine.architecture ?? undefined);
  if (sources === null)
    throw new CommandFailedError(
      `"files:" under "build:" cannot use ${sourcesMountPoint}: choose another destination`,
    );
  return client.loadBuilder(project, {
    id,
    machine: machine.id,
    memoryBytes,
    files: sources.map((each) => ({ digest: each.digest, destination: fileSourceName(each) })),
    ...(hiddenVariables && { hiddenVariables }),
  });
}

function explainRefusal(cause: unknown): never {
  if (!(cause instanceof ApiError)) throw cause;
  if (cause.units.length === 0 && cause.code !== 'refused') throw cause;
  const reasons = cause.units.map(({ reason }) => reason).join('; ') || cause.message;
  throw new CommandFailedError(escapeControls(`the build is refused: ${reasons}`), { cause });
}

async function startBuilder(
  { client, signal }: BuilderContext,
  { project, memoryBytes, timeoutMs }: BuilderSpec,
  unit: string,
): Promise<RemoteRun> {
  const place = await client.runPlace(unit);
  const operands = [buildCacheDirectoryOf(project), sourcesMountPoint, String(memoryBytes)];
  return startRemoteExec(await client.connectRun(place, signal), {
    id: randomBytes(8).toString('hex'),
    bootId: place.bootId,
    unit,
    work: { type: 'command', words: ['bash', '-c', builderScript, 'builder', ...operands] },
    timeoutMs,
  });
}

async function waitUntilLoaded(
  { client, terminal, signal }: BuilderContext,
  { machine, timeoutMs }: BuilderSpec,
  unit: string,
  afterRevision: number,
): Promise<void> {
  const limit = { timeoutMs: Math.min(timeoutMs, maxBuilderLoadMs) };
  const request = { units: [unit], until: 'loaded', afterRevision, ...limit } as const;
  const progress = new TransferProgress(terminal);
  let why = 'there was no answer';
  try {
    for await (const line of client.wait(request, signal)) {
      if (line.type === 'done') return;
      if (line.type === 'failed') why = line.reason;
      if (line.type === 'error') why = line.message;
      if (line.type === 'end') why = line.pending[0]?.why ?? why;
      if (line.type === 'waiting')
        progress.show(`Preparing the build: ${withHostNames(line.examples[0]?.why ?? '')}`);
    }
  } finally {
    progress.close();
  }
  const message = `the build cannot start on ${machine.hostname}: ${withHostNames(why)}`;
  throw new CommandFailedError(escapeControls(message));
}

/** SIGKILL does not count, because the build may have used up the memory, and would do so again. */
function wasInterrupted(result: RemoteExecResult): boolean {
  if (result.type !== 'exited') return result.type !== 'not-started';
  if (result.stopped !== undefined) return result.stopped !== 'timeout';
  return result.exit.code !== 'exited' && result.exit.status === constants.signals.SIGTERM;
}

/** Returns null if the script has ended normally, because musterctl had no more requests. */
function whyEndedEarly(
  result: RemoteExecResult,
  { machine, timeoutMs }: BuilderSpec,
): string | null {
  const build = `the build on ${machine.hostname}`;
  if (result.type === 'not-started') return `${build} cannot start: ${result.reason}`;
  if (result.type !== 'exited') return `contact with ${build} is lost (${result.reason})`;
  if (result.stopped === 'timeout')
    return `${build} is not done after ${formatTimeSpan(timeoutMs)}: raise "timeout:" under "build:" in muster.yaml`;
  if (result.stopped !== undefined) return `${build} was stopped`;
  const { code, status } = result.exit;
  if (code !== 'exited') return `${build} was killed by signal ${status}`;
  return status === 0 ? null : `${build} cannot go on (status ${status})`;
}

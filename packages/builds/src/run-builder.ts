import { randomBytes } from 'node:crypto';
import { constants } from 'node:os';
import { ApiError } from '@muster/client/api-error';
import type { RemoteExecResult, RemoteRun } from '@muster/client/remote-run';
import { xFilesSectionName } from '@muster/core/files/bundle-section';
import type { ExecRequest } from '@muster/core/interfaces/exec';
import type { StoredLimits } from '@muster/core/model/limits';
import {
  buildCacheDirectoryOf,
  builderName,
  builderUnitText,
  maxBuilderLoadMs,
} from '@muster/core/projects/builder-unit';
import type { ImageBuilder } from '@muster/core/projects/builder-unit';
import { CommandFailedError } from '@muster/core/runtime/command-errors';
import { messageOf, MusterError } from '@muster/core/runtime/errors';
import { escapeControls } from '@muster/core/text/printable';
import { formatTimeSpan } from '@muster/core/text/time-span';
import type { UnitOption } from '@muster/core/unit-file/parser';
import type {
  BuilderRequest,
  BuildLimitsBody,
  MachineBody,
  WaitProgressLine,
} from '@muster/protocol/bodies';
import { BuildInterruptedError } from './build-interrupted.ts';
import { BuilderChannel } from './builder-channel.ts';
import builderScript from './builder.sh' with { type: 'text' };

export interface BuilderSpec {
  readonly project: string;
  readonly machine: Pick<MachineBody, 'id' | 'hostname' | 'architecture' | 'release'>;
  readonly memoryBytes: number;
  readonly timeoutMs: number;
  /** The bundles that the builder sees. */
  readonly files: BuilderRequest['files'];
  /** The project's variables that the build must not get. Null if it gets none at all. */
  readonly hiddenVariables: readonly string[] | null;
  /** Set for a deployer, whose builder musterd writes from the project's limits. */
  readonly limits: BuildLimitsBody | null;
  readonly image?: ImageBuilder | undefined;
}

interface LoadWait {
  readonly units: readonly string[];
  readonly until: 'loaded';
  readonly afterRevision: number;
  readonly timeoutMs: number;
}

/** What a builder needs of the cluster. Each method acts with the rights of the build's caller. */
export interface BuilderHost {
  /** Returns the limits of a deployer's builds, or null for any other role. */
  buildLimits(project: string): Promise<BuildLimitsBody | null>;
  machines(): Promise<readonly MachineBody[]>;
  loadBuilder(spec: BuilderSpec, request: BuilderRequest): Promise<{ readonly revision: number }>;
  wait(wait: LoadWait, read: (line: WaitProgressLine) => void, signal: AbortSignal): Promise<void>;
  startRun(request: Omit<ExecRequest, 'bootId'>, signal: AbortSignal): Promise<RemoteRun>;
  destroyUnit(unit: string): Promise<void>;
}

/** Gets what the user should see of a build. */
export interface BuildReporter {
  print(line: string): void;
  /** Says what the build is waiting for, or null when that is over. */
  progress(text: string | null): void;
}

export interface BuilderContext {
  readonly host: BuilderHost;
  readonly reporter: BuildReporter;
  readonly signal: AbortSignal;
}

/** The build has failed because of its machine, so another one may succeed. */
export class UnfitMachineError extends CommandFailedError {}

/** Where the builder sees the sources. */
export const sourcesMountPoint = '/srv/muster-sources';

/** A builder's rights follow from the caller's role. No request can choose them. */
export interface BuilderRights {
  readonly limits?: StoredLimits;
  readonly image?: ImageBuilder | undefined;
}

export function cacheDirectoryOf({ project, limits, image }: BuilderSpec): string {
  return buildCacheDirectoryOf(limits?.cache ?? project, image !== undefined);
}

/** Returns the unit file of a builder. The caller has to check a deployer's request first. */
export function builderFileOf(
  project: string,
  { machine, memoryBytes, hiddenVariables, ...request }: BuilderRequest,
  { limits, image }: BuilderRights = {},
): string {
  const files = request.files.flatMap(({ digest, destination }): UnitOption[] => [
    { section: 'X-Fleet', name: 'Files', value: `input:${destination}` },
    { section: xFilesSectionName, name: 'Tree', value: `sha256:${digest}:${destination}` },
  ]);
  const settings = { project, machine: { id: machine }, memoryBytes, files, image };
  return builderUnitText({ ...settings, hiddenVariables: hiddenVariables ?? null }, limits);
}

/**
 * Runs builder.sh on a machine while `use` talks to it.
 *
 * Each build loads a unit of its own, so that two builds cannot replace each other's files. The unit
 * is destroyed as soon as its run has started. The machine stops a run whose connection is lost, so
 * from then on nothing stays behind, however this process ends. If it dies earlier, the leader
 * destroys the unit.
 * @param log - gets each line that the build prints
 */
export async function withBuilder<T>(
  context: BuilderContext,
  spec: BuilderSpec,
  log: (line: string) => void,
  use: (channel: BuilderChannel) => Promise<T>,
): Promise<T> {
  const { signal } = context;
  const run = await startBuilder(context, spec);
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
    const Failure = failureClassOf(result, channel.hasReplied);
    throw new Failure(escapeControls(why), { cause: error });
  } finally {
    signal.removeEventListener('abort', hangUp);
    hangUp();
  }
}

export async function startBuilder(context: BuilderContext, spec: BuilderSpec): Promise<RemoteRun> {
  const { host, reporter, signal } = context;
  const { project, machine, memoryBytes, files, hiddenVariables, timeoutMs } = spec;
  const id = randomBytes(4).toString('hex');
  const unit = builderName(project, id);
  const request = { id, machine: machine.id, memoryBytes, files };
  const cache = cacheDirectoryOf(spec);
  const operands = [cache, sourcesMountPoint, String(memoryBytes)];
  const words = ['bash', '-c', builderScript, 'builder', ...operands];
  try {
    const { revision } = await host
      .loadBuilder(spec, { ...request, ...(hiddenVariables && { hiddenVariables }) })
      .catch(explainRefusal);
    await waitUntilLoaded(context, spec, unit, revision);
    const run = { id: randomBytes(8).toString('hex'), unit, timeoutMs };
    return await host.startRun({ ...run, work: { type: 'command', words } }, signal);
  } finally {
    await host.destroyUnit(unit).catch((error: unknown) => {
      // A reader may neither load a builder nor destroy one.
      if (error instanceof ApiError && error.status === 403) return;
      reporter.print(escapeControls(`warning: ${unit} may stay loaded: ${messageOf(error)}`));
    });
  }
}

function explainRefusal(cause: unknown): never {
  if (!(cause instanceof ApiError || cause instanceof MusterError)) throw cause;
  const units: readonly { reason: string }[] =
    'units' in cause && Array.isArray(cause.units) ? cause.units : [];
  if (units.length === 0 && cause.code !== 'refused') throw cause;
  const reasons = units.map(({ reason }) => reason).join('; ') || cause.message;
  throw new CommandFailedError(escapeControls(`the build is refused: ${reasons}`), { cause });
}

async function waitUntilLoaded(
  { host, reporter, signal }: BuilderContext,
  { machine, timeoutMs }: BuilderSpec,
  unit: string,
  afterRevision: number,
): Promise<void> {
  const limit = { timeoutMs: Math.min(timeoutMs, maxBuilderLoadMs) };
  let isLoaded = false;
  let why = 'there was no answer';
  const read = (line: WaitProgressLine): void => {
    if (line.type === 'done') isLoaded = true;
    if (line.type === 'failed') why = line.reason;
    if (line.type === 'error') why = line.message;
    if (line.type === 'end') why = line.pending[0]?.why ?? why;
    if (line.type === 'waiting')
      reporter.progress(`Preparing the build: ${line.examples[0]?.why ?? ''}`);
  };
  try {
    await host.wait({ units: [unit], until: 'loaded', afterRevision, ...limit }, read, signal);
  } finally {
    reporter.progress(null);
  }
  signal.throwIfAborted();
  if (isLoaded) return;
  const message = `the build cannot start on ${machine.hostname}: ${why}`;
  throw new UnfitMachineError(escapeControls(message));
}

function failureClassOf(result: RemoteExecResult, hasReplied: boolean): typeof CommandFailedError {
  if (wasInterrupted(result)) return BuildInterruptedError;
  // A builder that has waited too long for its lock has started well.
  const isTimeout = result.type === 'exited' && result.stopped === 'timeout';
  return hasReplied || isTimeout ? CommandFailedError : UnfitMachineError;
}

/** SIGKILL does not count, because the build may have used up the memory, and would do so again. */
function wasInterrupted(result: RemoteExecResult): boolean {
  if (result.type !== 'exited') return result.type !== 'not-started';
  if (result.stopped !== undefined) return result.stopped !== 'timeout';
  return result.exit.code !== 'exited' && result.exit.status === constants.signals.SIGTERM;
}

/** Says where a build's settings are, for messages. */
export function settingsPlaceOf({ image }: Pick<BuilderSpec, 'image'>): string {
  return `under "${image ? 'images' : 'build'}:" in muster.yaml`;
}

/** Returns null if the script has ended normally, because there were no more requests. */
function whyEndedEarly(result: RemoteExecResult, spec: BuilderSpec): string | null {
  const { machine, timeoutMs } = spec;
  const build = `the build on ${machine.hostname}`;
  if (result.type === 'not-started') return `${build} cannot start: ${result.reason}`;
  if (result.type !== 'exited') return `contact with ${build} is lost (${result.reason})`;
  if (result.stopped === 'timeout')
    return `${build} is not done after ${formatTimeSpan(timeoutMs)}: raise "timeout:" ${settingsPlaceOf(spec)}`;
  if (result.stopped !== undefined) return `${build} was stopped`;
  const { code, status } = result.exit;
  if (code !== 'exited') return `${build} was killed by signal ${status}`;
  return status === 0 ? null : `${build} cannot go on (status ${status})`;
}

import { randomBytes } from 'node:crypto';
import { ApiError, startRemoteExec } from '@muster/client';
import type { ApiClient, RemoteExecResult, RemoteRun } from '@muster/client';
import { escapeControls, formatTimeSpan, messageOf } from '@muster/core';
import { CommandFailedError } from '../args/errors.ts';
import { withHostNames } from '../output/machine-label.ts';
import type { Terminal } from '../output/terminal.ts';
import { TransferProgress } from '../files/transfer-progress.ts';
import { BuilderChannel } from './builder-channel.ts';
import {
  builderUnitText,
  cacheDirectoryOf,
  isBuilderOf,
  newBuilderName,
  sourcesMountPoint,
} from './builder-unit.ts';
import type { BuilderSpec } from './builder-unit.ts';
import builderScript from './builder.sh';
import { buildInCiAdvice } from './choose-machine.ts';

export interface BuilderContext {
  readonly client: ApiClient;
  readonly terminal: Terminal;
  readonly signal: AbortSignal;
}

/** The longest time in which a machine may fetch the files of a builder. */
const maxLoadMs = 10 * 60_000;

/**
 * Runs builder.sh on a machine while `use` talks to it.
 *
 * Each build loads a unit of its own, so that two builds cannot replace each other's files. The unit
 * is destroyed as soon as its run has started. The machine stops a run whose connection is lost, so
 * from then on nothing stays behind, however musterctl ends.
 * @param log - gets each line that the build prints
 */
export async function withBuilder<T>(
  context: BuilderContext,
  spec: BuilderSpec,
  log: (line: string) => void,
  use: (channel: BuilderChannel) => Promise<T>,
): Promise<T> {
  const { client, terminal, signal } = context;
  const unit = newBuilderName(spec.project);
  let run: RemoteRun;
  try {
    run = await startBuilder(context, spec, unit);
  } finally {
    await client.destroyUnits([unit]).catch((error: unknown) => {
      // A deployer may neither load a builder nor destroy one.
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
    const why = whyEndedEarly(await run.result, spec);
    if (why === null) throw error;
    throw new CommandFailedError(escapeControls(why), { cause: error });
  } finally {
    signal.removeEventListener('abort', hangUp);
    hangUp();
  }
}

async function startBuilder(
  context: BuilderContext,
  spec: BuilderSpec,
  unit: string,
): Promise<RemoteRun> {
  const { client, signal } = context;
  const { project, memoryBytes, timeoutMs } = spec;
  const request = { name: unit, file: builderUnitText(spec), desiredState: 'loaded' } as const;
  const { revision } = await client.writeUnits([request]).catch((cause: unknown) => {
    if (!(cause instanceof ApiError)) throw cause;
    if (cause.status === 403)
      throw new CommandFailedError(`only an admin can build: ask one, or ${buildInCiAdvice}`, {
        cause,
      });
    if (cause.units.length === 0) throw cause;
    const reasons = cause.units.map(({ reason }) => reason).join('; ');
    throw new CommandFailedError(escapeControls(`the build is refused: ${reasons}`), { cause });
  });
  await waitUntilLoaded(context, spec, unit, revision);

  const place = await client.runPlace(unit);
  const operands = [cacheDirectoryOf(project), sourcesMountPoint, String(memoryBytes)];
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
  const limit = { timeoutMs: Math.min(timeoutMs, maxLoadMs) };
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

/**
 * Destroys the builders of a musterctl that was killed before their runs had started.
 * @param spareRecent - whether to leave those that another musterctl may be about to use
 */
export async function destroyAbandonedBuilders(
  client: ApiClient,
  project: string,
  spareRecent: boolean,
): Promise<void> {
  const before = spareRecent ? Date.now() - 2 * maxLoadMs : Infinity;
  const names = (await client.units())
    .filter(({ name, origin }) => isBuilderOf(project, name) && (origin?.at ?? 0) < before)
    .map(({ name }) => name);
  if (names.length > 0) await client.destroyUnits(names);
}

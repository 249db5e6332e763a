import { startBuilder } from '@muster/builds/run-builder';
import type { BuilderHost } from '@muster/builds/run-builder';
import { ApiError } from '@muster/client/api-error';
import type { RemoteRun } from '@muster/client/remote-run';
import type { FileEntry } from '@muster/core/files/manifest';
import { downloadKey } from '@muster/core/files/sources';
import { CommandFailedError } from '@muster/core/runtime/command-errors';
import { gzipFileStream } from '@muster/files/stream/pack';
import { FileSourceError } from '@muster/files/sources/source-errors';
import { SpoolFile } from '@muster/files/sources/spool';
import type { BuildCaller, DownloadLine, DownloadRequest } from '@muster/protocol/bodies';
import type { ControlContext } from '../common/context.ts';
import { RequestError } from '../common/errors.ts';
import downloadScript from './download.sh' with { type: 'text' };
import { serverBuilderHost } from './server-build-host.ts';
import { storeBundleForCaller } from './store-for-caller.ts';

interface PackageDownload extends DownloadRequest {
  readonly project: string;
  readonly caller: BuildCaller;
  readonly signal: AbortSignal;
  /** Is called for each chunk that arrives, and once after the last. */
  readonly onProgress: (line: Extract<DownloadLine, { type: 'downloading' | 'storing' }>) => void;
}

const maxMemoryBytes = 256 * 1024 ** 2;
const timeoutMs = 5 * 60_000;
const maxErrorLength = 300;

/**
 * Downloads a package in a builder's sandbox, verifies and unpacks it here, and stores it as if the
 * caller had uploaded it.
 * @param context - must be the very object that the handler was given
 */
export async function downloadPackage(
  context: ControlContext,
  download: PackageDownload,
): Promise<Extract<DownloadLine, { type: 'done' }>> {
  const { url, sha256, unpack, caller, signal } = download;
  const { unpackPackage } = await import('@muster/files/sources/unpack-package');
  const run = await startDownload(context, download).catch(refuse);
  const spool = new SpoolFile();
  const hangUp = (): void => run.detach();
  signal.addEventListener('abort', hangUp);
  try {
    signal.throwIfAborted();
    const options = { label: url, sha256, folder: unpack, spool, signal };
    const { manifest, read, programs } = await unpackPackage(contentOf(run, download), options);

    const pack = async (files: readonly FileEntry[]) => gzipFileStream(files, read);
    const bundle = { manifest, pack, downloads: [downloadKey(download)] };
    await storeBundleForCaller(context, caller, bundle, signal);
    return { type: 'done', digest: manifest.digest, programs };
  } catch (cause) {
    return refuse(cause);
  } finally {
    signal.removeEventListener('abort', hangUp);
    hangUp();
    spool.close();
  }
}

/** Turns the errors of the code that musterctl shares into ones whose message the caller gets. */
function refuse(cause: unknown): never {
  const isForCaller =
    cause instanceof FileSourceError ||
    cause instanceof CommandFailedError ||
    cause instanceof ApiError;
  throw isForCaller ? new RequestError('refused', cause.message, { cause }) : cause;
}

async function startDownload(
  context: ControlContext,
  { project, url, caller, signal }: PackageDownload,
): Promise<RemoteRun> {
  const builders = serverBuilderHost(context, caller);
  const limits = await builders.buildLimits(project);
  const usable = (await builders.machines()).filter(
    ({ id, cordon, awaySince }) =>
      cordon === null && awaySince === null && (limits?.machines.includes(id) ?? true),
  );
  const machine = usable.find(({ id }) => id === context.self.machineId) ?? usable[0];
  if (machine === undefined) throw new RequestError('refused', 'no machine can take a download');

  const work = { type: 'command', words: ['bash', '-c', downloadScript, 'download', url] } as const;
  const host: BuilderHost = {
    ...builders,
    startRun: (request) => builders.startRun({ ...request, work }, signal),
  };
  const memoryBytes = Math.min(maxMemoryBytes, limits?.memoryBytes ?? Infinity);
  return startBuilder(
    { host, signal, reporter: { print: () => {}, progress: () => {} } },
    { project, machine, memoryBytes, timeoutMs, limits, files: [], hiddenVariables: null },
  );
}

/** Yields what download.sh prints. @throws {RequestError} unless it succeeds */
async function* contentOf(
  run: RemoteRun,
  { onProgress }: PackageDownload,
): AsyncGenerator<Uint8Array> {
  let bytes = 0;
  let errors = '';
  run.endInput();
  for await (const { stream, data } of run.output) {
    if (stream === 'stdout') {
      bytes += data.length;
      onProgress({ type: 'downloading', bytes });
      yield data;
    } else errors = (errors + Buffer.from(data).toString()).slice(0, maxErrorLength);
  }

  const result = await run.result;
  if (result.type !== 'exited') throw new RequestError('refused', result.reason);
  if (result.exit.code !== 'exited' || result.exit.status !== 0)
    throw new RequestError('refused', errors.trim() || 'the download was stopped');
  onProgress({ type: 'storing' });
}

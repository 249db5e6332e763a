import { ApiError } from '@muster/client/api-error';
import type { ApiClient } from '@muster/client/client';
import { UnreachableError } from '@muster/client/endpoint';
import { npmTarballUrl } from '@muster/core/files/sources';
import type { FileSource } from '@muster/core/files/sources';
import type { Digest } from '@muster/core/model/bundle';
import { escapeControls } from '@muster/core/text/printable';
import type { DirectoryUnit } from '@muster/project-files/directory/read-directory';
import type { DownloadLine } from '@muster/protocol/bodies';
import type { Terminal } from '@muster/cli-base/output/terminal';
import { TransferProgress } from '@muster/cli-base/output/transfer-progress';

interface ClusterDownloadOptions {
  readonly project: string;
  readonly units: readonly Pick<DirectoryUnit, 'name' | 'text'>[];
  readonly terminal: Terminal;
  readonly connect: () => ApiClient;
  /** False for a plan, which stores nothing. */
  readonly mayDownload: boolean;
}

type Downloaded = Extract<DownloadLine, { type: 'done' }>;

/** Has the cluster download a project's npm packages, so that they need not cross the user's link. */
export class ClusterDownloads {
  /** The keys that a plan has in place of the digests of packages that have yet to be downloaded. */
  readonly placeholders = new Set<Digest>();
  readonly #options: ClusterDownloadOptions;
  readonly #storedTexts = new Map<string, string>();
  #mayDeploy: Promise<boolean> | undefined;
  #hasFailed = false;

  constructor(options: ClusterDownloadOptions) {
    this.#options = options;
  }

  /**
   * Decides whether a plan can do without a source that the cluster seems to lack, and if so notes
   * the key. A placeholder must never turn an unchanged unit into a changed one.
   */
  async postpones(source: FileSource, key: string): Promise<boolean> {
    const request = requestFor(source);
    if (this.#options.mayDownload || request === null) return false;
    this.#mayDeploy ??= this.#askWhetherMayDeploy();
    if (!(await this.#mayDeploy) || (await this.#isDeployed(request.sha256))) return false;
    this.placeholders.add(key);
    return true;
  }

  /** Returns null if musterctl has to download the source. After one failure, that holds for all. */
  async download(source: FileSource, signal?: AbortSignal): Promise<Downloaded | null> {
    const { project, terminal, connect, mayDownload } = this.#options;
    const request = requestFor(source);
    if (!mayDownload || request === null || this.#hasFailed) return null;

    const progress = new TransferProgress(terminal);
    const showBytes = progress.startTransfer(`The cluster downloads ${request.url}`);
    let why: string | null = 'the answer was cut short';
    try {
      let done: Downloaded | null = null;
      for await (const line of connect().download(project, request, signal)) {
        if (line.type === 'downloading') showBytes({ bytes: line.bytes });
        if (line.type === 'storing') progress.show(`The cluster stores ${request.url}`);
        if (line.type === 'error') why = line.message;
        if (line.type === 'done') done = line;
      }
      if (done !== null) return done;
    } catch (error) {
      signal?.throwIfAborted();
      if (!(error instanceof ApiError || error instanceof UnreachableError)) throw error;
      // A caller who may not use the cluster's downloads needs no note.
      const isRefused =
        error instanceof ApiError && (error.status === 403 || error.code === 'not-found');
      why = isRefused ? null : error.message;
    } finally {
      progress.close();
    }

    this.#hasFailed = true;
    if (why === null) return null;
    const note = `This computer downloads the packages, because the cluster could not get ${request.url}: ${why}`;
    terminal.printError(escapeControls(note));
    return null;
  }

  /** Whoever may not deploy the project cannot see its units either. */
  async #askWhetherMayDeploy(): Promise<boolean> {
    const { connect, project } = this.#options;
    try {
      await connect().buildLimits(project);
      return true;
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      return error.status !== 403;
    }
  }

  /** The bundle of a deployed package may be lost, or stored under the key of another role. */
  async #isDeployed(sha256: string): Promise<boolean> {
    const { connect, units } = this.#options;
    for (const { name, text } of units) {
      if (!text?.toLowerCase().includes(sha256)) continue;
      const stored = this.#storedTexts.get(name) ?? (await connect().unit(name))?.file ?? '';
      this.#storedTexts.set(name, stored);
      if (stored.toLowerCase().includes(sha256)) return true;
    }
    return false;
  }
}

function requestFor({ source: url, sha256, unpack }: FileSource) {
  return npmTarballUrl.test(url) && sha256 !== null && unpack !== null
    ? { url, sha256, unpack }
    : null;
}

import { rm, statfs, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { DueEtcdMaintenance } from '@muster/core/recovery/server-health';
import type { Clock } from '@muster/core/runtime/clock';
import { messageOf } from '@muster/core/runtime/errors';
import type { EtcdAdmin } from '@muster/registry/members/etcd-admin';
import type { MemberStatus } from '@muster/registry/members/etcd-maintenance';
import { etcdUpgradeAdvice, minorVersionOf } from '../members/etcd-version.ts';
import { EtcdEnvFile } from './etcd-env-file.ts';
import type { EtcdClusterShape } from './etcd-env-file.ts';

const minUnusedBytes = 100e6;
const versionCacheMs = 10 * 60_000;

export interface LocalEtcdMemberOptions {
  readonly state: string;
  /** The client URL of this server's member. */
  readonly endpoint: string;
  readonly admin: Pick<EtcdAdmin, 'maintenance'>;
  readonly clock: Clock;
  /** Returns the version of the installed etcd, or null if none is installed. */
  readonly installed: () => Promise<string | null>;
  /** Restarts etcd's service, but does not start one that somebody has stopped. */
  readonly tryRestart: () => Promise<unknown>;
  /** How long to wait for the member to rejoin the cluster after a restart. */
  readonly returnMs: number;
}

/** Restarts or defragments this server's etcd member. The caller decides when that is safe. */
export class LocalEtcdMember {
  readonly #options: LocalEtcdMemberOptions;
  readonly #settings: EtcdEnvFile;
  #installed: { version: string | null; running: string; at: number } | null = null;

  constructor(options: LocalEtcdMemberOptions) {
    this.#options = options;
    this.#settings = new EtcdEnvFile(options.state);
  }

  /** Returns null if the member does not respond. */
  status(): Promise<MemberStatus | null> {
    return this.#options.admin.maintenance.status(this.#options.endpoint).catch(() => null);
  }

  /** Returns the maintenance that the member needs. `isFresh` bypasses the cached etcd version. */
  async due(
    status: MemberStatus,
    cluster: EtcdClusterShape,
    isFresh = false,
  ): Promise<DueEtcdMaintenance | undefined> {
    const { version: running, databaseBytes, usedBytes } = status;
    const installed = await this.#installedVersion(running, isFresh);
    if (installed !== null && minorVersionOf(installed) !== minorVersionOf(running)) {
      const problem = `etcd ${running} runs and ${installed} is installed, which the next boot would start; muster changes no series by itself, because there is no way back. Install a 3.${minorVersionOf(running)} again, or restart muster-etcd on one server at a time: ${etcdUpgradeAdvice}`;
      return { work: 'restart', problem };
    }
    if (installed !== null) {
      const isOutdated =
        installed !== running || (await this.#settings.isOutdated(installed, cluster));
      if (isOutdated) return { work: 'restart' };
    }
    if (databaseBytes - usedBytes < Math.max(minUnusedBytes, databaseBytes / 2)) return undefined;
    const problem = await this.#roomProblem(status);
    return problem === null ? { work: 'defragment' } : { work: 'defragment', problem };
  }

  /** Restarts the member with the installed etcd and updated settings. Returns an error or null. */
  async restart(cluster: EtcdClusterShape, signal: AbortSignal): Promise<string | null> {
    const installed = await this.#options.installed();
    if (installed === null) return 'no etcd is installed';
    await this.#settings.update(installed, cluster);
    const problem = await this.#restartService(signal);
    if (problem === null) await this.#settings.keep();
    else if (await this.#settings.undo()) {
      await this.#restartService(signal);
      return `${problem}; it has its old settings again`;
    }
    return problem;
  }

  /** Defragments the member. Returns an error message, or null on success. */
  async defragment(status: MemberStatus, signal: AbortSignal): Promise<string | null> {
    const { state, endpoint, admin } = this.#options;
    const problem = await this.#roomProblem(status);
    if (problem !== null) return problem;
    if (!status.isLearner)
      return admin.maintenance.defragment(endpoint).then(() => null, messageOf);
    // A learner refuses the call. If this file exists, muster-etcd.service runs etcdutl before it
    // starts etcd, so that the member comes back even if musterd dies.
    const request = join(state, 'etcd/defragment');
    await writeFile(request, '');
    const result = await this.#restartService(signal);
    await rm(request, { force: true });
    return result;
  }

  /** Rolls back an unconfirmed update of `etcd.env` that an earlier pass or musterd has left. */
  async undoTrial(): Promise<void> {
    if ((await this.#settings.undo()) && (await this.status()) === null)
      await this.#options.tryRestart();
  }

  /** Waits until the member has a leader again. Returns null then, or a message on timeout. */
  async untilBack(signal: AbortSignal): Promise<string | null> {
    const { clock, returnMs } = this.#options;
    const until = clock.monotonic() + returnMs;
    // etcd serves no client before it has caught up with the log.
    while ((await this.status())?.leader == null) {
      signal.throwIfAborted();
      if (clock.monotonic() >= until) return `etcd did not come back within ${returnMs / 1000} s`;
      await clock.sleep(200, signal);
    }
    return null;
  }

  async #restartService(signal: AbortSignal): Promise<string | null> {
    const problem = await this.#options.tryRestart().then(() => null, messageOf);
    signal.throwIfAborted();
    return problem ?? this.untilBack(signal);
  }

  /** A defragmentation writes a copy of the data before it removes the old file. */
  async #roomProblem({ usedBytes }: MemberStatus): Promise<string | null> {
    const { state } = this.#options;
    const { bavail, bsize } = await statfs(join(state, 'etcd'));
    if (bavail * bsize > 2 * usedBytes) return null;
    return `the disk has too little room for a copy of etcd's data; make room in ${state}`;
  }

  async #installedVersion(running: string, isFresh: boolean): Promise<string | null> {
    const at = this.#options.clock.monotonic();
    let known = this.#installed;
    if (isFresh || known?.running !== running || at - known.at > versionCacheMs)
      known = this.#installed = { version: await this.#options.installed(), running, at };
    return known.version;
  }
}

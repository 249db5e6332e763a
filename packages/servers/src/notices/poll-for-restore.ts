import { join } from 'node:path';
import { recordFile } from '@muster/host/state-files/state-file';
import type { StateFile } from '@muster/host/state-files/state-file';
import { isSameRestore } from '@muster/core/recovery/notice';
import type { RestoreIdentity } from '@muster/core/recovery/notice';
import { fetchEtcdReport, maxConcurrentCalls } from './ask-machines.ts';
import type { MachineCallOptions, VerifiedEtcdReport } from './ask-machines.ts';
import type { VerifiedNotice } from './notice-files.ts';
import { longOutageMs } from './store-watch.ts';

const limitMs = 2000;

/**
 * Asks machines for up to 2 s whether the cluster was restored without this server. Never rejects.
 * @param addresses - only the first `maxConcurrentCalls` are asked
 * @param own - the restore that created this server's store
 * @returns the notice of such a restore, which the server has to treat as if its store were lost
 */
export async function pollForRestoreNotice(
  addresses: readonly string[],
  own: RestoreIdentity | null,
  options: Omit<MachineCallOptions, 'limitMs' | 'signal'>,
): Promise<VerifiedNotice | null> {
  const enough = new AbortController();
  const answers: VerifiedEtcdReport[] = [];
  const ask = async (address: string): Promise<void> => {
    const answer = await fetchEtcdReport(address, { ...options, limitMs, signal: enough.signal });
    if (answer === null) return;
    answers.push(answer);
    if (servesStore(answer, own)) enough.abort();
  };
  await Promise.all(addresses.slice(0, maxConcurrentCalls).map(ask));
  return selectRestoreNotice(answers, own);
}

/**
 * Picks the notice of the latest restore, if that is later than `own`, this server's restore.
 *
 * If another server works with this server's store, the cluster has lived on, and no notice counts.
 * A server reports that only after its own check, so an old majority cannot vouch for itself.
 */
export function selectRestoreNotice(
  answers: readonly VerifiedEtcdReport[],
  own: RestoreIdentity | null,
): VerifiedNotice | null {
  if (answers.some((answer) => servesStore(answer, own))) return null;
  const rank = ({ restore }: VerifiedNotice): number => restore?.firstRevision ?? 0;
  // A restore was abandoned if the server that made it has since joined this server's store.
  const isAbandoned = ({ restore }: VerifiedNotice): boolean =>
    answers.some(
      (each) =>
        each.machine === restore?.server &&
        each.cluster !== null &&
        isSameRestore(each.restore, own) &&
        isSameRestore(each.notice?.restore ?? own, own),
    );
  const notices = answers
    .flatMap(({ notice }) => notice ?? [])
    .filter((notice) => rank(notice) > (own?.firstRevision ?? 0) && !isAbandoned(notice));
  return notices.toSorted((a, b) => rank(b) - rank(a) || b.revision - a.revision)[0] ?? null;
}

function servesStore(answer: VerifiedEtcdReport, own: RestoreIdentity | null): boolean {
  return answer.role === 'server' && answer.isStoreWorking && isSameRestore(answer.restore, own);
}

/** Records when this server last reached its store, so that a restart of musterd skips the poll. */
export class LastStoreContactFile {
  readonly #file: StateFile<{ readonly bootId: string; readonly at: number }>;
  readonly #bootId: string;

  constructor(runtime: string, bootId: string) {
    this.#bootId = bootId;
    this.#file = recordFile(join(runtime, 'store-contact.json'), (f) => ({
      bootId: f.text('bootId'),
      at: f.amount('at'),
    }));
  }

  /** Returns the time in ms since the epoch, or null if none was saved in this boot. */
  async load(): Promise<number | null> {
    const last = await this.#file.load().catch(() => null);
    return last?.bootId === this.#bootId ? last.at : null;
  }

  /** @param now - in ms since the epoch */
  async isRecent(now: number): Promise<boolean> {
    const at = await this.load();
    return at !== null && Math.abs(now - at) < longOutageMs;
  }

  /** Saves the time, and ignores errors: without the file, the next musterd merely polls again. */
  save(now: number): Promise<void> {
    return this.#file.save({ bootId: this.#bootId, at: now }).catch(() => undefined);
  }
}

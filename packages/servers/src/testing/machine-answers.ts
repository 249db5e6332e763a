import type { RestoreNotice } from '@muster/core/recovery/notice';
import type { VerifiedEtcdReport } from '../notices/ask-machines.ts';
import type { VerifiedNotice } from '../notices/notice-files.ts';

/** The notice of the restore with this number, which has made `s<number>` the server. */
export function noticeNumber(number: number, changes: Partial<RestoreNotice> = {}): VerifiedNotice {
  const firstRevision = 1000 * number;
  return {
    cluster: 'c',
    restore: { id: `r${number}`, firstRevision, server: `s${number}`, isForced: false },
    isHeld: true,
    servers: [`10.0.9.${number}`],
    revision: firstRevision,
    at: number,
    signed: { text: '', signature: '' },
    ...changes,
  };
}

/** By default, that of a worker of the first store, which it has lost. */
export function answerOf(changes: Partial<VerifiedEtcdReport> = {}): VerifiedEtcdReport {
  return {
    machine: 'w',
    role: 'worker',
    generation: 1,
    cluster: 'c',
    restore: null,
    notice: null,
    revision: 50,
    isStoreWorking: false,
    servers: [],
    machines: [],
    health: null,
    data: null,
    ...changes,
  };
}

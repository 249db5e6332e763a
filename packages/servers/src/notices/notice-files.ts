import { mkdir, readFile, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { RestoreNotice, SignedRestoreNotice } from '@muster/core/recovery/notice';
import type { JsonFields } from '@muster/core/text/json-fields';
import { tlsPaths } from '@muster/host/config/membership';
import { recordFile } from '@muster/host/state-files/state-file';
import type { StateFile } from '@muster/host/state-files/state-file';
import { verifyRestoreNotice } from './signed-notice.ts';

/** A restore notice whose signature has been verified. */
export type VerifiedNotice = RestoreNotice & { readonly signed: SignedRestoreNotice };

class NoticeFile {
  readonly #file: StateFile<SignedRestoreNotice>;
  readonly #state: string;

  constructor(state: string, name: string) {
    this.#state = state;
    this.#file = recordFile(join(state, name), readSignedNotice);
  }

  /** Returns null if the file is missing or damaged, or if its notice is from another cluster. */
  async load(): Promise<VerifiedNotice | null> {
    const signed = await this.#file.loadOr(() => null);
    return signed && verifyNoticeWithLocalCa(this.#state, signed);
  }

  async save({ signed }: VerifiedNotice): Promise<void> {
    await mkdir(dirname(this.#file.path), { recursive: true, mode: 0o700 });
    await this.#file.save(signed);
  }

  remove(): Promise<void> {
    return rm(this.#file.path, { force: true });
  }
}

/** The file with the newest notice about the trusted store, which this machine passes on. */
export function restoreNoticeFile(state: string): NoticeFile {
  return new NoticeFile(state, 'notice.json');
}

/**
 * The file with the notice that made this server step down. While it exists, muster-etcd.service
 * does not start, and musterd uses no store.
 *
 * It is among the files of etcd, so `LocalEtcd.setAside` ends this state together with the old
 * data. `join` has to call `trustRestoredEtcd` too, or the server steps down again. If the server
 * returns to its own store instead, `join` only removes the file.
 */
export function stepDownMarkerFile(state: string): NoticeFile {
  return new NoticeFile(state, 'etcd/stepped-down.json');
}

export function steppedDownMessage({ servers, restore }: RestoreNotice): string {
  const [address = 'ADDRESS'] = servers;
  if (restore?.hasNewKeys === true)
    return `the cluster has new keys; run "musterctl join ${address} TOKEN" here, with a new token`;
  return `the cluster was restored without this server, so its etcd is stopped; run "musterctl join ${address}" here`;
}

/** Returns null unless the CA of this machine's cluster has signed the notice. */
export async function verifyNoticeWithLocalCa(
  state: string,
  signed: SignedRestoreNotice,
): Promise<VerifiedNotice | null> {
  const notice = verifyRestoreNotice(signed, await readFile(tlsPaths(state, 'api').ca, 'utf8'));
  return notice && { ...notice, signed };
}

export function readSignedNotice(f: JsonFields): SignedRestoreNotice {
  return { text: f.text('text'), signature: f.text('signature') };
}

import { join } from 'node:path';
import type { TlsMaterial } from '@muster/control/common/peers';
import type { Identity } from '@muster/core/model/access';
import type { SignedRestoreNotice } from '@muster/core/recovery/notice';
import { forEachLimited } from '@muster/core/runtime/concurrency';
import type { JsonFields } from '@muster/core/text/json-fields';
import { recordFile } from '@muster/host/state-files/state-file';
import type { StateFile } from '@muster/host/state-files/state-file';
import { maxConcurrentCalls, sendRestoreNotice } from './ask-machines.ts';
import type { MachineCallOptions } from './ask-machines.ts';
import { readMachineAddresses } from './known-machines.ts';
import type { MachineAddress } from './known-machines.ts';
import { readSignedNotice } from './notice-files.ts';

/** A notice that a replaced CA has signed, and a certificate of that CA with which it is sent. */
export type RestoreNoticeWithCertificate = SignedRestoreNotice & TlsMaterial;

interface OldCaNotices {
  /** One for each CA that was replaced on this machine, the latest first. */
  readonly notices: readonly RestoreNoticeWithCertificate[];
  /** The machines that were reported before the restore. Some may be newer than its backup. */
  readonly machines: readonly MachineAddress[];
}

/** The file that `--new-keys` leaves on its server. */
export function oldCaNoticeFile(state: string): StateFile<OldCaNotices> {
  const read = (f: JsonFields): RestoreNoticeWithCertificate => ({
    ...readSignedNotice(f),
    ca: f.text('ca'),
    cert: f.text('cert'),
    key: f.text('key'),
  });
  return recordFile(join(state, 'old-ca-notices.json'), (f) => ({
    notices: f.objects('notices').map(read),
    machines: readMachineAddresses(f),
  }));
}

/**
 * Makes the machines that still trust a replaced CA step down. Anybody may have the key of that CA,
 * so a response only ends the calls to its own address.
 */
export class OldCaNoticeSender {
  readonly #state: string;
  readonly #told = new Set<string>();

  constructor(state: string) {
    this.#state = state;
  }

  /** @param old - the machines of the restored data */
  async send(
    old: readonly MachineAddress[],
    holders: ReadonlyMap<string, Pick<Identity, 'hasOldKeys'>>,
    options: Omit<MachineCallOptions, 'tls'>,
  ): Promise<void> {
    const stored = await oldCaNoticeFile(this.#state).loadOr(() => null);
    const waiting = [...old, ...(stored?.machines ?? [])]
      .filter(({ id }) => !holders.has(id) || holders.get(id)?.hasOldKeys === true)
      .map(({ address }) => address);
    for (const { text, signature, ...tls } of stored?.notices ?? []) {
      const due = [...new Set(waiting).difference(this.#told)];
      await forEachLimited(due, maxConcurrentCalls, async (address) => {
        const outcome = await sendRestoreNotice(address, { text, signature }, { ...options, tls });
        if (outcome !== null && outcome !== 'unsure') this.#told.add(address);
      });
    }
  }
}

import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { recordFile } from '@muster/host/state-files/state-file';
import type { StateFile } from '@muster/host/state-files/state-file';
import type { Identity } from '@muster/core/model/access';
import type { Revocation } from '@muster/core/recovery/notice';
import type { JsonFields } from '@muster/core/text/json-fields';

/** A serial number has no room for the generation after this one. */
const lastGeneration = 2 ** 32 - 1;

export function readRevocations(f: JsonFields): Revocation[] {
  return f
    .objects('revocations')
    .map((each) => ({ name: each.text('name'), generation: each.count('generation') }))
    .filter(({ generation }) => generation < lastGeneration);
}

/** The file `revocations.json`, from which a restore learns what was revoked since its backup. */
export class RevocationFile {
  readonly #file: StateFile<{ readonly revocations: readonly Revocation[] }>;
  #revocations: readonly Revocation[] | undefined;

  constructor(state: string) {
    this.#file = recordFile(join(state, 'revocations.json'), (f) => ({
      revocations: readRevocations(f),
    }));
  }

  /** Returns undefined if the file is missing or damaged. */
  async load(): Promise<readonly Revocation[] | undefined> {
    return this.#revocations ?? (await this.#file.load().catch(() => null))?.revocations;
  }

  /** @param isOnHold - keeps the known entries, which another restore may still need */
  async save(holders: Iterable<Identity>, isOnHold: boolean): Promise<void> {
    const before = await this.load();
    // A backup alone says nothing about what was revoked after it.
    if (isOnHold && before === undefined) return;
    const highest = new Map(
      isOnHold ? before?.map(({ name, generation }) => [name, generation]) : [],
    );
    for (const { name, generation, revoked } of holders) {
      const last = revoked === undefined ? generation - 1 : generation;
      if (last > (highest.get(name) ?? 0)) highest.set(name, last);
    }
    const revocations = [...highest].map(([name, generation]) => ({ name, generation }));
    this.#revocations = revocations;
    await (isDeepStrictEqual(revocations, before)
      ? this.#file.catchUp()
      : this.#file.save({ revocations }));
  }
}

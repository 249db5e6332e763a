import { mayNameCredentials, namedCredentials, parseUnitFile } from '@muster/core';
import type { NamedCredential } from '@muster/core';
import type { UnitFileReader, UnitInput } from '../decide/unit-task.ts';

export type CredentialNeeds = readonly NamedCredential[];

export function credentialNeeds(unit: string, text: string): CredentialNeeds {
  return mayNameCredentials(text) ? namedCredentials(parseUnitFile(text), unit) : [];
}

/** Finds the credentials that the units of this machine name. It reads each unit file once. */
export class CredentialUse {
  /** The credentials of each file, keyed by `unit/hash`. Null if etcd no longer has the file. */
  #known = new Map<string, CredentialNeeds | null>();

  /**
   * Returns the credentials in the assigned files as `assigned`. `used` has their names and those
   * in older files that units still run with, or is null if one of these files is unknown.
   */
  async read(
    inputs: readonly UnitInput[],
    reader: UnitFileReader,
  ): Promise<{ assigned: CredentialNeeds; used: ReadonlySet<string> | null }> {
    const files = inputs.flatMap(({ unit, assignment, checkpoint, kept }) =>
      [kept === undefined ? assignment?.hash : '', checkpoint?.hash, checkpoint?.runsWith].flatMap(
        (hash, index) =>
          hash ? { unit, hash, key: `${unit}/${hash}`, isAssigned: index === 0 } : [],
      ),
    );
    const missing = files.filter(({ key }) => !this.#known.has(key));
    if (missing.length > 0) {
      const texts = await reader.unitFiles([...new Set(missing.map(({ hash }) => hash))]);
      for (const { unit, hash, key } of missing) {
        const text = texts.get(hash);
        this.#known.set(key, text === undefined ? null : credentialNeeds(unit, text));
      }
    }
    this.#known = new Map(files.map(({ key }) => [key, this.#known.get(key) ?? null]));
    const namedIn = (some: typeof files): CredentialNeeds =>
      some.flatMap(({ key }) => this.#known.get(key) ?? []);
    return {
      assigned: namedIn(files.filter(({ isAssigned }) => isAssigned)),
      used: [...this.#known.values()].includes(null)
        ? null
        : new Set(namedIn(files).map(({ name }) => name)),
    };
  }
}

import type { CredentialRegistry, CredentialWrite } from '@muster/core/interfaces/discovery';
import type { UnitWriteResult } from '@muster/core/interfaces/unit-registry';
import { credentialNameProblem, maxCredentialBytes } from '@muster/core/model/credential';
import type { Credential } from '@muster/core/model/credential';
import type { Revision } from '@muster/core/model/unit';
import { ConflictError, InvalidInputError } from '@muster/core/runtime/errors';
import type { ConditionalWrite } from '../records/conditional-writes.ts';
import {
  encodeCredential,
  previousCredentialSlot,
  parseCredential,
} from '../records/discovery-codec.ts';
import type { EtcdKeyBuilder } from '../records/keys.ts';
import { newNonce } from '../store/nonce.ts';
import { put, remove, getKey } from '../store/store.ts';
import type { StoredKey } from '../store/store.ts';
import type { StoreIdentityCheck } from '../view/store-identity.ts';

interface CredentialRegistryOptions {
  readonly identity: Pick<StoreIdentityCheck, 'read'>;
  readonly keys: EtcdKeyBuilder;
  readonly write: (change: ConditionalWrite, changesUnits: boolean) => Promise<UnitWriteResult>;
}

const slots = ['a', 'b'] as const;

/** Reads and writes credentials. Values are in base64, so the largest still fits into a request. */
export class EtcdCredentialRegistry implements CredentialRegistry {
  readonly #options: CredentialRegistryOptions;

  constructor(options: CredentialRegistryOptions) {
    this.#options = options;
  }

  async record(name: string): Promise<Credential | null> {
    const [record] = await this.#get([this.#options.keys.credential(name)]);
    return record === undefined ? null : this.#parse(name, record);
  }

  async read(name: string): ReturnType<CredentialRegistry['read']> {
    const { keys } = this.#options;
    const [record, stored] = await this.#get([keys.credential(name), keys.credentialValue(name)]);
    if (record === undefined) return null;
    const credential = this.#parse(name, record);
    const value = stored === undefined ? null : Buffer.from(stored.value, 'base64');
    if (value?.length !== credential.size) throw this.#damaged(name);
    return { credential, value };
  }

  async readFormer({ name, formerSlot, modRevision }: Credential): Promise<Buffer | null> {
    if (formerSlot === undefined) return null;
    const keys = [this.#options.keys.credential(name), this.#formerKey(name, formerSlot)];
    const [record, stored] = await this.#get(keys);
    if (record?.modRevision !== modRevision || stored === undefined) return null;
    return Buffer.from(stored.value, 'base64');
  }

  async set(write: CredentialWrite): Promise<Credential | null> {
    const { name, value, previous, former } = write;
    const problem = credentialNameProblem(name);
    if (problem !== null) throw new InvalidInputError(problem);
    if (value.length > maxCredentialBytes) {
      throw new InvalidInputError(
        `${name} has ${value.length} bytes; systemd allows at most ${maxCredentialBytes}`,
      );
    }
    const { keys } = this.#options;
    const key = keys.credential(name);
    const nonce = newNonce();
    const record = encodeCredential(write, nonce);
    const expect = new Map([[key, previous?.modRevision ?? 0]]);
    const slot = previousCredentialSlot(write);
    // The former value is written first, because two values may not fit into one request. No record
    // points to its slot until the second write.
    if (slot !== undefined && typeof former === 'object') {
      const ops = [put(this.#formerKey(name, slot), base64(former))];
      const kept = await this.#options.write({ expect, ops, nonce: null }, write.restartsUnits);
      if (kept.type === 'conflict') return null;
    }
    const ops = [
      put(key, record),
      put(keys.credentialValue(name), base64(value)),
      ...slots.flatMap((each) => (each === slot ? [] : remove(this.#formerKey(name, each)))),
    ];
    if (write.lastClaim !== undefined) {
      expect.set(keys.lastClaim, write.lastClaim);
      ops.push(put(keys.lastClaim, JSON.stringify({ nonce })));
    }
    const result = await this.#options.write({ expect, ops, nonce }, write.restartsUnits);
    if (result.type === 'conflict') return null;
    return this.#parse(name, { value: record, modRevision: result.revision });
  }

  async remove(name: string, expect: Revision): Promise<Revision | null> {
    const { keys, write } = this.#options;
    const key = keys.credential(name);
    const formerKeys = slots.map((each) => this.#formerKey(name, each));
    const ops = [key, keys.credentialValue(name), ...formerKeys].map(remove);
    const result = await write({ expect: new Map([[key, expect]]), ops, nonce: null }, true);
    return result.type === 'written' ? result.revision : null;
  }

  /** Returns the key of a former value. No unit can load it, as no credential begins with a dot. */
  #formerKey(name: string, slot: string): string {
    return this.#options.keys.credentialValue(`.former-${slot}/${name}`);
  }

  async #get(keys: readonly string[]): Promise<(StoredKey | undefined)[]> {
    const { gets } = await this.#options.identity.read(keys.map(getKey));
    return gets.map((page) => page.keys[0]);
  }

  #parse(name: string, stored: Pick<StoredKey, 'value' | 'modRevision'>): Credential {
    const parsed = parseCredential(name, stored);
    if (parsed.type === 'malformed') throw this.#damaged(name);
    return parsed.record;
  }

  #damaged(name: string): ConflictError {
    const key = this.#options.keys.credential(name);
    return new ConflictError(
      `the secret ${name} is damaged in etcd: delete ${key} there, and set it again`,
    );
  }
}

function base64(value: Uint8Array): string {
  return Buffer.from(value).toString('base64');
}

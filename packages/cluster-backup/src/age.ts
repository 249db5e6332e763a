import { InvalidInputError } from '@muster/core/runtime/errors';
import type { Decrypter } from 'age-encryption';
import type { ByteReader } from './byte-reader.ts';

/** Loads the library on demand, because it is large and few backups are encrypted. */
const loadAge = () => import('age-encryption');

/** The limit for the header of an age file. A post-quantum recipient takes 1.6 kB of it. */
const maxHeaderBytes = 1024 ** 2;

interface Encryption {
  /** A temporary key that also decrypts the file, for verifying it. The key is never stored. */
  readonly throwawayIdentity: string;
  encrypt(chunks: AsyncIterable<Uint8Array>): AsyncIterable<Uint8Array>;
}

/** Whether a file starts like age's. @throws {InvalidInputError} for its unstreamable text form */
export function isAgeEncrypted(start: Buffer, label: string): boolean {
  const text = start.toString('latin1');
  if (text.startsWith('-----BEGIN AGE')) {
    throw new InvalidInputError(
      `${label} was encrypted with "age --armor": run "age -d" on it first`,
    );
  }
  return text.startsWith('age-encryption.org/');
}

/** Prepares encryption for public keys of age. @throws {InvalidInputError} for any other key */
export async function createBackupEncryption(keys: readonly string[]): Promise<Encryption> {
  // The keys are trimmed, because `$(cat FILE)` keeps a byte-order mark and a carriage return.
  const recipients = keys.map((key) => key.trim());
  const age = await loadAge();
  const encrypter = new age.Encrypter();
  for (const recipient of recipients) {
    try {
      encrypter.addRecipient(recipient);
    } catch {
      // The error quotes the key only if it looks public, because it may be a secret key.
      const which = /^age1\w*$/.test(recipient) ? recipient : 'a recipient';
      throw new InvalidInputError(
        `${which} is not a public key of age: "age-keygen -y KEYFILE" prints one`,
      );
    }
  }
  // The temporary key has to be post-quantum too, or it would weaken post-quantum recipients.
  const isPostQuantum = recipients.some((recipient) => /^age1(?:tag)?pq1/.test(recipient));
  const throwawayIdentity = await (isPostQuantum
    ? age.generateHybridIdentity()
    : age.generateX25519Identity());
  encrypter.addRecipient(await age.identityToRecipient(throwawayIdentity));
  return {
    throwawayIdentity,
    async *encrypt(chunks) {
      yield* await encrypter.encrypt(ReadableStream.from(chunks));
    },
  };
}

/**
 * Returns the content of an encrypted file. Damage to it gives errors without a code.
 * @param identities - secret keys, or the texts of files with such keys
 * @throws {InvalidInputError} if no key opens it
 */
export async function* decryptBackup(
  reader: ByteReader,
  identities: readonly string[],
  label: string,
): AsyncGenerator<Uint8Array> {
  if (identities.length === 0) {
    throw new InvalidInputError(`${label} is encrypted: name its key file with --identity`);
  }
  const decrypter = await decrypterFor(identities);
  // The library tries this identity last, and so only if the header is valid and no key fits.
  decrypter.addIdentity({
    unwrapFileKey: () => {
      throw new InvalidInputError(
        `${label} is encrypted for another key: name that one with --identity`,
      );
    },
  });
  if (!(await reader.peek(maxHeaderBytes)).includes('\n--- ')) throw new Error('no end of header');
  yield* await decrypter.decrypt(ReadableStream.from(reader.take()));
}

async function decrypterFor(identities: readonly string[]): Promise<Decrypter> {
  const decrypter = new (await loadAge()).Decrypter();
  const keys = identities
    .flatMap((text) => text.split(/[\r\n]/))
    .map((line) => line.trim())
    .filter((line) => line !== '' && !line.startsWith('#'));
  try {
    for (const key of keys) decrypter.addIdentity(key);
  } catch {
    throw new InvalidInputError(
      'the identity is not a key file of age-keygen: for other keys, run "age -d" on the backup first',
    );
  }
  return decrypter;
}

import { decodeLeniently } from '../text/decode-text.ts';

/** The first bytes of a file that is encrypted as a whole. */
const fileMarks = {
  age: /^\s*(?:age-encryption\.org\/v1\s|-----BEGIN AGE ENCRYPTED FILE-----)/,
  // oxlint-disable-next-line no-control-regex -- The mark has these bytes.
  'git-crypt': /^\0GITCRYPT\0/,
  sops: /^\s*\{\s*"data":\s*"ENC\[AES256_GCM,/,
};

/** The start of an encrypted value. dotenvx writes at least 97 bytes, in base64. */
const valueMarks = {
  sops: /^ENC\[AES256_GCM,data:/,
  dotenvx: /^encrypted:[A-Za-z0-9+/]{128}/,
};

const assignment = /^[ \t]*(?:export[ \t]+)?([\w.-]+)[ \t]*[=:][ \t]*["']?(.*)/gm;

/**
 * Returns the tool with which a file of variables is still encrypted, or null.
 * @param isUsed - selects the variables whose values matter
 */
export function encryptionToolOf(
  content: Uint8Array,
  isUsed: (variable: string) => boolean = () => true,
): string | null {
  const text = decodeLeniently(content);
  const values = [...text.matchAll(assignment)]
    .filter(([, name = '']) => name !== 'sops_mac' && isUsed(name))
    .map(([, , value = '']) => value);
  const found =
    Object.entries(fileMarks).find(([, mark]) => mark.test(text)) ??
    Object.entries(valueMarks).find(([, mark]) => values.some((value) => mark.test(value)));
  return found?.[0] ?? null;
}

/** No key and no pointer is larger, even with a chain of certificates beside it. */
export const maxCheckedBytes = 64 * 1024;

/** Libraries bring keys for their tests, which are public anyway. */
const inLibrary = /(?:^|\/)(?:node_modules|site-packages|dist-packages)\//;
const envName = /(?:^|\/)\.env(?:\.[^/]+)?$/;
const exampleName = /\.(?:example|sample|template|dist|defaults|schema)$/;
/** Programs that read keys have the heading too, but no key after it. */
const privateKey =
  /^[ \t]*-----BEGIN [A-Z0-9 ]*PRIVATE KEY(?: BLOCK)?-----\s+(?:[\w-]+: .*[\r\n]\s*)*[A-Za-z0-9+/]{40}/m;
const keyMark = Buffer.from('PRIVATE KEY');
const ageMark = Buffer.from('AGE-SECRET-KEY-');
const lfsMark = Buffer.from('version https://git-lfs.');
const lfsId = Buffer.from('\noid sha256:');

export function isEnvFile(path: string): boolean {
  return envName.test(path) && !exampleName.test(path) && !inLibrary.test(path);
}

/** Whether a plan must not show the lines of a file. This is stricter than the refusal of secrets. */
export function mayHoldSecret(path: string, content: Buffer): boolean {
  const hasKey = content.includes(keyMark) || content.includes(ageMark);
  return hasKey || isEnvFile(path) || /(?:^|[/.])env$/.test(path);
}

export function isPrivateKey(path: string, content: Buffer): boolean {
  if (!content.includes(keyMark) || content.includes(0) || inLibrary.test(path)) return false;
  return privateKey.test(content.toString('latin1'));
}

/** Finds the keys of age, and those in a JSON string, as of a Google service account. */
export function hasEmbeddedKey(path: string, content: Buffer): boolean {
  if (!(content.includes(keyMark) || content.includes(ageMark)) || inLibrary.test(path))
    return false;
  return /PRIVATE KEY-----\\n[A-Za-z0-9+/]{40}|AGE-SECRET-KEY-\w{40}/.test(
    content.toString('latin1'),
  );
}

export function hasWindowsShebang(path: string, content: Buffer): boolean {
  return /^#![^\n]*\r\n/.test(content.toString('latin1', 0, 256)) && !inLibrary.test(path);
}

/** Judges a file that has no mode by its first four bytes: ELF, or `#!`. */
export function startsLikeProgram([start = new Uint8Array()]: Iterable<Uint8Array>): boolean {
  const text = Buffer.from(start).toString('latin1');
  return text === '\x7fELF' || text.startsWith('#!');
}

export function isLfsPointer(content: Buffer): boolean {
  if (content.length > 1024 || content[0] !== lfsMark[0]) return false;
  return content.indexOf(lfsMark) === 0 && content.includes(lfsId);
}

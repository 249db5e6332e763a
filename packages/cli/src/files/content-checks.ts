/** Larger files are not scanned. No private key with its chain, or LFS pointer, is that big. */
export const maxSecretScanBytes = 64 * 1024;

/** Matches library folders, whose test keys are public and so do not count as secrets. */
const inLibrary = /(?:^|\/)(?:node_modules|site-packages|dist-packages)\//;
const envName = /(?:^|\/)\.env(?:\.[^/]+)?$/;
const exampleName = /\.(?:example|sample|template|dist|defaults|schema)$/;
/** Matches a PEM private key. The data is required, because key parsers contain the header too. */
const privateKey =
  /^[ \t]*-----BEGIN [A-Z0-9 ]*PRIVATE KEY(?: BLOCK)?-----\s+(?:[\w-]+: .*[\r\n]\s*)*[A-Za-z0-9+/]{40}/m;
const keyMark = Buffer.from('PRIVATE KEY');
const ageMark = Buffer.from('AGE-SECRET-KEY-');
const lfsMark = Buffer.from('version https://git-lfs.');
const lfsId = Buffer.from('\noid sha256:');

export function isInLibrary(path: string): boolean {
  return inLibrary.test(path);
}

export function isEnvFile(path: string): boolean {
  return envName.test(path) && !exampleName.test(path) && !inLibrary.test(path);
}

/** Checks if a plan must hide a file's diff. This is stricter than the check before an upload. */
export function mayHoldSecret(path: string, content: Buffer): boolean {
  const hasKey = content.includes(keyMark) || content.includes(ageMark);
  return hasKey || isEnvFile(path) || /(?:^|[/.])env$/.test(path);
}

export function isPrivateKey(path: string, content: Buffer): boolean {
  if (!content.includes(keyMark) || content.includes(0) || inLibrary.test(path)) return false;
  return privateKey.test(content.toString('latin1'));
}

/** Detects age keys, and PEM keys in a JSON string, as in a Google service account file. */
export function hasEmbeddedPrivateKey(path: string, content: Buffer): boolean {
  if (!(content.includes(keyMark) || content.includes(ageMark)) || inLibrary.test(path))
    return false;
  return /PRIVATE KEY-----\\n[A-Za-z0-9+/]{40}|AGE-SECRET-KEY-\w{40}/.test(
    content.toString('latin1'),
  );
}

export function hasWindowsShebang(path: string, content: Buffer): boolean {
  return /^#![^\n]*\r\n/.test(content.toString('latin1', 0, 256)) && !inLibrary.test(path);
}

/** Guesses from an ELF header or `#!` whether a file without mode bits is executable. */
export function looksExecutable([start = new Uint8Array()]: Iterable<Uint8Array>): boolean {
  const text = Buffer.from(start).toString('latin1');
  return text === '\x7fELF' || text.startsWith('#!');
}

export function isLfsPointer(content: Buffer): boolean {
  if (content.length > 1024 || content[0] !== lfsMark[0]) return false;
  return content.indexOf(lfsMark) === 0 && content.includes(lfsId);
}

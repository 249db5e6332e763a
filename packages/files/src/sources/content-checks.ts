import { constants, gunzipSync } from 'node:zlib';
import { tryOrNull } from '@muster/core/runtime/errors';

/** Larger files are not scanned. No private key with its chain, or LFS pointer, is that big. */
export const maxSecretScanBytes = 64 * 1024;

/** Matches library folders, whose test keys are public and so do not count as secrets. */
const inLibrary = /(?:^|\/)(?:node_modules|site-packages|dist-packages|vendor)\//;
const envName = /(?:^|\/)\.env(?:\.[^/]+)?$/;
const exampleName = /\.(?:example|sample|template|dist|defaults|schema)$/;
/** Matches a PEM private key. The data is required, because key parsers contain the header too. */
const privateKey =
  /^[ \t]*-----BEGIN [A-Z0-9 ]*PRIVATE KEY(?: BLOCK)?-----\s+(?:[\w-]+: .*[\r\n]\s*)*[A-Za-z0-9+/]{40}/m;
const keyMark = Buffer.from('PRIVATE KEY');
/** Matches a literal password, but no variable, command or placeholder. */
const resticPassword = /^[^#\r\n]*?\bRESTIC_PASSWORD=['"]?[^\s'"$`<{%…]/m;
const exampleEnvName = /\b(?:example|sample)\.env$/;
const resticMark = Buffer.from('RESTIC_PASSWORD');
const ageMark = Buffer.from('AGE-SECRET-KEY-');
const lfsMark = Buffer.from('version https://git-lfs.');
const lfsId = Buffer.from('\noid sha256:');

export function isInLibrary(path: string): boolean {
  return inLibrary.test(path);
}

export function isEnvFile(path: string): boolean {
  return envName.test(path) && !exampleName.test(path) && !inLibrary.test(path);
}

/** Matches `NAME.env`, which has plain settings about as often as secrets. */
export function isNamedEnvFile(path: string): boolean {
  return /[^/]\.env$/.test(path) && !exampleEnvName.test(path) && !isInLibrary(path);
}

/** Detects a literal value in a variable that is named like a secret, or a URL with a password. */
export function hasSecretVariable(content: Buffer): boolean {
  const named =
    /^[ \t]*(?:export )?\w*(?:PASS(?:WORD|WD)?|SECRET|TOKEN|KEY|KEY_BASE)[ \t]*=[ \t]*["']?[^\s"'$]/im;
  const text = content.toString();
  return named.test(text) || /^[^#\n]*:\/\/[^\s/:@]*:[^\s/@$]+@/m.test(text);
}

/** Matches the files in which common tools keep their logins. */
export function isLoginFile(path: string): boolean {
  const name = /(?:^|\/)\.(?:netrc|pgpass|git-credentials|aws\/credentials)$/;
  return name.test(path) && !isInLibrary(path);
}

export function hasResticPassword(path: string, content: Buffer): boolean {
  if (!content.includes(resticMark)) return false;
  const isExample = [exampleName, exampleEnvName, /\.md$/, inLibrary].some((name) =>
    name.test(path),
  );
  return !isExample && resticPassword.test(content.toString());
}

/** Detects a literal token or password in npm's settings. A reference to a variable is none. */
export function hasNpmToken(path: string, content: Buffer): boolean {
  if (!/(?:^|\/)\.npmrc$/.test(path) || inLibrary.test(path)) return false;
  return /^[^#;\n]*_(?:auth|authToken|password)[ \t]*=[ \t]*["']?[^\s"'$]/m.test(
    content.toString(),
  );
}

/** Recognises an unencrypted backup of a cluster by its first bytes, also after gunzip or tar -x. */
export function isClusterBackup(path: string, start: Uint8Array): boolean {
  const head = Buffer.from(start.buffer, start.byteOffset, Math.min(start.length, 2048));
  // This is the magic number of bbolt, etcd's storage engine.
  if (/(?:^|\/)etcd\.db$/.test(path) && head.toString('hex', 16, 20) === 'edda0ced') return true;
  // The name of a backup does not show that it is compressed, so people compress it again.
  const tar = unzipHead(unzipHead(head));
  if (tar.toString('latin1', 0, 14) !== 'manifest.json\0') return false;
  return /"parts":\s*\[\s*"etcd"/.test(tar.toString('latin1', 512, 2048));
}

/** Returns the first bytes of what a gzip file contains. Those of other files stay as they are. */
function unzipHead(head: Buffer): Buffer {
  if (head[0] !== 0x1f || head[1] !== 0x8b) return head;
  const content = tryOrNull(() => gunzipSync(head, { finishFlush: constants.Z_SYNC_FLUSH }));
  return content?.subarray(0, 2048) ?? head;
}

/** Checks if a plan must hide a file's diff. This is stricter than the check before an upload. */
export function mayHoldSecret(path: string, content: Buffer): boolean {
  const hasKey = [keyMark, ageMark, resticMark].some((mark) => content.includes(mark));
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

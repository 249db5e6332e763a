import { constants, gunzipSync } from 'node:zlib';
import { tryOrNull } from '@muster/core/runtime/errors';
import { decodeLeniently } from '@muster/core/text/decode-text';

/** Larger files are not scanned. No private key with its chain, or LFS pointer, is that big. */
export const maxSecretScanBytes = 64 * 1024;

const inLibrary = /(?:^|\/)(?:node_modules|site-packages|dist-packages|vendor\/bundle)\//;
/** Matches what Composer, Go and Cargo write into their folder `vendor`. */
const vendorMark = /(?<=\/vendor\/)(?:autoload\.php|modules\.txt|[^/]+\/\.cargo-checksum\.json)$/;
const envName = /(?:^|\/)\.env(?:\.[^/]+)?$/;
const exampleName = /(?:\.|\.env[_-])(?:example|sample|template|dist|defaults|schema)$/;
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
/** Matches the files in which common tools keep their logins and keys, and copies of `.env`. */
const loginName =
  /(?:^|\/)(?:\.(?:netrc|pgpass|pypirc|git-credentials|aws\/credentials|docker\/config\.json|env[~_-][^/.]*)|master\.key|config\/credentials\/\w+\.key)$/;
const secretWord =
  /(?:(?<!BY|COM|PROXY_)PASS(?:WORD|WD|PHRASE)?|_PWD|SECRET|TOKEN|(?:API|APP|ACCESS|ACCOUNT|ADMIN|AUTH|ENCRYPTION|JWT|LICENSE|MASTER|PRIVATE|ROLE|SECRET|SIGNING)_?KEY)(?:_(?:BASE|PROD|PRODUCTION|LIVE|STAGING|DEV|TEST|OLD|NEW|\d+))?$/i;

/** Returns a test for the files of dependencies, whose test keys are public and so no secrets. */
export function libraryTest(entries: readonly { readonly path: string }[]) {
  const marks = entries.filter(({ path }) => vendorMark.test(path));
  const vendors = [
    ...new Set(['vendor/', ...marks.map(({ path }) => path.replace(vendorMark, ''))]),
  ];
  return (path: string): boolean =>
    inLibrary.test(path) ||
    vendors.some((folder) => path.startsWith(folder) && path.includes('/', folder.length));
}

/**
 * Tells whether a file is a key or has secrets. Uploads and builds on this computer share this list.
 * @returns `certain` for what uploads refuse even if it is deployed, and `settings` for a `NAME.env`
 * in which no secret was found
 */
export function secretKindOf(
  path: string,
  content: Buffer,
): 'certain' | 'key' | 'login' | 'settings' | null {
  if (isEnvFile(path) || isPrivateKey(content) || hasResticPassword(path, content))
    return 'certain';
  // Each byte-order mark begins with such a byte.
  const text = (content[0] ?? 0) >= 0xef ? Buffer.from(decodeLeniently(content)) : content;
  if ((text !== content && isPrivateKey(text)) || hasEmbeddedPrivateKey(text)) return 'key';
  if (hasNpmToken(path, text) || (loginName.test(path) && !exampleName.test(path))) return 'login';
  if (!/[^/]\.env$|(?:^|\/)\.envrc$/.test(path) || exampleEnvName.test(path)) return null;
  if (hasSecretVariable(text.toString())) return 'login';
  return path.endsWith('.env') ? 'settings' : null;
}

export function isEnvFile(path: string): boolean {
  return envName.test(path) && !exampleName.test(path);
}

/** Detects a literal value in a variable that is named like a secret, or a URL with a password. */
function hasSecretVariable(text: string): boolean {
  const literals = text.matchAll(/^[ \t]*(?:export )?(\w+)[ \t]*=[ \t]*(?!#)["']?([^\s"'$]+)/gm);
  const plain = /^(?:true|false|yes|no|on|off|null|none|-?[\d.]+)$/i;
  return (
    literals.some(([, name = '', value = '']) => secretWord.test(name) && !plain.test(value)) ||
    /^[^#\n]*:\/\/[^\s/:@]*:[^\s/@$]+@/m.test(text)
  );
}

export function hasResticPassword(path: string, content: Buffer): boolean {
  if (!content.includes(resticMark)) return false;
  const isExample = [exampleName, exampleEnvName, /\.md$/].some((name) => name.test(path));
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
  return hasKey || /(?:^|[/.])env$/.test(path) || secretKindOf(path, content) !== null;
}

function isPrivateKey(content: Buffer): boolean {
  if (!content.includes(keyMark) || content.includes(0)) return false;
  return privateKey.test(content.toString('latin1'));
}

/** Detects age keys, and PEM keys in a JSON string, as in a Google service account file. */
function hasEmbeddedPrivateKey(content: Buffer): boolean {
  if (!content.includes(keyMark) && !content.includes(ageMark)) return false;
  return /PRIVATE KEY-----\\n[A-Za-z0-9+/]{40}|AGE-SECRET-KEY-\w{40}/.test(
    content.toString('latin1'),
  );
}

export function hasWindowsShebang(content: Buffer): boolean {
  return /^#![^\n]*\r\n/.test(content.toString('latin1', 0, 256));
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

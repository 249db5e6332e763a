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
const lfsMark = Buffer.from('version https://git-lfs.');
const lfsId = Buffer.from('\noid sha256:');

export function isEnvFile(path: string): boolean {
  return envName.test(path) && !exampleName.test(path) && !inLibrary.test(path);
}

/** Whether a plan must not show the lines of a file. This is stricter than the refusal of secrets. */
export function mayHoldSecret(path: string, content: Buffer): boolean {
  const hasKey = content.includes(keyMark) || content.includes('AGE-SECRET-KEY-');
  return hasKey || isEnvFile(path) || /(?:^|[/.])env$/.test(path);
}

export function isPrivateKey(path: string, content: Buffer): boolean {
  if (!content.includes(keyMark) || content.includes(0) || inLibrary.test(path)) return false;
  return privateKey.test(content.toString('latin1'));
}

export function isLfsPointer(content: Buffer): boolean {
  if (content.length > 1024 || content[0] !== lfsMark[0]) return false;
  return content.indexOf(lfsMark) === 0 && content.includes(lfsId);
}

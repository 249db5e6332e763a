import { proxyCredentialPrefixes } from '@muster/core/model/credential';
import { runProgram } from '@muster/systemd/programs/run-program';
import type { ProxyCredential, StaticProxyConfig } from '../haproxy/config-file.ts';
import { listenersOfOtherUsers } from './connections.ts';

export interface HaproxyUidGid {
  readonly uid: number;
  readonly gid: number;
}

interface Refusal {
  readonly message: string;
  /** The line number in the file, starting at 1. It is 0 if HAProxy names no line. */
  readonly line: number;
}

const checkTimeoutMs = 120_000;
const maxMessageLength = 300;

/** Returns the ids of the user `haproxy`, or musterd's own if it does not run as root. */
export async function findProxyUser(): Promise<HaproxyUidGid> {
  const own = { uid: process.getuid?.() ?? 0, gid: process.getgid?.() ?? 0 };
  if (own.uid !== 0) return own;
  const { stdout } = await runProgram(['getent', 'passwd', 'haproxy'], { timeoutMs: 600_000 });
  const [uid = 0, gid = 0] = stdout.split(':').slice(2).map(Number);
  if (uid === 0) throw new Error('this machine has no user haproxy: install the package haproxy');
  return { uid, gid };
}

/** Runs `haproxy -c` as the proxy's user, because a directive can read files and run Lua. */
export async function runHaproxyCheck(
  program: string,
  path: string,
  user: HaproxyUidGid,
  signal: AbortSignal,
): Promise<Refusal | null> {
  const env = { PATH: '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin' };
  const options = { ...user, env, cwd: '/', timeoutMs: checkTimeoutMs, signal };
  const result = await runProgram([program, '-c', '-f', path], options);
  const { status, errorCode, stderr } = result;
  if (status === 0) return null;
  // Throw if the check did not complete, because that says nothing about the file.
  if (result.signal === 'SIGKILL') throw new Error('haproxy -c was killed, or took too long');
  if (errorCode !== null) throw new Error(`cannot run haproxy (${errorCode})`);
  return {
    message: firstHaproxyAlert(stderr) ?? `haproxy -c has ended with ${result.signal ?? status}`,
    line: Number(/^\[ALERT\](?:.*?\.cfg:(\d+)\])?/m.exec(stderr)?.[1] ?? 0),
  };
}

/** Returns HAProxy's first error message, without paths and without text that may be a key. */
export function firstHaproxyAlert(output: string): string | null {
  const alert = /^\[ALERT\] +\(\d+\) : (?:config : )?(.+(?:(?<= : ?)\n +.+)?)/m.exec(output)?.[1];
  if (alert === undefined) return null;
  return alert
    .replace(/(?:parsing )?\[\/[^\]]*:\d+\] ?:? ?/g, '')
    .replace(/^'bind [^]*?'crt-list' : (?:error processing line \d+ in file '.*?' : )?/, '')
    .replace(/(?:file )?'\/\S+\/[\da-f]+-\d+\.pem'/g, 'the secret')
    .replace(/[A-Za-z\d+/=$]{32,}/g, '…')
    .replace(/[\p{Cc} ]+/gu, ' ')
    .replace(/((?:'[^' ]+', ){3})(?:'[^' ]+', ){6,}/g, '$1…, ')
    .trim();
}

/** HAProxy keywords that are always followed by another keyword, and never by a secret value. */
const beforeKeyword = 'http-request|http-response|http-after-response|option|timeout|balance';
const beforeValue =
  'acl|backend|bind|compression|cookie|frontend|listen|log|maxconn|server|stats|stick-table|user|userlist';
const keywords = new RegExp(
  String.raw`^[ \t]*(?:(?:${beforeKeyword})(?:[ \t]+[a-z-]+)?|${beforeValue})(?!\S)| (?:if|unless)(?: !?\{ [a-z_.]+|(?= ))`,
  'gm',
);

/**
 * Redacts an error of HAProxy for all readers of the API. Any word of a directive may be a
 * password, even the first of a line, so only known keywords are left visible.
 */
export function redactDirectiveValues(
  message: string,
  directives: readonly ProxyCredential[],
): string {
  const word = /[\p{L}\d_-]+/gu;
  const values = new Set(
    directives.flatMap(({ text = '' }) => {
      const rest = text.replace(/^[ \t]*#.*/gm, '').replace(keywords, ' ');
      // HAProxy repeats a word without its quotes and backslashes.
      return `${rest} ${rest.replace(/["'\\]/g, '')}`.match(word) ?? [];
    }),
  );
  return (
    message
      .replace(/(?<!\w)'.*?'(?!\w)|<.*?>/g, (quote) =>
        quote.match(word)?.some((each) => values.has(each)) ? "'…'" : quote,
      )
      // Outside of quotes, redact only long words: short ones are HAProxy's own text or a port.
      .replace(word, (each) => (each.length > 5 && values.has(each) ? '…' : each))
      .slice(0, maxMessageLength)
  );
}

/** Maps a line of the file to a credential and its line, since redacted errors hide most words. */
export function describeDirectiveLine(
  line: number,
  file: string,
  directives: readonly ProxyCredential[],
): string {
  const lines = trimmedLines(file);
  for (const { name, text = '' } of directives) {
    const own = trimmedLines(text);
    const index = own.findIndex((_, at) =>
      own.every((each, n) => each === lines[line - 1 - at + n]),
    );
    if (index >= 0) return ` (line ${index + 1} of ${name})`;
  }
  return '';
}

function trimmedLines(text: string): string[] {
  return text.split('\n').map((line) => line.trim());
}

/** Returns why directives would do harm that `haproxy -c` does not see, or null. */
export async function findUnsafeDirective(
  { directives }: StaticProxyConfig,
  user: HaproxyUidGid,
): Promise<string | null> {
  for (const { name, text = '' } of directives) {
    const fixed = /^[ \t]*(balance[ \t]+static-rr|hash-type[ \t]+map-based)\b/m.exec(text)?.[1];
    if (fixed !== undefined && name !== `${proxyCredentialPrefixes.directives}sections`)
      return `with "${fixed}" HAProxy takes no new server while it runs: choose another algorithm`;
    // Reject a port that is in use, because HAProxy closes all its ports while a reload waits.
    for (const [, address = '', digits] of text.matchAll(
      /^[ \t]*bind[ \t]+([\d.]*|\*|::|\[::\]):(\d+)(?!\S)/gm,
    )) {
      const isTaken = (await listenersOfOtherUsers(user.uid)).some(
        ({ ip, port }) =>
          port === Number(digits) && (ip === address || isWildcard(ip) || isWildcard(address)),
      );
      if (isTaken) return `another program listens on port ${digits}: bind another port`;
    }
  }
  return null;
}

function isWildcard(address: string): boolean {
  return !/[1-9a-f]/.test(address);
}

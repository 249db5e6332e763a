import { spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import { bundleLimits } from '@muster/core/files/manifest';
import { formatBytes } from '@muster/core/text/quantities';
import { looksExecutable } from '@muster/files/sources/content-checks';
import { emptySourceEntry } from '@muster/files/sources/listing';
import type { FileSourceListing } from '@muster/files/sources/listing';
import { FileSourceError, tooLargeError } from './local-bundle.ts';
import type { SpoolFile } from '@muster/files/sources/spool';
import type { TransferProgress } from '@muster/cli-base/output/transfer-progress';

interface DownloadOptions {
  readonly label: string;
  readonly spool: SpoolFile;
  readonly progress: TransferProgress;
  readonly signal: AbortSignal | undefined;
  /** Whether the URL comes from someone who must not use this user's logins. */
  readonly isUntrusted?: boolean;
}

interface Download {
  readonly sha256: string;
  readonly size: number;
  readonly read: (buffer?: Buffer) => Iterable<Uint8Array>;
}

const curlOptions = [
  ['--proto', '=https', '--proto-redir', '=https', '--location', '--globoff'],
  ['--fail', '--silent', '--show-error'],
  // Only this shows the size of the response while it arrives.
  ['--verbose'],
  // These options override ~/.curlrc, which could add to the output or redirect it to a file.
  ['--output', '-', '--write-out', '%{stderr}%{http_code}'],
  // Time out on a stalled server instead of hanging forever.
  ['--connect-timeout', '30', '--speed-limit', '1', '--speed-time', '60'],
].flat();
const maxAttempts = 3;

/** These options come first, because curl skips ~/.curlrc only if `--disable` does. */
function loginOptions(isUntrusted: boolean): string[] {
  if (!isUntrusted) return ['--netrc-optional'];
  const file = process.env['NETRC'];
  return ['--disable', ...(file ? ['--netrc-file', file] : [])];
}

/** Downloads with curl, which honours the user's proxies, CAs and logins. @throws {FileSourceError} */
export async function download(
  url: string,
  options: DownloadOptions,
  attempt = 1,
): Promise<Download> {
  const { label, spool, progress, signal, isUntrusted = false } = options;
  const child = spawn('curl', [...loginOptions(isUntrusted), ...curlOptions, '--url', url], {
    stdio: ['ignore', 'pipe', 'pipe'],
    signal,
  });
  const said = readCurlMessages(child.stderr);
  const report = progress.startTransfer(`Downloading ${label}`);
  const ended = new Promise<Error | number | null>((resolve) => {
    child.on('error', resolve).on('close', resolve);
  });
  const [offset, hash] = [spool.size, createHash('sha256')];
  try {
    for await (const piece of child.stdout as AsyncIterable<Buffer>) {
      if (spool.size - offset + piece.length > bundleLimits.bytes) {
        throw tooLargeError(label, formatBytes(bundleLimits.bytes));
      }
      hash.update(piece);
      spool.append(piece);
      report({ bytes: spool.size - offset, total: said.contentLength });
    }
  } catch (error) {
    child.kill();
    throw error;
  }
  const end = await ended;
  const { errors } = said;
  signal?.throwIfAborted();
  // Retry on HTTP 5xx (status 22, no output yet). curl's --retry could duplicate partial output.
  if (end === 22 && /^5\d\d$/m.test(errors) && attempt < maxAttempts) {
    await sleep(attempt * 1_000, undefined, { signal });
    return download(url, options, attempt + 1);
  }
  if (end !== 0)
    throw new FileSourceError(`cannot download ${label}: ${reasonOf(end, errors, isUntrusted)}`);
  const size = spool.size - offset;
  return { sha256: hash.digest('hex'), size, read: (buffer) => spool.read(offset, size, buffer) };
}

/** Fills the result as lines arrive. The verbose lines are dropped, because they contain logins. */
function readCurlMessages(stderr: Readable) {
  const said: { errors: string; contentLength: number | undefined } = {
    errors: '',
    contentLength: undefined,
  };
  createInterface({ input: stderr }).on('line', (line) => {
    const length = /^< content-length: *(\d+)/i.exec(line)?.[1];
    if (length !== undefined) said.contentLength = Number(length);
    // A redirect is followed by another response.
    else if (line.startsWith('< HTTP/')) said.contentLength = undefined;
    else if (/^(?:curl: |\d+$)/.test(line)) said.errors = `${said.errors}${line}\n`.slice(0, 4096);
  });
  return said;
}

function reasonOf(end: Error | number | null, errors: string, isUntrusted: boolean): string {
  if (typeof end === 'object' && end !== null) {
    return `curl cannot be run (${end.message}); install it`;
  }
  // curl exits with 1 for a disallowed protocol, which here means a redirect away from https.
  if (end === 1) return 'it redirects to a URL without https; name another one';
  const reason = /^curl: \(\d+\) (.+?)\.?$/m.exec(errors)?.[1] ?? 'curl was ended';
  const logins = isUntrusted ? 'the file that NETRC names' : '~/.netrc';
  return `${reason}; check the URL (curl takes logins from ${logins}, and CAs from CURL_CA_BUNDLE)`;
}

export function listDownloadedFile({ size, read }: Download): FileSourceListing {
  const isExecutable = looksExecutable(read(Buffer.alloc(4)));
  return {
    kind: 'download',
    fileName: 'download',
    rules: () => null,
    list: () => [{ ...emptySourceEntry('', 'file'), size, isExecutable }],
    open: async () => (_, buffer) => read(buffer),
  };
}

import { createReadStream } from 'node:fs';
import { createInterface } from 'node:readline';
import { maxCredentialBytes } from '@muster/core/model/credential';
import { collectBytes } from '@muster/core/runtime/collect-bytes';
import { decodeLeniently } from '@muster/core/text/decode-text';
import { describeFsError } from '@muster/project-files/disk/file-problem';
import { InterruptedError, UsageError } from './errors.ts';

/** Input that arrives this soon after Enter is treated as a part of a multi-line paste. */
const pasteMs = 100;

/**
 * Reads the exact bytes of a file or a pipe. At a terminal it asks for one line, without an echo.
 * @param file - `-` is standard input
 * @param subject - what the errors call the content
 */
export async function readSecret(
  name: string,
  file: string,
  subject = `the value of ${name}`,
): Promise<Buffer> {
  if (file === '-' && process.stdin.isTTY) return Buffer.from(await askHidden(name));
  try {
    const stream = file === '-' ? process.stdin : createReadStream(file);
    const value = await collectBytes(stream, maxCredentialBytes);
    if (value !== null) return value;
  } catch (cause) {
    // The message omits the path, because the user may have passed the secret by mistake.
    throw new UsageError(
      `cannot read the file with ${subject}: ${describeFsError(cause).text.replaceAll(`'${file}'`, 'it')}`,
    );
  }
  throw new UsageError(`${subject} is larger than 1 MiB, and systemd allows no more`);
}

function askHidden(name: string): Promise<string> {
  // `terminal: true` turns the echo off, and readline prints nothing without an output stream.
  const input = createInterface({ input: process.stdin, terminal: true, historySize: 0 });
  process.stderr.write(`Value of ${name} (not shown): `);
  const lines: string[] = [];
  let timer: NodeJS.Timeout | undefined;
  input.on('line', (line) => {
    lines.push(line);
    clearTimeout(timer);
    timer = setTimeout(() => input.close(), pasteMs);
  });
  return new Promise((resolve, reject) => {
    input.once('close', () => {
      process.stderr.write('\n');
      const [first, ...others] = lines;
      if (first === undefined) reject(new InterruptedError('nothing was stored'));
      else if (others.join('') + input.line === '') resolve(first);
      else reject(new UsageError('a value of several lines has to come from a file or a pipe'));
    });
  });
}

/** Returns the argument as the token, or reads a line from standard input if it is `-`. */
export async function readTokenArgument(argument: string): Promise<string> {
  if (argument !== '-') return argument;
  let text = '';
  for await (const piece of process.stdin) {
    text += String(piece);
    if (text.includes('\n') || text.length > 1000) break;
  }
  return text.trim();
}

export async function readSecretUrl(option: string, file: string): Promise<string> {
  if (!/^https?:\/\//i.test(file)) return decodeLeniently(await readSecret(option, file)).trim();
  throw new UsageError(
    `${option} takes a file with the URL, or - for standard input, because other users can see arguments`,
  );
}

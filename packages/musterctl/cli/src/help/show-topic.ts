import { spawnSync } from 'node:child_process';
import { brotliDecompressSync } from 'node:zlib';
import type { Command } from 'commander';
import { CommandFailedError, UsageError } from '@muster/cli-base/args/errors';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { lookUp, unknownTopicMessage } from './manual.ts';
import type { Page } from './manual.ts';

/** Set by the build: `packed` of scripts/build/read-manual.mjs. */
declare const MUSTER_MANUAL: string | undefined;

/** Longer lines are hard to read. A pipe gets this width too. */
const maxWidth = 100;

/**
 * Prints a page of the manual, the list of pages, or a unit option.
 * @param verbError - why the word is no verb, if there is more to say than that it is unknown
 */
export function showTopic(
  program: Command,
  { terminal, environment, programName }: CommandContext,
  word: string,
  verbError?: UsageError,
): void {
  const { columns, rows } = process.stdout;
  const width = Math.min(columns || maxWidth, maxWidth);
  const manual = { pages: builtInPages(), command: `${programName} help`, width };
  const text = lookUp(manual, word);
  if (text === null) {
    const verbs = program.commands.map((verb) => verb.name()).filter((name) => name[0] !== '_');
    throw verbError ?? new UsageError(unknownTopicMessage(manual, word, verbs));
  }
  const isInteractive = terminal.isForPeople && terminal.isLive && terminal.canPrompt;
  const needsPager = isInteractive && rows > 0 && text.split('\n').length >= rows;
  if (!needsPager || !showInPager(environment['PAGER'] ?? 'less', text)) terminal.print(text);
}

function builtInPages(): Page[] {
  if (typeof MUSTER_MANUAL === 'undefined')
    throw new CommandFailedError('this musterctl was built without the manual; use npm run build');
  return JSON.parse(brotliDecompressSync(Buffer.from(MUSTER_MANUAL, 'base64')).toString());
}

/** Returns false if the pager is turned off, is missing or has failed. */
function showInPager(pager: string, text: string): boolean {
  if (pager.trim() === '') return false;
  // Ctrl-C is for the pager, which would be left behind on the terminal if this process ended.
  process.on('SIGINT', () => {});
  const { status, signal } = spawnSync(pager, {
    shell: true,
    input: `${text}\n`,
    stdio: ['pipe', 'inherit', 'ignore'],
  });
  return status === 0 || signal !== null;
}

import type { Readable } from 'node:stream';
import type { ExecOutput } from '@muster/core/interfaces/exec';
import type { CheckCommandOptions } from '../commands/check-commands.ts';
import { startJournalctl } from '../manager/journalctl.ts';
import { commandTimeoutMs, runProgram } from '../programs/run-program.ts';

interface Reading {
  readonly unit: string;
  /** Where to start, in ms since the epoch. A short run's lines may lack its invocation id. */
  readonly since: number;
  readonly ended: Promise<unknown>;
  readonly detached: AbortSignal;
}

/** Follows what a unit's processes log. After their end, a second reading gets the last lines. */
export async function* followExecJournal(
  { manager, env }: CheckCommandOptions,
  { unit, since, ended, detached }: Reading,
): AsyncGenerator<ExecOutput> {
  const match = `${manager === 'user' ? '--user-unit' : '--unit'}=${unit}`;
  const format = ['--output=json', '--output-fields=MESSAGE,UNIT,USER_UNIT', '--all', '--no-tail'];
  let from = `--since=@${(since / 1000).toFixed(3)}`;
  for (const follows of [true, false]) {
    const options = { env, timeoutMs: commandTimeoutMs, signal: detached };
    if (!follows) await runProgram(['journalctl', '--sync'], options);
    if (detached.aborted) return;
    const args = [match, from, ...format, ...(follows ? ['--follow'] : [])];
    const { stdout, ended: exited, kill } = startJournalctl(args, env, detached);
    if (follows) void ended.then(kill);
    try {
      for await (const entry of entriesOf(stdout)) {
        from = `--after-cursor=${String(Reflect.get(entry, '__CURSOR'))}`;
        if ('UNIT' in entry || 'USER_UNIT' in entry || !('MESSAGE' in entry)) continue;
        // journalctl prints a message that is not plain text as a list of bytes.
        const { MESSAGE: text } = entry;
        const data = Array.isArray(text) ? Buffer.from(text) : Buffer.from(String(text));
        yield { stream: 'stdout', data: Buffer.concat([data, Buffer.from('\n')]) };
      }
    } finally {
      kill();
      await exited;
    }
  }
}

async function* entriesOf(stdout: Readable): AsyncGenerator<object> {
  let rest = '';
  for await (const piece of stdout.setEncoding('utf8')) {
    const lines = (rest + String(piece)).split('\n');
    rest = lines.pop() ?? '';
    for (const line of lines) {
      if (line.startsWith('{')) yield JSON.parse(line);
    }
  }
}

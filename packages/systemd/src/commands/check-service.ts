import { serializeUnitFile } from '@muster/core';
import { escapeSpecifiers } from '../files/lease-binding.ts';
import { deriveCopy } from './service-copy.ts';
import type { Original } from './service-copy.ts';

interface CheckCommand {
  /** The command line, in the syntax of `ExecStart=`. */
  readonly command: string;
  /** The path of the socket that receives the output. */
  readonly output: string;
  /** systemd ends the command after this time, even if musterd has died. */
  readonly limitMs: number;
}

const anyEnd = [
  ...Array.from({ length: 255 }, (_, i) => i + 1),
  ...'HUP INT QUIT ILL ABRT BUS FPE KILL SEGV PIPE ALRM TERM SYS'.split(' ').map((s) => `SIG${s}`),
].join(' ');

/**
 * Returns the text of the oneshot that runs the command of a check. For systemd the oneshot
 * succeeds however the command ends, so that the host does not count as degraded. The prefix `-`
 * would do that too, but it turns a missing program into the status 0. Pure.
 */
export function checkService(
  original: Original,
  { command, output, limitMs }: CheckCommand,
): string {
  // Of several commands, systemd has to stop at the first one that fails.
  const isList = /\s;\s/.test(command.replace(/"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'/g, ''));
  const sections = {
    Unit: {
      Description: 'Check of %n',
      DefaultDependencies: 'no',
      CollectMode: 'inactive-or-failed',
      StartLimitIntervalSec: '0',
    },
    Service: {
      Type: 'oneshot',
      ExecStart: command.replace(/^([@:+!]*)-/, '$1'),
      ...(isList ? {} : { SuccessExitStatus: anyEnd }),
      TimeoutStartSec: `${limitMs}ms`,
      KillSignal: 'SIGKILL',
      StandardOutput: `file:${escapeSpecifiers(output)}`,
      StandardError: 'inherit',
      // This level also silences what systemd itself logs about each start.
      LogLevelMax: 'crit',
    },
  };
  const added = Object.entries(sections).flatMap(([section, options]) =>
    Object.entries(options).map(([name, value]) => ({ section, name, value })),
  );
  return serializeUnitFile(deriveCopy(original, added));
}

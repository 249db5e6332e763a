import { isatty } from 'node:tty';
import { hideUrlSecrets } from '@muster/core/text/hide-credentials';
import { openLiveScreen } from './live-screen.ts';
import type { LiveScreen } from './live-screen.ts';

/** The standard output and standard error of a command, and what they support. */
export interface Terminal {
  /** Prints a line on standard output. */
  print(line: string): void;
  /** Prints a line on standard error, without the logins of URLs. */
  printError(line: string): void;
  /** Writes bytes to standard output. Resolves when the stream accepts more, or has failed. */
  write(piece: Uint8Array): Promise<void>;
  /**
   * Shows a line on standard error that the next output replaces; null removes it. Does nothing if
   * standard error is not a terminal.
   */
  progress(line: string | null): void;
  /** Whether the user can be asked a question. */
  readonly canPrompt: boolean;
  /** Whether `progress` shows anything. */
  readonly isLive: boolean;
  readonly hasColour: boolean;
  /** Whether standard output is a terminal. */
  readonly isForPeople?: boolean;
  /** Whether the output is likely to be kept. Some CI systems give their jobs a terminal. */
  readonly isLogged?: boolean;
  /** Opens an area of standard output that is updated in place; null if this is not a terminal. */
  openScreen(): LiveScreen | null;
}

type Output = NodeJS.WriteStream;

/** @param environment - TERM=dumb, or any NO_COLOR but '', turns colours off */
export function openTerminal(
  out: Output,
  err: Output,
  environment: Readonly<Record<string, string | undefined>>,
): Terminal {
  const isDumb = environment['TERM'] === 'dumb';
  const isLive = err.isTTY && !isDumb;
  let shown = false;
  const clear = (): void => {
    if (shown) err.write('\r\x1b[K');
    shown = false;
  };
  return {
    isLive,
    isForPeople: out.isTTY,
    isLogged: !out.isTTY || !['', 'false', '0'].includes(environment['CI'] ?? ''),
    canPrompt: err.isTTY && isatty(0),
    openScreen: () => (out.isTTY && !isDumb ? openLiveScreen(out) : null),
    hasColour: out.isTTY && !isDumb && (environment['NO_COLOR'] ?? '') === '',
    print: (line) => {
      clear();
      out.write(`${line}\n`);
    },
    printError: (line) => {
      clear();
      err.write(`${hideUrlSecrets(line)}\n`);
    },
    write: (piece) =>
      new Promise((resolve) => {
        if (out.write(piece, () => resolve())) resolve();
      }),
    progress: (line) => {
      if (!isLive) return;
      clear();
      if (line === null) return;
      err.write(line.slice(0, err.columns > 1 ? err.columns - 1 : 79));
      shown = true;
    },
  };
}

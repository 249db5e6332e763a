import type { ApiClient } from '@muster/client/client';
import type { ProgramName } from '../args/program-name.ts';
import type { Terminal } from '../output/terminal.ts';

/** How the program was called. */
export interface Invocation {
  readonly terminal: Terminal;
  readonly environment: Readonly<Record<string, string | undefined>>;
  readonly programName: ProgramName;
}

/** The objects that every command gets from `main`. */
export interface CommandContext extends Invocation {
  /** Prints `data` with -o json or yaml, and otherwise the text, if there is one. */
  readonly printResult: (data: unknown, text?: string | (() => readonly string[])) => Promise<void>;
  /** Prints a line, except with -o json or yaml. */
  readonly printText: (line: string) => void;
  /** Prints lines, which go to standard error with -o json or yaml. */
  readonly printMessage: (...lines: string[]) => void;
  /**
   * Returns a client for the API that the command line and the environment name. All calls without
   * options share one client. `isBrief` is for shell completion, where requests time out quickly
   * and ssh asks for no password.
   */
  readonly connect: (options?: { readonly isBrief: true }) => ApiClient;
  /** Closes the connections that are kept open for further requests. */
  readonly close: () => void;
}

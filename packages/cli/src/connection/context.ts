import type { ApiClient } from '@muster/client';
import type { ProgramName } from '../args/program-name.ts';
import type { Terminal } from '../output/terminal.ts';

/** The objects that every command gets from `main`. */
export interface CommandContext {
  readonly terminal: Terminal;
  readonly environment: Readonly<Record<string, string | undefined>>;
  readonly programName: ProgramName;
  /**
   * Returns a client for the API that the command line and the environment name. All calls without
   * options share one client.
   */
  readonly connect: (connectOptions?: ConnectOptions) => ApiClient;
  /** Closes the connections that are kept open for further requests. */
  readonly close: () => void;
}

export interface ConnectOptions {
  /** Set for shell completion, where requests time out quickly and ssh asks for no password. */
  readonly isBrief: boolean;
}

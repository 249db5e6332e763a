export interface Program<T> {
  /** The name with which its messages begin. */
  readonly name: string;
  readonly usage: string;
  /** @throws {Error} one sentence for the user */
  readonly read: (args: readonly string[]) => T;
}

/**
 * Reads the arguments of a program; null: the program has to end. The help was printed (exit status
 * 0) or an error (2).
 */
export function readCommandLine<T>(
  { name, usage, read }: Program<T>,
  args: readonly string[],
): T | null {
  if (args.includes('--help') || args.includes('-h')) {
    process.stdout.write(`${usage}\n`);
    return null;
  }
  try {
    return read(args);
  } catch (error) {
    const text = error instanceof Error ? error.message : String(error);
    // For arguments that begin with a dash, node:util adds a long hint.
    const [sentence = text] = text.split('. ');
    process.stderr.write(`${name}: ${sentence}; --help says how it is used\n`);
    process.exitCode = 2;
    return null;
  }
}

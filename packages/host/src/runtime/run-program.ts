import { MusterError } from '@muster/core/runtime/errors';
import { runProgram } from '@muster/systemd/programs/run-program';

class ProgramError extends MusterError {
  readonly code = 'program';
}

/**
 * `systemctl` waits for the units' own timeouts, and a restore must be able to copy data from a
 * failing disk, however slowly.
 */
const timeoutMs = Infinity;

/** Runs a program, and returns its trimmed output. @throws {ProgramError} if it fails */
export async function runProgramOrThrow(...command: readonly string[]): Promise<string> {
  const { status, stdout, stderr, errorCode } = await runProgram(command, { timeoutMs });
  if (status === 0) return stdout.trim();
  const line = command.join(' ');
  const why = errorCode === null ? `Command failed: ${line}\n` : `spawn ${command[0]} ${errorCode}`;
  throw new ProgramError(`${line} failed: ${stderr.trim() || why}`);
}

export function systemctl(...args: readonly string[]): Promise<string> {
  return runProgramOrThrow('systemctl', ...args);
}

import { MusterError } from '@muster/core';
import * as systemd from '@muster/systemd';

class ProgramError extends MusterError {
  readonly code = 'program';
}

/** This is far above the units' own timeouts, for which `systemctl start` and `stop` may wait. */
const timeoutMs = 3_600_000;

/** Runs a program, and returns its trimmed output. @throws {ProgramError} if it fails */
export async function runProgramOrThrow(...command: readonly string[]): Promise<string> {
  const { status, stdout, stderr, errorCode } = await systemd.runProgram(command, { timeoutMs });
  if (status === 0) return stdout.trim();
  const line = command.join(' ');
  const why = errorCode === null ? `Command failed: ${line}\n` : `spawn ${command[0]} ${errorCode}`;
  throw new ProgramError(`${line} failed: ${stderr.trim() || why}`);
}

export function systemctl(...args: readonly string[]): Promise<string> {
  return runProgramOrThrow('systemctl', ...args);
}

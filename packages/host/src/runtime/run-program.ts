import { execFile } from 'node:child_process';
import { MusterError } from '@muster/core';

class ProgramError extends MusterError {
  readonly code = 'program';
}

/** Runs a program of the system, and returns its output. @throws {ProgramError} if it fails */
export function runProgram(program: string, ...args: readonly string[]): Promise<string> {
  // With NOTIFY_SOCKET, the tools of systemd would report their end on behalf of musterd.
  const env = { ...process.env, NOTIFY_SOCKET: undefined };
  return new Promise((resolve, reject) => {
    execFile(program, args, { env }, (error, stdout, stderr) => {
      if (error === null) return resolve(stdout.trim());
      const why = stderr.trim() || error.message;
      reject(new ProgramError(`${program} ${args.join(' ')} failed: ${why}`, { cause: error }));
    });
  });
}

export function systemctl(...args: readonly string[]): Promise<string> {
  return runProgram('systemctl', ...args);
}

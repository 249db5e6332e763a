import type { Socket } from 'node:net';
import { parseUnitName } from '@muster/core';
import { startProgram } from '../programs/run-program.ts';
import type { RunParts } from './run-units.ts';

export function inputScope(copy: string): string {
  return `${parseUnitName(copy).prefix}-input.scope`;
}

/**
 * Keeps a command's input socket open in a process outside musterd. If musterd crashes, the command
 * then waits to be stopped, and does not mistake truncated input for complete. The real end of the
 * input still arrives, because it is a shutdown(2). Never rejects.
 */
export function holdInput(
  { manager, env, log }: RunParts,
  copy: string,
  socket: Socket,
): Promise<void> {
  const args = [`--${manager}`, '--scope', '--quiet', '--collect', `--unit=${inputScope(copy)}`];
  const command = ['systemd-run', ...args, '/bin/sh', '-c', 'exec sleep infinity >&-'];
  const child = startProgram(command, { env, stdio: ['ignore', 'pipe', 'ignore', socket] });
  child.unref();
  child.on('exit', (status) => {
    if (status) log.warn({ unit: copy, status }, 'systemd-run cannot hold the input of a run open');
  });
  // The helper process closes its output as soon as it is in its own scope.
  return new Promise((resolve) => {
    child.on('error', () => resolve());
    child.stdout?.on('close', resolve).resume();
  });
}

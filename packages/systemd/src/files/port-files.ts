import { hash as digest } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { dirname } from 'node:path';
import { factsOf } from '@muster/core';
import { escapeSpecifiers } from './lease-binding.ts';
import { replaceFile, writingTo } from './replace-file.ts';

/*
 * The port of a service with `Ports=auto` is in an environment file of its own. systemd reads that
 * at each start, so another port needs neither a new unit file nor a daemon-reload.
 */

export const portFileHeader = '\n# Added by muster: it gets its port as $PORT.\n';

/** Adds the environment file after all others, so that it wins, if the unit has `Ports=auto`. */
export function addPortFile(name: string, text: string, directory: string): string {
  if (!factsOf(name, text).hasAutoPort) return text;
  const path = escapeSpecifiers(portPath(directory, name));
  return `${text}${portFileHeader}[Service]\nEnvironmentFile=${path}\n`;
}

/** See `UnitPorts.given`. */
export function readPorts(directory: string): Map<string, number> {
  const folder = `${directory}/port`;
  const ports = new Map<string, number>();
  for (const file of existsSync(folder) ? readdirSync(folder) : []) {
    const path = `${folder}/${file}`;
    const [, name = '', port] = /^# (.+)\nPORT=(\d+)\n$/.exec(readFileSync(path, 'utf8')) ?? [];
    if (path === portPath(directory, name)) ports.set(name, Number(port));
  }
  return ports;
}

/** See `UnitPorts.set`. @throws {CannotWriteError} */
export function writePort(directory: string, name: string, port: number | null): void {
  const path = portPath(directory, name);
  if (port === null) return writingTo(path, () => rmSync(path, { force: true }));
  writingTo(path, () => mkdirSync(dirname(path), { recursive: true, mode: 0o755 }));
  replaceFile(path, `# ${name}\nPORT=${port}\n`, { temporary: `${path}.new`, mode: 0o644 });
}

/** The name is hashed, because systemd treats the path as a pattern. */
function portPath(directory: string, name: string): string {
  return `${directory}/port/${digest('sha1', name)}`;
}

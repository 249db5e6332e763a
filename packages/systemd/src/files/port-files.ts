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

/** Adds the environment file for `Ports=auto`. It comes last, so that it overrides all others. */
export function addPortFile(name: string, text: string, directory: string): string {
  if (!factsOf(name, text).hasAutoPort) return text;
  const path = escapeSpecifiers(portPath(directory, name));
  return `${text}${portFileHeader}[Service]\nEnvironmentFile=${path}\n`;
}

/** Returns the port of each unit that has an environment file for `Ports=auto`. */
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

/** Writes a unit's port file, or removes it if `port` is null. @throws {CannotWriteError} */
export function writePort(directory: string, name: string, port: number | null): void {
  const path = portPath(directory, name);
  if (port === null) return writingTo(path, () => rmSync(path, { force: true }));
  writingTo(path, () => mkdirSync(dirname(path), { recursive: true, mode: 0o755 }));
  replaceFile(path, `# ${name}\nPORT=${port}\n`, { temporary: `${path}.new`, mode: 0o644 });
}

/** Returns the path of a unit's port file. It is hashed, because systemd treats it as a glob. */
function portPath(directory: string, name: string): string {
  return `${directory}/port/${digest('sha1', name)}`;
}

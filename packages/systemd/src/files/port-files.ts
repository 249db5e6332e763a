import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { hash as digest } from 'node:crypto';
import { isIPv6 } from 'node:net';
import { dirname } from 'node:path';
import type { AutoPortFiles } from '@muster/core/interfaces/unit-ports';
import { unitFactsOf } from '@muster/core/unit-facts/unit-facts';
import { escapeSpecifiers } from './lease-binding.ts';
import { replaceFile, withWriteErrorPath } from './replace-file.ts';

/*
 * The port of a service with `Ports=auto` is in an environment file of its own. systemd reads that
 * at each start, so another port needs neither a new unit file nor a daemon-reload.
 */

export const portFileHeader = '\n# Added by muster: it gets its port as $PORT.\n';

/** Adds the environment file for `Ports=auto`. It comes last, so that it overrides all others. */
export function addPortEnvFile(name: string, text: string, directory: string): string {
  if (!unitFactsOf(name, text).hasAutoPort) return text;
  const path = escapeSpecifiers(portPath(directory, name));
  return `${text}${portFileHeader}[Service]\nEnvironmentFile=${path}\n`;
}

/** Returns the port of each unit that has an environment file for `Ports=auto`. */
function readPorts(directory: string): Map<string, number> {
  const folder = `${directory}/port`;
  const ports = new Map<string, number>();
  for (const file of existsSync(folder) ? readdirSync(folder) : []) {
    const path = `${folder}/${file}`;
    const [, name = '', port] = /^# (.+)\nPORT=(\d+)\n/.exec(readFileSync(path, 'utf8')) ?? [];
    if (path === portPath(directory, name)) ports.set(name, Number(port));
  }
  return ports;
}

/** Writes a unit's port file, or removes it if `port` is null. @throws {CannotWriteError} */
function writePort(
  directory: string,
  name: string,
  port: number | null,
  address: string | null,
): void {
  const path = portPath(directory, name);
  if (port === null) return withWriteErrorPath(path, () => rmSync(path, { force: true }));
  withWriteErrorPath(path, () => mkdirSync(dirname(path), { recursive: true, mode: 0o755 }));
  // A program cannot listen on `::` everywhere, because that fails where IPv6 is turned off.
  const host = isIPv6(address ?? '') ? 'MUSTER_LISTEN_HOST=::\n' : '';
  replaceFile(path, `# ${name}\nPORT=${port}\n${host}`, { temporary: `${path}.new`, mode: 0o644 });
}

/** Returns the path of a unit's port file. It is hashed, because systemd treats it as a glob. */
function portPath(directory: string, name: string): string {
  return `${directory}/port/${digest('sha1', name)}`;
}

/**
 * Manages the files for `Ports=auto` below `directory`, musterd's runtime directory.
 * @param address - returns the machine's address
 */
export function openAutoPortFiles(
  directory: string,
  address: () => string | null = () => null,
): AutoPortFiles {
  return {
    given: async () => readPorts(directory),
    set: async (name, port) => writePort(directory, name, port, address()),
    listening,
  };
}

/** Reads the listening ports from /proc. A trial `listen` could steal a starting unit's port. */
async function listening(): Promise<ReadonlySet<number>> {
  const paths = ['/proc/net/tcp', ...(existsSync('/proc/net/tcp6') ? ['/proc/net/tcp6'] : [])];
  const tables = await Promise.all(paths.map((path) => readFile(path, 'utf8')));
  const rows = tables.join('\n').matchAll(/^ *\d+: \w+:(\w+) \S+ 0A /gm);
  return new Set(Array.from(rows, ([, port = '']) => parseInt(port, 16)));
}

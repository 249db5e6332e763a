import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import type { UnitPorts } from '@muster/core/routes';
import { readPorts, writePort } from '../files/port-files.ts';

/** Manages the files for `Ports=auto` below `directory`, musterd's runtime directory. */
export function localPorts(directory: string): UnitPorts {
  return {
    given: async () => readPorts(directory),
    set: async (name, port) => writePort(directory, name, port),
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

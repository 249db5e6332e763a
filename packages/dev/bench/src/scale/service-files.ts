import { readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';

export const repository = resolve(import.meta.dirname, '../../../../..');

function read(service: string): string {
  return readFileSync(join(repository, 'packaging', service), 'utf8');
}

/** Returns the options of Node in musterd.service. */
export function serviceFlags(): string[] {
  const command = /^ExecStart=\S+(.*)$/m.exec(read('musterd.service'))?.[1] ?? '';
  return command.split(' ').filter((word) => word.startsWith('--'));
}

/** Returns what `Environment=` sets in a service of the packages. */
export function serviceEnvironment(service: string): Record<string, string> {
  const lines = read(service).match(/(?<=^Environment=).*/gm) ?? [];
  const settings = lines.flatMap((line) => [...line.matchAll(/"(\w+)=([^"]*)"|(\w+)=(\S*)/g)]);
  return Object.fromEntries(settings.map((m) => [m[1] ?? m[3] ?? '', m[2] ?? m[4] ?? '']));
}

import { optionValues } from '../unit-file/parser.ts';
import type { UnitFile } from '../unit-file/parser.ts';
import { expandSpecifiers } from '../unit-file/unit-name.ts';

const tops = {
  StateDirectory: '/var/lib',
  CacheDirectory: '/var/cache',
  LogsDirectory: '/var/log',
  RuntimeDirectory: '/run',
};

/** Splits a value at spaces and tabs only, as systemd does. */
export function wordsOf(value: string): string[] {
  return value.split(/[ \t]+/).filter((word) => word !== '');
}

/** Returns the paths that systemd hands over to the unit's user, such as `/var/lib/shop-db`. */
export function ownDirectories(name: string, file: UnitFile): string[] {
  return Object.entries(tops).flatMap(([option, top]) =>
    optionValues(file, 'Service', option)
      .flatMap(wordsOf)
      .map((word) => `${top}/${expandSpecifiers(word, name)}`),
  );
}

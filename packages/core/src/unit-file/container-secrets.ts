import { lastOption, optionValues } from './parser.ts';
import type { UnitFile } from './parser.ts';
import { expandSpecifiers } from './unit-name.ts';

/**
 * Returns the names in a container's `Secret=` that muster has to supply. It omits secrets that the
 * unit creates itself, and returns none if the unit's podman does not use root's storage.
 */
export function containerSecrets(file: UnitFile, unit: string): string[] {
  const values = optionValues(file, 'Container', 'Secret');
  if (values.length === 0 || !usesRootsPodman(file)) return [];
  const created = new Set(
    file.options
      .filter(({ name, value }) => name.startsWith('Exec') && /\bsecret\s+create\b/.test(value))
      .flatMap(({ value }) => expandSpecifiers(value, unit).split(/[\s"';]+/)),
  );
  const names = values
    .flatMap((value) => value.match(/(?:"[^"]*"|'[^']*'|\S)+/g) ?? [])
    .map((word) => sourceOf(expandSpecifiers(word.replace(/["']/g, ''), unit)));
  return [...new Set(names)].filter((name) => name !== '' && !created.has(name));
}

/** Extracts the name from a `Secret=` value: `NAME,type=env` or `source=NAME,type=env`. */
function sourceOf(secret: string): string {
  const parts = secret.split(',');
  const [first = ''] = parts;
  const source = parts.findLast((part) => part.startsWith('source='))?.slice('source='.length);
  return source ?? (first.includes('=') ? '' : first);
}

function usesRootsPodman(file: UnitFile): boolean {
  const settings = [
    ...optionValues(file, 'Container', 'GlobalArgs'),
    ...optionValues(file, 'Service', 'Environment'),
  ];
  const otherStore = /--(?:root|url|remote|connection)\b|CONTAINERS_STORAGE_CONF=|CONTAINER_HOST=/;
  return (
    ['root', '0'].includes(lastOption(file, 'Service', 'User') ?? 'root') &&
    lastOption(file, 'Service', 'ExecStart') === null &&
    !settings.some((value) => otherStore.test(value))
  );
}

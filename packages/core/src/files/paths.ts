import { expandSpecifiers, parseUnitName } from '../unit-file/unit-name.ts';

/** The directories that these specifiers stand for in the system's manager. */
export const directorySpecifiers: Readonly<Record<string, string>> = {
  '%C': '/var/cache',
  '%d': '/run/credentials',
  '%E': '/etc',
  '%h': '/root',
  '%L': '/var/log',
  '%S': '/var/lib',
  '%T': '/tmp',
  '%t': '/run',
  '%V': '/var/tmp',
};

/** Expands and normalises a path of a unit file, so that it can be compared with others. */
export type ExpandPath = (path: string) => string;

/**
 * The expanded paths have no `.`, `..` or empty parts, but keep `%%` and unknown specifiers.
 * @param unit - the unit's name, or null to leave the specifiers of the name unexpanded
 */
export function pathExpander(unit: string | null, directories = directorySpecifiers): ExpandPath {
  const valueOf = (specifier: string): string =>
    (specifier === '%d' ? undefined : directories[specifier])?.replaceAll('%', '%%') ??
    (unit === null || specifier === '%%' ? specifier : partOfName(specifier, unit));
  return (path) => {
    const expanded = path.replace(/%./g, valueOf);
    const parts: string[] = [];
    for (const part of expanded.split('/')) {
      if (part === '..') parts.pop();
      else if (part !== '' && part !== '.') parts.push(part);
    }
    return `${expanded.startsWith('/') ? '/' : ''}${parts.join('/')}`;
  };
}

/**
 * Whether expanding the unit's name in a path would inject a `..`, or a character that separates
 * the parts of an option or the lines of a file.
 */
export function unitNameMakesPathUnsafe(path: string, unit: string): boolean {
  const values = (path.match(/%./g) ?? []).map((specifier) => partOfName(specifier, unit));
  return values.some((value) => /[\s"':,$\p{Cc}]|(?:^|\/)\.\.(?:\/|$)/u.test(value));
}

/** Expands a specifier that derives from the unit's name, as in systemd.unit(5). */
function partOfName(specifier: string, unit: string): string {
  const { prefix, instance } = parseUnitName(unit);
  const last = prefix.slice(prefix.lastIndexOf('-') + 1);
  const parts: Readonly<Record<string, string>> = {
    '%I': unescapeUnitNamePart(instance ?? ''),
    '%P': unescapeUnitNamePart(prefix),
    '%j': last,
    '%J': unescapeUnitNamePart(last),
    '%f': `/${unescapeUnitNamePart(instance ?? prefix)}`,
  };
  return parts[specifier] ?? expandSpecifiers(specifier, unit);
}

/** Undoes systemd's escapes in a part of a unit's name, and doubles `%` for use in a unit file. */
function unescapeUnitNamePart(name: string): string {
  return name
    .replaceAll('-', '/')
    .replace(/\\x([0-7][0-9a-f])/gi, (_, hex: string) => String.fromCharCode(parseInt(hex, 16)))
    .replaceAll('%', '%%');
}

export function hasSpecifier(path: string): boolean {
  return path.replaceAll('%%', '').includes('%');
}

/** Returns `path` relative to `top`, '' if they are equal, or null if it lies outside of `top`. */
export function pathBelow(top: string, path: string): string | null {
  if (path === top) return '';
  const prefix = top === '/' ? top : `${top}/`;
  return path.startsWith(prefix) ? path.slice(prefix.length) : null;
}

export function joinPaths(...parts: readonly string[]): string {
  return parts.filter((part) => part !== '').join('/');
}

/** Expands name specifiers such as `%n` as systemd would for `unit`. @see systemd.unit(5) */
export function expandNameSpecifiers(unit: string, value: string): string {
  const { prefix, instance } = parseUnitName(unit);
  const stem = instance === null ? prefix : `${prefix}@%i`;
  const names: Readonly<Record<string, string>> = { '%n': `${stem}.service`, '%N': stem };
  const fromPrefix = instance === null ? /%[pPjJf]/ : /%[pPjJ]/;
  return value.replace(/%./g, (specifier) =>
    fromPrefix.test(specifier) ? partOfName(specifier, unit) : (names[specifier] ?? specifier),
  );
}

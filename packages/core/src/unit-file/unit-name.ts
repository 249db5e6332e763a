/** Types that fleet accepts in a name. `checkUnitFile` refuses those without unit files. */
export const unitTypes = [
  'automount',
  'busname',
  'device',
  'mount',
  'path',
  'scope',
  'service',
  'slice',
  'snapshot',
  'socket',
  'swap',
  'target',
  'timer',
] as const;
type UnitType = (typeof unitTypes)[number];

const templateTypes: readonly string[] = ['path', 'service', 'socket', 'target', 'timer'];

interface UnitName {
  readonly name: string;
  /** The name without the type: `web@1` of `web@1.service`. */
  readonly stem: string;
  /** The part after the last dot. '' if there is no dot. */
  readonly type: string;
  /** The part before the first `@`: `web` of `web@1.service`. Without `@`: the stem. */
  readonly prefix: string;
  /** The part after the first `@`. '' for a template. Null if the name has no `@`. */
  readonly instance: string | null;
  readonly isTemplate: boolean;
}

/** Returns why this is not a valid unit name, in fleet's wording. Null if it is valid. */
export function checkUnitName(name: string): string | null {
  if (name === '') return 'unit name cannot be empty';
  const bytes = Buffer.byteLength(name);
  if (bytes > 256) return 'unit name exceeds maximum length (256)';
  if (bytes === 256) return 'unit name exceeds maximum length of systemd (255)';
  const dot = name.lastIndexOf('.');
  if (dot === -1) return 'unit name must contain "."';
  if (dot === name.length - 1) return 'unit name cannot end in "."';
  const type = name.slice(dot + 1);
  if (!isUnitType(type)) return `invalid unit type: ${JSON.stringify(type)}`;
  const stem = name.slice(0, dot);
  if (stem.includes('@') && !templateTypes.includes(type)) {
    return `invalid unit type for template: ${JSON.stringify(type)}`;
  }
  const wrong = /[^0-9a-zA-Z:\-_.\\@]/u.exec(stem);
  if (wrong !== null) return `invalid character '${wrong[0]}' in unit name`;
  if (stem.startsWith('@')) return 'unit name cannot start in "@"';
  if (stem === '') return `unit name has nothing before ".${type}"`;
  return null;
}

/** Splits a name into its parts. It need not be valid. */
export function parseUnitName(name: string): UnitName {
  const dot = name.lastIndexOf('.');
  const stem = dot === -1 ? name : name.slice(0, dot);
  const type = dot === -1 ? '' : name.slice(dot + 1);
  const at = stem.indexOf('@');
  const prefix = at === -1 ? stem : stem.slice(0, at);
  const instance = at === -1 ? null : stem.slice(at + 1);
  return { name, stem, type, prefix, instance, isTemplate: instance === '' };
}

/** Returns the template of an instance, like `web@.service` for `web@1.service`, or else null. */
export function templateOf(name: string): string | null {
  const { prefix, instance, type } = parseUnitName(name);
  return instance === null || instance === '' ? null : `${prefix}@.${type}`;
}

/** Returns the template of an instance, or else the unit's own name. */
export function templateOrName(unit: string): string {
  return templateOf(unit) ?? unit;
}

/** Appends `.service` unless the name ends in a unit type. */
export function withDefaultSuffix(name: string): string {
  const dot = name.lastIndexOf('.');
  return dot !== -1 && isUnitType(name.slice(dot + 1)) ? name : `${name}.service`;
}

/**
 * Replaces the specifiers `%n`, `%N`, `%p`, `%i` and `%%`, see systemd.unit(5). Others stay as they
 * are, and so does `%i` in a template, which has no instance.
 */
export function expandSpecifiers(value: string, name: string): string {
  if (!value.includes('%')) return value;
  const { stem, prefix, instance, isTemplate } = parseUnitName(name);
  const replacements: Readonly<Record<string, string>> = {
    '%n': name,
    '%N': stem,
    '%p': prefix,
    '%i': isTemplate ? '%i' : (instance ?? ''),
    '%%': '%',
  };
  return value.replace(/%[nNpi%]/g, (specifier) => replacements[specifier] ?? specifier);
}

/** Returns the section of a unit type's own options, like `Timer`, or null if it has none. */
export function sectionOfType(type: string): string | null {
  const hasSection = /^(?:automount|mount|path|service|slice|socket|swap|timer)$/.test(type);
  return hasSection ? type.charAt(0).toUpperCase() + type.slice(1) : null;
}

export function isUnitType(type: string): type is UnitType {
  return unitTypes.some((known) => known === type);
}

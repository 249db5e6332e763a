import { credentialNameProblem, isProxyCredential } from '../model/credential.ts';
import { firstFewSentences } from '../text/first-few.ts';
import { lastOption, optionValues } from './parser.ts';
import type { UnitFile, UnitOption } from './parser.ts';
import { expandSpecifiers, parseUnitName } from './unit-name.ts';

/** A credential of the cluster that a unit file asks for. */
export interface RequestedCredential {
  readonly name: string;
  /** The unit can start without it, as with `SetCredential=` or `EnvironmentFile=-`. */
  readonly isOptional: boolean;
  /** The unit reads it from /run/credstore. If false, systemd also searches other directories. */
  readonly isPath: boolean;
  /**
   * Only `ImportCredential=` or `Secret=` names it. It then counts as optional: systemd starts the
   * unit without it, and podman may have a secret of its own.
   */
  readonly isImported?: true;
  /** A container's `Secret=` names the credential, and other options may do so too. */
  readonly isSecret?: true;
}

interface Mention extends RequestedCredential {
  /** The credential's file name in `$CREDENTIALS_DIRECTORY`, if systemd puts it there. */
  readonly id?: string;
}

/** Whether a unit file may name credentials. This quick test avoids parsing it. */
export function mayRequestCredentials(text: string): boolean {
  return /(?:Load|Import)Credential|\/credstore\/|^[ \t]*Secret[ \t]*=/m.test(text);
}

/**
 * Returns the credentials in `LoadCredential=` without an absolute path, in `ImportCredential=`
 * without a wildcard and in a container's `Secret=`, and those whose path below /run/credstore is
 * in any option. Each comes once, sorted by name. Those of the proxy are left out, so that no unit
 * brings its keys to a machine.
 */
export function namedCredentials(file: UnitFile, unit: string): RequestedCredential[] {
  const found = new Map<string, RequestedCredential>();
  for (const { id: _id, ...mention } of mentionsIn(file, unit)) {
    if (credentialNameProblem(mention.name) !== null || isProxyCredential(mention.name)) continue;
    const known = found.get(mention.name) ?? mention;
    const stricter = strictness(mention) > strictness(known) ? mention : known;
    const isSecret = known.isSecret ?? mention.isSecret;
    found.set(mention.name, isSecret ? { ...stricter, isSecret } : stricter);
  }
  return [...found.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
}

function strictness({ isOptional, isPath, isImported }: RequestedCredential): number {
  return isImported ? -1 : (isOptional ? 0 : 2) + (isPath ? 1 : 0);
}

/** Returns the credential behind each file that systemd puts into `$CREDENTIALS_DIRECTORY`. */
export function loadedCredentials(file: UnitFile, unit: string): Map<string, string> {
  // Imports are entered first, so that `LoadCredential=` overrides them, as it does in systemd.
  const mentions = mentionsIn(file, unit).sort(
    (a, b) => (a.isImported ? 0 : 1) - (b.isImported ? 0 : 1),
  );
  return new Map(mentions.flatMap(({ id, name }) => (id === undefined ? [] : [[id, name]])));
}

/** Returns the credentials that systemd parses as `EnvironmentFile=`. podman has another syntax. */
export function environmentFileCredentials(file: UnitFile, unit: string): string[] {
  return effectiveOptions(file, unit)
    .filter(({ section, name }) => name === 'EnvironmentFile' && execSections.includes(section))
    .flatMap(({ value }) => pathsIn(value, false).map(({ name }) => name))
    .filter((name) => !isProxyCredential(name));
}

/** Warns of credentials that muster cannot supply. The machine may have them nevertheless. */
export function credentialWarnings(file: UnitFile, unit: string): string[] {
  const { isTemplate } = parseUnitName(unit);
  const names = mentionsIn(file, unit)
    .map(({ name }) => name)
    .filter(
      (name) =>
        isProxyCredential(name) ||
        credentialNameProblem(isTemplate ? name.replaceAll('%i', '1') : name) !== null,
    );
  return firstFewSentences([...new Set(names)], (name) => {
    if (isProxyCredential(name))
      return `muster gives ${name} only to the proxy: set the value under another name for this unit`;
    return name.endsWith('*')
      ? `muster supplies no secrets for the wildcard ${name}: name each one that the unit needs from the cluster`
      : `muster cannot supply the secret ${name}: its name may contain only letters, digits, "_.@-" and the specifiers %i, %p, %n and %N`;
  });
}

const execSections: readonly string[] = ['Service', 'Socket', 'Mount', 'Swap'];
/** Matches a /run/credstore path at the start of a word or after a flag, but no mount target. */
const pathPattern =
  /(?<=^|[\s"'=<,(|!@]|file:|file:\/\/)(?<!,(?:dst|destination|target)=)(-[a-zA-Z]?)?(?:\/run|%t)\/credstore\/([^\s"'`:,;|&<>()\\]+)/g;
/** A path in these options may be missing: they test, create or remove it, or use a container. */
const tolerantOptions = /^(?:Condition|Path|Exec$|ExecCondition$|ExecStartPre$|ExecStop)/;

const namingOptions: readonly string[] = ['LoadCredential', 'ImportCredential', 'Secret'];
const imported = { isOptional: true, isPath: false, isImported: true } as const;

function mentionsIn(file: UnitFile, unit: string): Mention[] {
  if (!file.options.some((o) => namingOptions.includes(o.name) || mayRequestCredentials(o.value))) {
    return [];
  }
  const options = effectiveOptions(file, unit);
  const defaults = new Set(
    options.filter((o) => o.name.startsWith('SetCredential')).map((o) => o.value.split(':')[0]),
  );
  const mentions = options.flatMap(({ section, name, value }): Mention[] => {
    if (name === 'ImportCredential') {
      const [source = '', id = source] = value.split(':');
      return execSections.includes(section) ? [{ ...imported, name: source, id }] : [];
    }
    if (!name.startsWith('LoadCredential')) return pathsIn(value, tolerantOptions.test(name));
    if (!execSections.includes(section)) return [];
    const [id = '', ...rest] = value.split(':');
    const source = rest.join(':') || id;
    const isOptional = defaults.has(id);
    if (source.includes('/')) return pathsIn(source, isOptional).map((path) => ({ ...path, id }));
    return name === 'LoadCredential' ? [{ name: source, isOptional, isPath: false, id }] : [];
  });
  const secrets = containerSecrets(file, unit);
  return [...mentions, ...secrets.map((name): Mention => ({ ...imported, name, isSecret: true }))];
}

function pathsIn(value: string, isOptional: boolean): RequestedCredential[] {
  return [...value.matchAll(pathPattern)].map(([, flag, name = '']) => {
    return { name, isOptional: isOptional || flag === '-', isPath: true };
  });
}

/** Applies empty assignments, which remove the values before them, and expands specifiers. */
function effectiveOptions(file: UnitFile, unit: string): UnitOption[] {
  const lists = new Map<string, UnitOption[]>();
  for (const option of file.options.filter(hasEffect)) {
    const key = `${option.section}]${option.name}`;
    const value = expandSpecifiers(option.value.replaceAll('\\\n', ' ').trim(), unit);
    const list = lists.get(key) ?? [];
    list.push({ ...option, value });
    lists.set(key, value === '' ? [] : list);
  }
  return [...lists.values()].flat();
}

/** Whether an option can name a credential. Embedded pods and containers fetch their own. */
function hasEffect({ section, name }: UnitOption): boolean {
  if (section.startsWith('X-')) return /^X-File \S+\.(?:image|volume|network) /.test(section);
  return !/^(?:Description$|Documentation$|InaccessiblePaths$|X-)/.test(name);
}

/**
 * Returns the names in a container's `Secret=` that muster has to supply. It omits secrets that the
 * unit creates itself, and returns none if the unit's podman does not use root's storage.
 */
function containerSecrets(file: UnitFile, unit: string): string[] {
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

export function usesRootsPodman(file: UnitFile): boolean {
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

import { quadletTypeOf } from '@muster/core/quadlet/file-names';
import { embeddedSectionPrefix } from '@muster/core/quadlet/stored-text';
import type { UnitOption } from '@muster/core/unit-file/parser';

type Root = (typeof directoryRoots)[keyof typeof directoryRoots];

/** The kind of a name. For a directory that systemd manages, it is the parent directory. */
export type NameKind =
  'unit' | 'credential' | 'user' | 'container' | 'volume' | 'network' | 'host' | Root;

/** Callbacks that return the replacement for a name in an option. */
export interface Renamer {
  /** Gets the names that a unit creates or occupies. */
  readonly claim: (kind: NameKind, name: string) => string;
  /** Gets the names that may also belong to the machine or to another project. */
  readonly reference: (kind: NameKind, name: string) => string;
}

/** Returns a name as messages print it and as `--share` takes it. */
export function qualifiedName(kind: NameKind | 'port', name: string): string {
  if (kind.startsWith('/')) return `${kind}/${name}`;
  return kind === 'unit' || kind === 'host' ? name : `${kind}:${name}`;
}

const directoryRoots = {
  StateDirectory: '/var/lib',
  CacheDirectory: '/var/cache',
  LogsDirectory: '/var/log',
  RuntimeDirectory: '/run',
  ConfigurationDirectory: '/etc',
} as const;

const rootsBySpelling = new Map<string, Root>([
  ...Object.values(directoryRoots).map((root) => [root, root] as const),
  ['/var/run', '/run'],
  ['%S', '/var/lib'],
  ['%C', '/var/cache'],
  ['%L', '/var/log'],
  ['%t', '/run'],
  ['%E', '/etc'],
]);

const managedPath = new RegExp(
  String.raw`(?:(?<![\w.])|(?<=\s-\w))((${[...rootsBySpelling.keys()].join('|')})/+(?:private/)?)([\w.@%-]+)`,
  'g',
);
const credentialPath = /((?:\/run|%t)\/credstore\/)([\w.@%-]+)/g;

/** Replaces the name in each path such as `/var/lib/NAME` or `%S/NAME`. */
export function renameManagedPaths(
  text: string,
  rename: (root: Root, name: string, index: number) => string,
): string {
  return text.replace(managedPath, (all, start: string, root: string, name: string, at: number) => {
    const kind = rootsBySpelling.get(root);
    return kind === undefined ? all : start + rename(kind, name, at);
  });
}

/** The options whose words are names of units, or patterns for them. */
export const unitListOption =
  /^(?:Unit (?:After|Before|Requires|Requisite|Wants|BindsTo|PartOf|Upholds|Conflicts|On(?:Failure|Success)|Propagates(?:Stop|Reload)To|(?:Stop|Reload)PropagatedFrom|JoinsNamespaceOf)|Install (?:(?:Wanted|Required|Upheld)By|Also)|(?:Timer|Path) Unit|Socket Service|Service Sockets|\w+ Slice|X-Fleet (?:(?:X-Condition)?MachineOf|(?:X-)?Conflicts|Replaces|(?:Avoid|Spread)Units))$/;

/** The options whose values are paths on the machine. */
const pathOption =
  /^(?:\w+ (?:\w+Paths|(?:Working|Root)Directory|PIDFile|EnvironmentFile|Standard\w+|Listen\w+|Symlinks|Path\w+|DirectoryNotEmpty|(?:Condition|Assert)(?:Path|File|Directory)\w+|RequiresMountsFor|Rootfs|Device)|X-Fleet (?:Files|Assets))$/;

const networkModes = /^(?:bridge|default|host|none|ns|pasta|podman|private|slirp4netns)$/;
const word = /(?:[^\s"'\\]|\\(?!\n))+/g;

type Rule = (value: string, renamer: Renamer) => string;

/** Returns a rule that claims the second group of each match, and keeps the first. */
function claims(kind: NameKind, pattern: RegExp): Rule {
  return (value, { claim }) =>
    value.replace(pattern, (_, before: string, name: string) => before + claim(kind, name));
}

function eachWord(rule: Rule): Rule {
  return (value, renamer) => value.replace(word, (each) => rule(each, renamer));
}

const paths: Rule = (value, { reference }) => renameManagedPaths(value, reference);

/** Renames the source of a mount. Its target lies inside the unit or the container, and stays. */
const mountSource: Rule = (source, renamer) => {
  if (/^(?:[/.$]|%[^pnNiIj])/.test(source)) return paths(source, renamer);
  return renamer.claim(source.endsWith('.image') ? 'unit' : 'volume', source);
};

/** Renames a credential, and keeps the id under which the unit reads it. */
const loadedCredential: Rule = (value, renamer) => {
  const [, id = '', source = ''] = /^([^:]*):?(.*)$/s.exec(value) ?? [];
  if (source.includes('/')) return paths(value, renamer);
  const renamed = renamer.claim('credential', source || id);
  return renamed === (source || id) ? value : `${id}:${renamed}`;
};

const containerSecret: Rule = (value, { claim }) => {
  const found = /((?:^|,)source=)([^,]+)/.exec(value) ?? /^()([^,=]+)(?=,|$)/.exec(value);
  const [all = '', before = '', name = ''] = found ?? [];
  const renamed = found === null ? name : claim('credential', name);
  if (renamed === name) return value;
  const target = /(?:^|,)target=/.test(value) ? '' : `,target=${name}`;
  return value.replace(all, () => before + renamed) + target;
};

const network: Rule = (value, { claim }) =>
  value.replace(/^("?(container:)?)([^":]+)/, (all, before: string, joins, name: string) => {
    if (joins !== undefined) return before + claim('container', name);
    return networkModes.test(name) ? all : before + renameQuadletFile(name, claim, 'network');
  });

function renameQuadletFile(name: string, claim: Renamer['claim'], otherwise: NameKind): string {
  const type = quadletTypeOf(name);
  if (type === null) return claim(otherwise, name);
  return claim(type === 'volume' || type === 'network' ? type : 'unit', name);
}

/** The first rule whose pattern matches `SECTION OPTION` applies. */
const rules: readonly (readonly [RegExp, Rule])[] = [
  [unitListOption, eachWord((name, { reference }) => reference('unit', name))],
  [/^Install Alias$/, eachWord((name, { claim }) => claim('unit', name))],
  ...Object.entries(directoryRoots).map(
    ([option, root]) =>
      [
        new RegExp(`^\\w+ ${option}$`),
        eachWord(claims(root, /(^(?:\.\/)*|(?<=^[^:]*):)([^/:]+)/g)),
      ] as const,
  ),
  [
    /^(?:Service|Socket) (?:(?:Socket)?(?:User|Group)|SupplementaryGroups)$/,
    eachWord((name, { reference }) => reference('user', name)),
  ],
  [/^\w+ LoadCredential(?:Encrypted)?$/, loadedCredential],
  [/^Container Secret$/, eachWord(containerSecret)],
  [/^X-Fleet RouteAuth$/, eachWord((name, { claim }) => claim('credential', name))],
  [/^X-Fleet GenerateSecret$/, claims('credential', /^()([\w.@-]+)/g)],
  [/^X-Fleet Route$/, claims('host', /^("?\s*(?:\w+:\/\/)?)([^\s"/]+)/g)],
  [/^X-Fleet RouteRedirectFrom$/, eachWord(claims('host', /^((?:\w+:\/\/)?)([^/]+)/g))],
  [
    /^X-Fleet Check$/,
    (value, { reference }) =>
      value.replace(/(?<=^"?https?:\/\/)[^\s":/]+/, (host) => reference('host', host)),
  ],
  [/^(?:Container ContainerName|Pod PodName)$/, claims('container', /^("?)([^"]+)/g)],
  [/^Volume VolumeName$/, claims('volume', /^("?)([^"]+)/g)],
  [/^Network NetworkName$/, claims('network', /^("?)([^"]+)/g)],
  [/^(?:Container|Pod) Network$/, network],
  [/^(?:Container|Volume) (?:Pod|Image)$/, claims('unit', /^("?)([^"/]+\.(?:pod|image))(?="?$)/g)],
  [
    /^(?:Container|Pod) Volume$/,
    // A volume without a colon is anonymous, and its path lies inside the container.
    (mount, renamer) => mount.replace(/(?<=^"?)[^":]+(?=:)/, (each) => mountSource(each, renamer)),
  ],
  [
    /^Container Mount$/,
    eachWord((mount, renamer) =>
      mount.replace(/(?<=(?:^|,)(?:source|src)=)[^,]+/, (source) =>
        mount.includes('type=image') && !source.endsWith('.image')
          ? source
          : mountSource(source, renamer),
      ),
    ),
  ],
  [pathOption, paths],
];

/** Returns `SECTION OPTION`. An option of an embedded Quadlet file has its section in that file. */
export function optionKey({ section, name }: UnitOption): string {
  const isEmbedded = section.startsWith(embeddedSectionPrefix);
  return `${isEmbedded ? section.split(' ').slice(2).join(' ') : section} ${name}`;
}

/** Passes each name in an option to the renamer, and returns the option with the results. */
export function renameOption<T extends UnitOption>(option: T, renamer: Renamer): T {
  const section = option.section.replace(/(?<=^X-File )\S+/, (file) =>
    renameQuadletFile(file, renamer.claim, 'unit'),
  );
  if (option.value === '') return { ...option, section };
  const key = optionKey(option);
  const [, rule] = rules.find(([pattern]) => pattern.test(key)) ?? [];
  const value = claims('credential', credentialPath)(
    rule?.(option.value, renamer) ?? option.value,
    renamer,
  );
  return { ...option, section, value };
}

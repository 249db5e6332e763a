import type { UnitFile } from '../unit-file/parser.ts';

/**
 * A path that systemd or podman reads on the host, where a unit's destinations are empty. Each is
 * the part of an option's value from `start` to `end`.
 */
export interface HostPath {
  /** The position of the option in `UnitFile.options`. */
  readonly index: number;
  readonly option: string;
  readonly path: string;
  readonly start: number;
  readonly end: number;
  /** It is relative to the file that has the line, and so a source of files. */
  readonly isRelative: boolean;
}

interface Rule {
  /** The first group that matches is the path. */
  readonly pattern: RegExp;
  /** The beginning of a relative path, if other texts are names, as of a volume or of a credential. */
  readonly relative?: RegExp;
  /** Only the last line counts. */
  readonly isSingle?: true;
}

const dots = /^\.\.?(?:\/|$)/;
const credential: Rule = { pattern: /^[^:]+:(.+)$/dg, relative: /^\.\.?\// };
const volume: Rule = { pattern: /^"?([^:"]+):/dg, relative: dots };
const root: Rule = { pattern: /^(.+)$/dg, isSingle: true };

const rules: ReadonlyMap<string, Rule> = new Map([
  ['Service EnvironmentFile', { pattern: /^-?(.+)$/dg }],
  ['Service LoadCredential', credential],
  ['Service LoadCredentialEncrypted', credential],
  ['Service RootDirectory', root],
  ['Service RootImage', root],
  ['Container EnvironmentFile', { pattern: /"([^"]+)"|([^\s"\\]+)/dg }],
  ['Container Volume', volume],
  ['Pod Volume', volume],
  ['Container Mount', { pattern: /(?:^"?|,)(?:source|src)=([^,"]+)/dg, relative: dots }],
  ['Container Image', { pattern: /^"?oci(?:-archive)?:([^:"]+)/dg, isSingle: true }],
]);

/** Returns the paths of the lines that have an effect, in their order. */
export function hostPaths(file: UnitFile): HostPath[] {
  let found: { readonly key: string; readonly path: HostPath }[] = [];
  for (const [index, { section, name, value }] of file.options.entries()) {
    const key = `${section} ${name}`;
    const rule = rules.get(key);
    if (rule === undefined) continue;
    if (value === '' || rule.isSingle) found = found.filter((each) => each.key !== key);
    for (const match of value.matchAll(rule.pattern)) {
      const [start, end] = match.indices?.[1] ?? match.indices?.[2] ?? [0, 0];
      const path = value.slice(start, end);
      const isRelative = (rule.relative ?? /^[^/%$]/).test(path);
      found.push({ key, path: { index, option: name, path, start, end, isRelative } });
    }
  }
  return found.map(({ path }) => path);
}

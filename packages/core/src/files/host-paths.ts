import type { UnitFile } from '../unit-file/parser.ts';

/**
 * A path that systemd or podman resolves on the host, where the unit's `Files=` are not mounted.
 * `start` and `end` locate the path within the option's value.
 */
export interface HostResolvedPath {
  /** The position of the option in `UnitFile.options`. */
  readonly index: number;
  readonly option: string;
  readonly path: string;
  readonly start: number;
  readonly end: number;
  /** The path is relative to the unit file, which makes it an implicit `Files=` source. */
  readonly isRelative: boolean;
}

interface Rule {
  /** The first capture group that matches is the path. */
  readonly pattern: RegExp;
  /** Recognises relative paths, for options that also take names of volumes or credentials. */
  readonly relative?: RegExp;
  /** Only the option's last line takes effect. */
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

/** Returns the host paths in a unit file, in order, without those of overridden lines. */
export function hostPathsInUnitFile(file: UnitFile): HostResolvedPath[] {
  let found: { readonly key: string; readonly path: HostResolvedPath }[] = [];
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

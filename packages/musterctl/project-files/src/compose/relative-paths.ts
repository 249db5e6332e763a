import { join } from 'node:path';
import { tryOrNull } from '@muster/core/runtime/errors';
import type { ComposeProject } from './load-project.ts';
import { volumeKeyOf } from './mounts.ts';
import type { Mount } from './mounts.ts';
import { refuse } from './values.ts';

/** Only the name decides, so that the result is the same on a computer that lacks the file. */
const configurationFile =
  /[^/]\.(?:sh|sql|conf|config|cfg|cnf|ini|toml|ya?ml|xml|properties|template)$|\/Caddyfile$/;
/** These files count as configuration only if they exist, because `./app.js` may also be a volume. */
const sourceFile =
  /\.(?:py|[cm]?[jt]sx?|php|rb|lua|html|css|hcl|vcl)$|\/(?:[\w.-]*(?:config|settings)|package(?:-lock)?)\.json$/;
const configurationFolder =
  /^\/etc\/|^\/usr\/share\/nginx\/html$|\/(?:conf|configs?|init|scripts|src|templates|[\w.-]+\.d)$/;
const dataFile = /\.(?:json|db|sqlite3?)$/;
/** Matches the names of what a program has probably written. */
const dataName =
  /(?:^|[._-])(?:\w*data|db|sqlite3?|rdb|aof|logs?|pid|uploads|storage|backups?|letsencrypt|acme\.json|pem|key)$|^PG_VERSION$/;
const placeholderFile = /^\.(?:gitkeep|keep|gitignore|DS_Store)$/;
const maxConfigurationEntries = 1000;

/**
 * Decides for each relative path whether it is a volume, or is shipped. True means a volume.
 * @param deployedVolumes - the paths that are volumes in the cluster, whatever they contain here
 */
export function classifyRelativePaths(
  project: ComposeProject,
  mounts: readonly Mount[],
  deployedVolumes: readonly string[],
): Map<string, boolean> {
  const relative = mounts.filter(({ source }) => source.startsWith('.'));
  const written = relative
    .filter(({ source, flags }) => !flags.includes('ro') && !configurationFile.test(source))
    .filter((mount) => deployedVolumes.includes(mount.source) || !isConfiguration(project, mount));
  const paths = new Map(relative.map(({ source }) => [source, false]));
  for (const { source } of written) paths.set(source, true);
  project.findings.each(written, (mount) => {
    const { item, source } = mount;
    if (!deployedVolumes.includes(source)) assertEmptyFolder(project, mount);
    const other = [...paths.keys()].find(
      (each) =>
        each !== source &&
        (`${each}/`.startsWith(`${source}/`) ||
          source.startsWith(`${each}/`) ||
          volumeKeyOf(each) === volumeKeyOf(source)),
    );
    if (other !== undefined)
      refuse(item, `${source} becomes a volume, and overlaps with ${other}: use named volumes`);
  });
  return paths;
}

function assertEmptyFolder(project: ComposeProject, { item, source }: Mount): void {
  const path = project.resolve(source);
  const entries = tryOrNull(() => project.tree.list(path));
  const ship = 'add :ro to ship it read-only';
  if (dataFile.test(source) || (entries === null && project.exists(path)))
    refuse(item, `${source} is no folder: ${ship}, or mount a named volume at the folder above`);
  if (entries?.some(({ name }) => !placeholderFile.test(name)))
    refuse(
      item,
      `${source} is writable and has files: ${ship}, or use the named volume ${volumeKeyOf(source)}, which does not get these files`,
    );
}

/** Whether a mount without `:ro` has existing configuration or code, and nothing that suggests data. */
function isConfiguration(project: ComposeProject, { source, target, flags }: Mount): boolean {
  const path = project.resolve(source);
  const names = [source, target].map((each) => each.replace(/.*\//, ''));
  // Many images keep all their state in /config.
  if (target === '/config') return false;
  if (flags.includes('rw') || names.some((name) => dataName.test(name))) return false;
  const entries = tryOrNull(() => project.tree.list(path));
  if (entries === null) return sourceFile.test(source) && project.exists(path);
  if (entries.every(({ name }) => placeholderFile.test(name))) return false;
  const isCode = entries.some(({ name }) => name === 'Dockerfile');
  const isKnown = isCode || [source, target].some((each) => configurationFolder.test(each));
  return isKnown && !mayContainData(project, path);
}

function mayContainData({ tree }: ComposeProject, top: string): boolean {
  const folders = [top];
  let count = 0;
  for (const folder of folders) {
    const entries = tryOrNull(() => tree.list(folder));
    count += entries?.length ?? Infinity;
    if (entries === null || count > maxConfigurationEntries) return true;
    for (const { name, type } of entries) {
      if (dataName.test(name) || /^(?:\.env$|secrets?\b)/.test(name)) return true;
      if (type === 'directory') folders.push(join(folder, name));
    }
  }
  return false;
}

import { dirname, join } from 'node:path';
import { UsageError } from '@muster/core/runtime/command-errors';
import { tryOrNull } from '@muster/core/runtime/errors';
import { musterYamlFileName } from '../directory/file-names.ts';
import type { FileSystemReader } from '../directory/file-tree.ts';
import { listDirectoryLayer } from '../directory/list-layer.ts';

/** The files that one argument adds to a Compose project. */
export interface ComposeLayer {
  readonly folder: string;
  readonly files: readonly string[];
  readonly dotEnv: string | undefined;
  readonly settings: string | undefined;
  /** The override file in the folder. As with Compose's `-f`, naming a file does not read it. */
  readonly override: string | undefined;
}

const fileNames = ['compose.yaml', 'compose.yml', 'docker-compose.yml', 'docker-compose.yaml'];

/**
 * Returns the layers of a Compose project, or null if the paths are not one.
 * @throws {UsageError} if they mix Compose files and unit files
 */
export function findComposeLayers(
  paths: readonly string[],
  tree: FileSystemReader,
): ComposeLayer[] | null {
  const list = (path: string) => tryOrNull(() => tree.list(path).map(({ name }) => name));
  const layers = paths.map((path) => {
    const inside = list(path);
    const isFile = inside === null && /(?<!(?:^|\/)muster)\.ya?ml$/i.test(path);
    const folder = isFile ? dirname(path) : path;
    const names = (isFile ? list(folder) : inside) ?? [];
    const first = (wanted: readonly string[]): string | undefined =>
      wanted.filter((name) => names.includes(name)).map((name) => join(folder, name))[0];
    const override = first(fileNames.map((name) => name.replace('.', '.override.')));
    const files = isFile ? [join(path)] : [first(fileNames) ?? [], override ?? []].flat();
    const [dotEnv, settings] = [first(['.env']), first([musterYamlFileName])];
    return { folder, files, dotEnv, settings, override, isFile };
  });
  if (layers.every(({ files }) => files.length === 0)) return null;
  const other = layers.find(({ folder, files, dotEnv, settings, isFile }) => {
    if (isFile) return false;
    const { units } = listDirectoryLayer(folder, { tree, report() {}, followsAllLinks: false });
    return units.size > 0 || (files[0] ?? dotEnv ?? settings) === undefined;
  });
  if (other === undefined) return layers;
  if (!layers.some(({ isFile }) => isFile)) return null;
  throw new UsageError(
    `${other.folder} is no overlay of a Compose project: name a Compose file, or a directory without unit files that has one, a .env or a ${musterYamlFileName}`,
  );
}

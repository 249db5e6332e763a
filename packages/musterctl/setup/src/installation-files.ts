import { spawnSync } from 'node:child_process';
import { hash } from 'node:crypto';
import {
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  statSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { Header } from 'tar/core/raw';
import { version } from '@muster/core/runtime/version';
import { describeFsError } from '@muster/project-files/disk/file-problem';
import { CommandFailedError, UsageError } from '@muster/cli-base/args/errors';
import type { Host } from './ssh-host.ts';

/** Provides the files from which a host installs muster. */
export interface InstallationFiles {
  /** The version as dpkg has it. */
  readonly version: string;
  readonly architectures: readonly string[];
  /** Returns muster.deb, or the parts for packaging/assemble.sh, by file name. */
  filesFor(architecture: string): ReadonlyMap<string, Buffer>;
}

/** The first host reads the package's fields, because this computer may have no dpkg. */
export async function givenPackage(path: string, reader: Host): Promise<InstallationFiles> {
  let deb: Buffer;
  try {
    deb = readFileSync(path);
  } catch (cause) {
    throw new UsageError(`cannot read ${path}: ${describeFsError(cause).text}`, { cause });
  }
  const control = await reader.read('package-fields', { input: deb.subarray(0, 1 << 20) });
  const field = (name: string): string =>
    new RegExp(`^${name}: (\\S+)`, 'm').exec(control)?.[1] ?? '';
  if (field('Package') !== 'muster')
    throw new UsageError(`${path} is not muster's .deb: "npm run package -- deb" builds that`);
  const files = new Map([['muster.deb', deb]]);
  return {
    version: field('Version'),
    architectures: [field('Architecture')],
    filesFor: () => files,
  };
}

/**
 * Takes the files of the checkout or npm package that this musterctl runs from.
 * @param scratch - a directory for downloads
 */
export function ownPackage(scratch: string, say: (line: string) => void): InstallationFiles {
  const root = dirname(dirname(realpathSync(process.argv[1] ?? '')));
  if (!existsSync(join(root, 'packaging/assemble.sh'))) {
    throw new UsageError(
      "this musterctl cannot make the package for the hosts: name a .deb with --package, or install muster's npm package",
    );
  }
  const files = new Map<string, ReadonlyMap<string, Buffer>>();
  const gather = (architecture: string): ReadonlyMap<string, Buffer> => {
    const name = `node-linux-${architecture === 'amd64' ? 'x64' : architecture}`;
    const pins = readFileSync(join(root, 'packaging/downloads'), 'utf8').split(/\r?\n/);
    const [, pinned, integrity = ''] =
      pins.find((line) => line.startsWith(`${name} `))?.split(' ') ?? [];
    say(`Getting Node.js ${pinned} for ${architecture}`);
    const node = downloadFromNpm(`${name}@${pinned}`, integrity, scratch);
    return new Map([
      ['node.tgz', node],
      ['source.tgz', packSource(root)],
    ]);
  };
  return {
    version: version.replace('-', '~'),
    architectures: ['amd64', 'arm64'],
    filesFor: (architecture) => files.getOrInsertComputed(architecture, () => gather(architecture)),
  };
}

/** npm knows the user's registry and proxy, and keeps the download in its cache. */
export function downloadFromNpm(spec: string, integrity: string, scratch: string): Buffer {
  const cwd = mkdtempSync(join(scratch, 'npm-'));
  const args = ['pack', '--prefer-offline', '--ignore-scripts', '--loglevel=error', spec];
  const shell = process.platform === 'win32';
  const { status, stderr, error } = spawnSync('npm', args, {
    cwd,
    shell,
    encoding: 'utf8',
    timeout: 30 * 60_000,
  });
  const [file] = readdirSync(cwd);
  if (status !== 0 || file === undefined) {
    const why = error?.message ?? stderr.trim();
    throw new CommandFailedError(`npm cannot get ${spec}, so use --package: ${why}`);
  }
  const content = readFileSync(join(cwd, file));
  const found = `sha512-${hash('sha512', content, 'base64')}`;
  if (found === integrity) return content;
  throw new CommandFailedError(
    `${spec} has the checksum ${found}, but muster expects ${integrity}`,
  );
}

/** Packs the files that packaging/tree.sh needs. */
function packSource(root: string): Buffer {
  const below = (folder: string): string[] =>
    readdirSync(join(root, folder), { recursive: true, encoding: 'utf8' }).map(
      (name) => `${folder}/${name.replaceAll('\\', '/')}`,
    );
  const paths = [
    'LICENSE',
    ...['README', 'CHANGELOG', 'SECURITY'].map((name) => `${name}.md`),
    ...['LICENSES.txt', 'musterctl.cjs', 'musterd.cjs'].map((name) => `dist/${name}`),
    ...['docs', 'units', 'packaging'].flatMap(below),
  ];
  const entries = paths
    .filter((path) => statSync(join(root, path)).isFile())
    .flatMap((path) => {
      const content = readFileSync(join(root, path));
      // Windows has no executable bit.
      const mode = content.toString('latin1', 0, 2) === '#!' ? 0o755 : 0o644;
      const header = Buffer.alloc(512);
      new Header({ path, size: content.length, mtime: new Date(0), type: 'File', mode }).encode(
        header,
      );
      return [header, content, Buffer.alloc(-content.length & 511)];
    });
  return gzipSync(Buffer.concat([...entries, Buffer.alloc(1024)]));
}

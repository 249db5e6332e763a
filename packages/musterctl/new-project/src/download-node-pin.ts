import { createHash } from 'node:crypto';
import satisfies from 'semver/functions/satisfies.js';
import { tryOrNull } from '@muster/core/runtime/errors';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import { download } from '@muster/artifacts/files/download';
import { FileSourceError } from '@muster/artifacts/files/local-bundle';
import { SpoolFile } from '@muster/files/sources/spool';
import { TransferProgress } from '@muster/cli-base/output/transfer-progress';
import type { Terminal } from '@muster/cli-base/output/terminal';
import { knownNpmFor, nodePackages, npmRegistry, tarballUrl } from './node-pin.ts';
import type { NodePin, PinnedPackage } from './node-pin.ts';

/** The npm registry's list of the versions of a package. */
type Releases = Readonly<Record<string, { readonly dist?: { readonly integrity?: string } }>>;

/**
 * Pins the newest Node.js in a range, and the newest npm of the major version that suits it.
 * @param known - packages that need not be downloaded to learn their checksums
 * @throws {CommandFailedError}
 */
export async function downloadNodePin(
  range: string,
  known: NodePin,
  terminal: Terminal,
): Promise<NodePin> {
  const releases = new Map<string, Releases>();
  for (const name of [...nodePackages.keys(), 'npm'])
    releases.set(name, await readReleases(name, terminal));

  const newest = (names: readonly string[], wanted: string): string => {
    const lists = names.map((name) => releases.get(name) ?? {});
    const version = versionsInAll(lists, wanted).at(-1);
    if (version !== undefined) return version;

    const [, major] = /^(\d+)\.[\d.]+$/.exec(wanted) ?? [];
    const [next] = major === undefined ? [] : versionsInAll(lists, `>${wanted} ${major}`);
    const remedy = next
      ? `take the next release with --node ${next}`
      : 'choose another with --node';
    throw new CommandFailedError(
      `the registry has no version ${wanted} of ${names.join(' and ')}: ${remedy}`,
    );
  };
  const node = newest([...nodePackages.keys()], range);
  const npm = newest(['npm'], `^${knownNpmFor(node).version}`);

  const pin: PinnedPackage[] = [];
  for (const [name, ofPackage] of releases) {
    const version = name === 'npm' ? npm : node;
    const sha256 =
      known.find((each) => each.name === name && each.version === version)?.sha256 ??
      (await computeChecksum(tarballUrl({ name, version }), ofPackage[version], terminal));
    pin.push({ name, version, sha256 });
  }
  return pin;
}

/** Returns the oldest first. The package of one architecture may be published later, or never. */
function versionsInAll(lists: readonly Releases[], range: string): string[] {
  return Object.keys(lists[0] ?? {})
    .filter((version) => /^\d+\.\d+\.\d+$/.test(version))
    .filter((version) => lists.every((list) => version in list))
    .filter((version) => satisfies(version, range))
    .toSorted((a, b) => a.localeCompare(b, 'en', { numeric: true }));
}

async function readReleases(name: string, terminal: Terminal): Promise<Releases> {
  const url = `${npmRegistry}/${name}`;
  const text = Buffer.concat([...(await get(url, terminal)).read()]).toString();
  const releases: Releases | null | undefined = tryOrNull(() => JSON.parse(text).versions);
  if (releases) return releases;
  throw new CommandFailedError(`${url} did not answer with a list of versions: try again later`);
}

/** The registry publishes only a SHA-512, and `Files=` needs a SHA-256. */
async function computeChecksum(
  url: string,
  release: Releases[string] | undefined,
  terminal: Terminal,
): Promise<string> {
  const file = await get(url, terminal);
  const hash = createHash('sha512');
  for (const piece of file.read()) hash.update(piece);

  if (release?.dist?.integrity === `sha512-${hash.digest('base64')}`) return file.sha256;
  throw new CommandFailedError(
    `${url} does not have the checksum that the registry lists for it, so nothing was written`,
  );
}

async function get(url: string, terminal: Terminal): ReturnType<typeof download> {
  const progress = new TransferProgress(terminal);
  try {
    return await download(url, { label: url, spool: new SpoolFile(), progress, signal: undefined });
  } catch (cause) {
    if (!(cause instanceof FileSourceError)) throw cause;
    throw new CommandFailedError(cause.reasons.join('\n'), { cause });
  } finally {
    progress.close();
  }
}

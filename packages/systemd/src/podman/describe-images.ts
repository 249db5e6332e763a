import { randomBytes } from 'node:crypto';
import { mkdir, rm, writeFile } from 'node:fs/promises';
import { join, posix } from 'node:path';
import type { ImageDescription, ImageQuery } from '@muster/core/interfaces/containers';
import {
  hasLocalTransport,
  isLocalImage,
  isRegistryTag,
  neededImages,
} from '@muster/core/quadlet/images';
import type { NeededImage } from '@muster/core/quadlet/images';
import { imagePinsOf, imageRepositoryOf, withImagePins } from '@muster/core/quadlet/pinned-images';
import { ImagePullError } from '@muster/core/runtime/errors';
import { parseUnitFile } from '@muster/core/unit-file/parser';
import type { ProgramResult } from '../programs/run-program.ts';
import type { ImageToPull } from './image-pulls.ts';
import type { RunPodman } from './inspect-container.ts';

interface ImageStore {
  /** musterd's runtime directory. */
  readonly directory: string;
  readonly specifiers: Readonly<Record<string, string>>;
  readonly podman: RunPodman;
  /** Runs podman beside its other commands, and kills it after a few seconds. */
  readonly probe: (...args: string[]) => Promise<ProgramResult>;
  /** The results of `digestInRegistry`, which save a sync of a refused commit from a registry's rate limit. */
  readonly confirmedDigests: Map<string, { readonly digest: string; readonly until: number }>;
  /** Returns a monotonic time in ms. */
  readonly now: () => number;
  readonly has: (image: NeededImage) => Promise<boolean>;
  readonly pull: (image: ImageToPull) => Promise<void>;
  /** Runs pulls, and records the image whose name they return, so that it is removed once unused. */
  readonly track: (image: NeededImage, pulls: () => Promise<string>) => Promise<void>;
}

/** A registry's cleanup may delete an image whose tag has moved, so a confirmation expires. */
const confirmedMs = 10 * 60_000;

interface Inspected {
  readonly Id: string;
  readonly Digest: string;
  readonly RepoDigests: readonly string[];
  readonly Config?: { readonly Volumes?: object };
}

/** Implements `ImageInspector`. */
export async function describeImages(
  store: ImageStore,
  query: ImageQuery,
): Promise<ImageDescription[]> {
  const stored = parseUnitFile(query.file);
  const file = query.pull ? { options: withImagePins(stored.options, []) } : stored;
  const descriptions: ImageDescription[] = [];
  for (const needed of neededImages(file, query.unit, store.specifiers)) {
    const { source, name } = needed;
    if (hasLocalTransport(needed) || (query.withDigests && !isRegistryTag(needed))) continue;
    const isPresent = await store.has(needed);
    if (isLocalImage(needed) && !isPresent) continue;
    await withLogin(store, needed, query, async (image) => {
      if (!isPresent && query.withDigests) await assertRegistryAnswers(store, image);
      if (!isPresent) await store.track(image, () => store.pull(image).then(() => source));
      const current = await inspect(store, image, name);
      const canMove = query.pull && isRegistryTag(needed);
      const pinned = imagePinsOf(stored).find(({ tag }) => tag === source)?.digest;
      const newest = canMove ? await pullNewest(store, image, current.Id, pinned) : null;
      const digest = query.withDigests
        ? await digestInRegistry(store, image, current)
        : newest?.Digest;
      const { Id: id, Config } = newest ?? current;
      const volumes = Object.keys(Config?.Volumes ?? {}).map((path) => posix.resolve('/', path));
      descriptions.push({
        source,
        id,
        volumes,
        isNew: id !== current.Id,
        ...(digest && { digest }),
      });
    });
  }
  return descriptions;
}

/** Returns the digest under which all machines can pull an image that this one has. */
async function digestInRegistry(store: ImageStore, image: NeededImage, found: Inspected) {
  const key = `${image.source} ${found.Id}`;
  const known = store.confirmedDigests.get(key);
  if (known !== undefined && store.now() < known.until) return known.digest;
  await assertRegistryAnswers(store, image);
  // A passing failure with the index must not pin the image of this machine's architecture.
  const all = digestsOf(found);
  const references = (all.length > 1 ? all.slice(0, -1) : all).map(
    (each) => `${imageRepositoryOf(image.source)}@${each}`,
  );
  const digest = (await pullFirst(store, image, references)).replace(/.*@/, '');
  store.confirmedDigests.set(key, { digest, until: store.now() + confirmedMs });
  return digest;
}

/** A pull has no timeout, and repeats a failed connection. Any answer will do, also an error. */
async function assertRegistryAnswers({ probe }: ImageStore, image: NeededImage): Promise<void> {
  const { status, errorText } = await probe(...manifestCommand(image, image.source));
  if (status === null || (status !== 0 && errorText.includes('dial tcp')))
    throw new ImagePullError(`the registry of ${image.source} does not answer`);
}

function manifestCommand({ globalArgs, pullArgs }: NeededImage, name: string): string[] {
  const login = pullArgs.filter((each) => /^--(?:authfile|tls-verify)=/.test(each));
  return [...globalArgs, 'manifest', 'inspect', ...login, '--', name];
}

/** `Digest` stands for one architecture, so that of the index comes first. */
function digestsOf({ Digest, RepoDigests }: Inspected): string[] {
  const all = RepoDigests.map((each) => each.replace(/.*@/, ''));
  return [...new Set([...all.filter((each) => each !== Digest), Digest])];
}

/**
 * Pulls the image that a tag names in its registry, and leaves the tag on the current image: a unit
 * without a pin must not get the new one from a mere plan. The pull's own service moves the tag
 * back, so this also holds if musterd dies.
 * @param pinned - the digest to prefer, if the image has several
 */
async function pullNewest(
  store: ImageStore,
  image: NeededImage,
  currentId: string,
  pinned: string | undefined,
): Promise<Inspected> {
  const repository = imageRepositoryOf(image.source);
  const temporary = `${repository}:muster-${randomBytes(6).toString('hex')}`;
  const tagCommand = (...names: string[]): string =>
    ['podman', ...image.globalArgs, 'tag', '--', ...names]
      .map((word) => JSON.stringify(word))
      .join(' ');
  const commands = [
    `ExecStartPost=${tagCommand(image.source, temporary)}`,
    `ExecStopPost=${tagCommand(currentId, image.source)}`,
  ];
  let reference = '';
  await store.track(image, async () => {
    await store.pull({ ...image, commands });
    try {
      const pulled = await inspect(store, image, temporary);
      const known = digestsOf(pulled);
      const candidates = [...new Set([...known.filter((each) => each === pinned), ...known])];
      const digests = await preferCurrentDigestOfTag(store, image, candidates, pulled.Digest);
      reference = await pullFirst(
        store,
        image,
        digests.map((each) => `${repository}@${each}`),
      );
      return reference;
    } finally {
      await store.podman(...image.globalArgs, 'untag', '--', temporary, temporary);
    }
  });
  return { ...(await inspect(store, image, reference)), Digest: reference.replace(/.*@/, '') };
}

/**
 * podman keeps the digest of each index from which it has pulled an image, and does not say which
 * came last. If only the images for other processors have changed, it has several. So this compares
 * their contents with the index that the tag names now. It keeps the order if podman cannot show
 * that, as for a tag without an index.
 * @param ofImage - the digest that stands for this machine's architecture alone
 */
async function preferCurrentDigestOfTag(
  { podman }: ImageStore,
  image: NeededImage,
  digests: readonly string[],
  ofImage: string,
): Promise<readonly string[]> {
  const indexes = digests.filter((each) => each !== ofImage);
  if (indexes.length < 2) return digests;

  const { source } = image;
  const read = (name: string) => podman(...manifestCommand(image, name)).catch(() => null);
  const current = await read(source);
  if (current === null) return digests;

  for (const digest of indexes) {
    if ((await read(`${imageRepositoryOf(source)}@${digest}`)) === current)
      return [digest, ...digests.filter((each) => each !== digest)];
  }
  return digests;
}

/** podman also lists digests from other registries, so only a pull shows which one all machines can get. */
async function pullFirst(
  store: ImageStore,
  image: NeededImage,
  [source = '', ...others]: readonly string[],
): Promise<string> {
  try {
    await store.pull({ ...image, source });
    return source;
  } catch (error) {
    if (!(error instanceof ImagePullError) || others.length === 0) throw error;
    return pullFirst(store, image, others);
  }
}

async function inspect(
  { podman }: ImageStore,
  { globalArgs }: NeededImage,
  name: string,
): Promise<Inspected> {
  const [found]: [Inspected] = JSON.parse(
    await podman(...globalArgs, 'image', 'inspect', '--', name),
  );
  return found;
}

/** Provides the registry's login in a temporary file, because the unit's secrets may not be here yet. */
async function withLogin(
  { directory }: ImageStore,
  image: NeededImage,
  { logins = [] }: ImageQuery,
  use: (image: NeededImage) => Promise<void>,
): Promise<void> {
  const login = logins.find(({ name }) =>
    image.pullArgs.includes(`--authfile=/run/credstore/${name}`),
  );
  if (login === undefined) return use(image);
  const path = join(directory, 'pulls', `login-${randomBytes(6).toString('hex')}`);
  await mkdir(join(directory, 'pulls'), { recursive: true, mode: 0o700 });
  try {
    await writeFile(path, login.value, { mode: 0o600 });
    await use({ ...image, pullArgs: [...image.pullArgs, `--authfile=${path}`] });
  } finally {
    await rm(path, { force: true });
  }
}

import { randomBytes } from 'node:crypto';
import { mkdir, rm, writeFile } from 'node:fs/promises';
import { join, posix } from 'node:path';
import type { ImageDescription, ImageQuery } from '@muster/core/interfaces/containers';
import { neededImages } from '@muster/core/quadlet/images';
import type { NeededImage } from '@muster/core/quadlet/images';
import { imagePinsOf, imageRepositoryOf, withImagePins } from '@muster/core/quadlet/pinned-images';
import { ImagePullError } from '@muster/core/runtime/errors';
import { parseUnitFile } from '@muster/core/unit-file/parser';
import type { ImageToPull } from './image-pulls.ts';
import type { RunPodman } from './inspect-container.ts';

interface ImageStore {
  /** musterd's runtime directory. */
  readonly directory: string;
  readonly specifiers: Readonly<Record<string, string>>;
  readonly podman: RunPodman;
  readonly has: (image: NeededImage) => Promise<boolean>;
  readonly pull: (image: ImageToPull) => Promise<void>;
  /** Runs pulls, and records the image whose name they return, so that it is removed once unused. */
  readonly track: (image: NeededImage, pulls: () => Promise<string>) => Promise<void>;
}

interface Inspected {
  readonly Id: string;
  readonly Digest: string;
  readonly RepoDigests: readonly string[];
  readonly Config?: { readonly Volumes?: object };
}

const localTransport = /^(?:oci|dir|(?:oci|docker)-archive|docker-daemon|containers-storage):/;

/** Implements `ImageInspector`. */
export async function describeImages(
  store: ImageStore,
  query: ImageQuery,
): Promise<ImageDescription[]> {
  const stored = parseUnitFile(query.file);
  const file = query.pull ? { options: withImagePins(stored.options, []) } : stored;
  const descriptions: ImageDescription[] = [];
  for (const needed of neededImages(file, query.unit, store.specifiers)) {
    const { source, name, policy } = needed;
    if (localTransport.test(source)) continue;
    const isLocal = policy === 'never' || /^(?:localhost\/|(?:sha256:)?[0-9a-f]{64}$)/.test(source);
    const isPresent = await store.has(needed);
    if (isLocal && !isPresent) continue;
    await withLogin(store, needed, query, async (image) => {
      if (!isPresent) await store.track(image, () => store.pull(image).then(() => source));
      const current = await inspect(store, image, name);
      const canMove = query.pull && !isLocal && name === source && !source.includes('@');
      const pinned = imagePinsOf(stored).find(({ tag }) => tag === source)?.digest;
      const newest = canMove ? await pullNewest(store, image, current.Id, pinned) : null;
      const { Id: id, Config } = newest ?? current;
      const volumes = Object.keys(Config?.Volumes ?? {}).map((path) => posix.resolve('/', path));
      descriptions.push({
        source,
        id,
        volumes,
        isNew: id !== current.Id,
        ...(newest && { digest: newest.Digest }),
      });
    });
  }
  return descriptions;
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
      const { Digest, RepoDigests } = await inspect(store, image, temporary);
      const all = RepoDigests.map((each) => each.replace(/.*@/, ''));
      // `Digest` stands for one architecture, so that of the index comes first.
      const known = [...all.filter((each) => each !== Digest), Digest];
      const candidates = [...new Set([...known.filter((each) => each === pinned), ...known])];
      const digests = await preferCurrentDigestOfTag(store, image, candidates, Digest);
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
  { source, globalArgs, pullArgs }: NeededImage,
  digests: readonly string[],
  ofImage: string,
): Promise<readonly string[]> {
  const indexes = digests.filter((each) => each !== ofImage);
  if (indexes.length < 2) return digests;

  const login = pullArgs.filter((each) => /^--(?:authfile|tls-verify)=/.test(each));
  const read = (name: string) =>
    podman(...globalArgs, 'manifest', 'inspect', ...login, '--', name).catch(() => null);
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

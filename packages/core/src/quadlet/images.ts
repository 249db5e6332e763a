import { lastOption, optionValues } from '../unit-file/parser.ts';
import type { UnitFile } from '../unit-file/parser.ts';
import { expandSpecifiers } from '../unit-file/unit-name.ts';
import { resolveImagePins } from './pinned-images.ts';
import {
  followQuadletRefs,
  isPodmanTrue,
  lastOptionUnquoted,
  quadletTypeIn,
  splitEmbedded,
  unquote,
} from './stored-text.ts';

/** An image that has to be on the machine before a unit starts. */
export interface NeededImage {
  /** The image reference to pull. */
  readonly source: string;
  /** The name under which the image is stored on the machine. */
  readonly name: string;
  /** As in `Pull=`: `missing`, `always`, `newer` or `never`. */
  readonly policy: string;
  /** The arguments that go before podman's subcommand. */
  readonly globalArgs: readonly string[];
  /** Options of `podman image pull`. */
  readonly pullArgs: readonly string[];
  /** Lines `Environment=…` and `EnvironmentFile=…`, which may name a proxy, for example. */
  readonly environment: readonly string[];
}

const pullOptions = {
  AllTags: '--all-tags',
  Arch: '--arch',
  AuthFile: '--authfile',
  CertDir: '--cert-dir',
  Creds: '--creds',
  DecryptionKey: '--decryption-key',
  OS: '--os',
  Retry: '--retry',
  RetryDelay: '--retry-delay',
  TLSVerify: '--tls-verify',
  Variant: '--variant',
};

/**
 * Returns the images to pull before a unit starts. It omits those whose names only systemd can
 * expand and those of another user, which podman pulls when the container starts.
 * @param specifiers - the values of machine-dependent specifiers, such as `%h`
 */
export function neededImages(
  file: UnitFile,
  unit: string,
  specifiers: Readonly<Record<string, string>> = {},
): NeededImage[] {
  if (lastOption(file, 'Service', 'User') !== null) return [];
  const expand = (text: string): string =>
    text.replace(/%./g, (each) => specifiers[each] ?? expandSpecifiers(each, unit));
  const { own, embedded } = splitEmbedded(resolveImagePins(file));
  const ownImage = readImage(own, expand);
  // An embedded pod or container is a unit of its own, which pulls its own images.
  const named = followQuadletRefs(own, (name) =>
    /\.(?:image|volume)$/.test(name) ? embedded.get(name) : undefined,
  );
  const images = named.has(ownImage.source) ? [] : [ownImage];
  for (const [name, part] of named) {
    if (part === undefined || !name.endsWith('.image')) continue;
    const image = readImage(part, expand);
    // With `Pull=never` the container leaves the pull to its .image file.
    const isRenewed = name === ownImage.source && ['always', 'newer'].includes(ownImage.policy);
    images.push(isRenewed ? { ...image, policy: ownImage.policy } : image);
  }
  return images.filter(({ source }) => source !== '' && !/[$%]/.test(source));
}

/** Whether the image comes from a file or from another program's store. */
export function hasLocalTransport({ source }: NeededImage): boolean {
  return /^(?:oci|dir|(?:oci|docker)-archive|docker-daemon|containers-storage):/.test(source);
}

/** Whether the image is never pulled, so that a machine either has it or not. */
export function isLocalImage({ source, policy }: NeededImage): boolean {
  return policy === 'never' || /^(?:localhost\/|(?:sha256:)?[0-9a-f]{64}$)/.test(source);
}

/** Whether the image is named by a tag in a registry, for which a digest can stand. */
export function isRegistryTag(image: NeededImage): boolean {
  const { source, name } = image;
  return (
    !hasLocalTransport(image) && !isLocalImage(image) && name === source && !source.includes('@')
  );
}

function readImage(file: UnitFile, expand: (text: string) => string): NeededImage {
  const section = quadletTypeIn(file) === 'image' ? 'Image' : 'Container';
  const all = (option: string): string[] => optionValues(file, section, option).map(expand);
  const last = (option: string): string | undefined => all(option).map(unquote).at(-1);
  const args = all('PodmanArgs').flatMap(splitArguments);
  const source = last('Image') ?? '';
  return {
    source,
    name: last('ImageTag') ?? source,
    policy: argumentValue(args, '--pull') ?? last('Pull') ?? last('Policy') ?? 'missing',
    globalArgs: [
      ...all('ContainersConfModule').map((module) => `--module=${module}`),
      ...all('GlobalArgs').flatMap(splitArguments),
    ],
    pullArgs: [
      ...Object.entries(pullOptions).flatMap(([option, flag]) => {
        const value = last(option);
        if (value === undefined) return [];
        return `${flag}=${isSwitch(flag) ? isPodmanTrue(value) : value}`;
      }),
      ...(section === 'Image' ? args : pullArgumentsAmong(args)),
    ],
    environment: ['Environment', 'EnvironmentFile'].flatMap((option) =>
      optionValues(file, 'Service', option).map((value) => `${option}=${expand(value)}`),
    ),
  };
}

/** Picks those arguments of `podman run` that also apply to `podman image pull`. */
function pullArgumentsAmong(args: readonly string[]): string[] {
  return [...Object.values(pullOptions), '--platform'].flatMap((flag) => {
    const value = argumentValue(args, flag);
    return value === undefined ? [] : `${flag}=${value}`;
  });
}

/** Returns the platform that options of `podman image pull` ask for, such as `linux/arm64`. */
export function requestedPlatformOf(pullArgs: readonly string[]): string | undefined {
  const architecture = argumentValue(pullArgs, '--arch');
  return argumentValue(pullArgs, '--platform') ?? (architecture && `linux/${architecture}`);
}

/** Returns the PATH of `Image=build:PATH`, or null. `build:1` is an ordinary image with a tag. */
export function dockerfileSourceOf(file: UnitFile): string | null {
  return /^build:([./].*)$/.exec(lastOptionUnquoted(file, 'Container', 'Image'))?.[1] ?? null;
}

function argumentValue(args: readonly string[], flag: string): string | undefined {
  const at = args.findLastIndex((arg) => arg === flag || arg.startsWith(`${flag}=`));
  if (args[at] !== flag) return args[at]?.slice(flag.length + 1);
  return isSwitch(flag) ? 'true' : args[at + 1];
}

function isSwitch(flag: string): boolean {
  return flag === '--tls-verify' || flag === '--all-tags';
}

/** Splits at white space outside of single or double quotes, and removes the quotes. */
export function splitArguments(line: string): string[] {
  return (line.match(/(?:"[^"]*"|'[^']*'|\S)+/g) ?? []).map((word) =>
    word.replace(/"([^"]*)"|'([^']*)'/g, '$1$2'),
  );
}

/** Matches an image's ID, and a name that begins with a registry or with one of podman's transports. */
const qualifiedImage =
  /^(?:(?:sha256:)?[0-9a-f]{64}$|localhost\/|[^/]*[.:%][^/]*\/|(?:oci|dir|(?:oci|docker)-archive|docker-daemon|containers-storage):)/;

/** Adds Docker Hub to a name without a registry, as Docker does. */
export function qualifiedImageName(image: string): string {
  if (qualifiedImage.test(image)) return image;
  return `docker.io/${image.includes('/') ? '' : 'library/'}${image}`;
}

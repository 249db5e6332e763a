import { lastOption, optionValues } from '../unit-file/parser.ts';
import type { UnitFile } from '../unit-file/parser.ts';
import { splitArguments } from './images.ts';
import { isPodmanTrue, lastOptionUnquoted, splitEmbedded, unquote } from './stored-text.ts';

/** A host path or volume that a container writes to, and that outlasts the container. */
export interface WritableMount {
  /** The option or argument that mounts it, up to the source: `Volume=dbdata`. */
  readonly option: string;
  /** A path, or the name of a volume. Specifiers are not expanded. */
  readonly source: string;
}

/** These file systems are in memory, or on another machine. */
const notLocal = /^(?:tmpfs|ramfs|nfs4?|cifs|smb3|ceph|glusterfs)$/;

/**
 * Returns the writable mounts of a Quadlet file. Anonymous volumes do not count, because podman
 * removes them with the container. The volumes of a pod belong to the pod's own unit.
 */
export function writableQuadletMounts(file: UnitFile): WritableMount[] {
  const { own, embedded } = splitEmbedded(file);
  const values = (option: string): string[] =>
    ['Container', 'Pod'].flatMap((section) => optionValues(own, section, option));
  const mounts = [
    ...values('Volume').flatMap((value) => volumeMount('Volume=', unquote(value))),
    ...values('Mount')
      .flatMap(splitArguments)
      .flatMap((value) => typedMount('Mount=', value)),
    ...rootMount(own),
    ...argumentMounts(values('PodmanArgs').flatMap(splitArguments), 'PodmanArgs='),
  ];
  return mounts.flatMap((mount) => {
    const volume = embedded.get(mount.source);
    const source = volume === undefined ? mount.source : volumeSource(mount.source, volume);
    return source === null ? [] : [{ ...mount, source }];
  });
}

/** Returns the writable mounts of a command line that runs docker or podman itself. */
export function dockerRunWritableMounts(command: string): WritableMount[] {
  const start = /\b(docker|podman)\s(?:[^;&|]{0,200}?\s)?(?:run|create)\s/.exec(command);
  if (start === null) return [];
  return argumentMounts(splitArguments(command.slice(start.index)), `${start[1]} `);
}

function argumentMounts(args: readonly string[], prefix: string): WritableMount[] {
  return args.flatMap((arg, i) => {
    const [, flag, attached] = /^(--volume|--mount|-v)(?:=(.*))?$/s.exec(arg) ??
      /^(-v)(.+)$/s.exec(arg) ?? [arg];
    if (flag === undefined) return [];
    const read = flag === '--mount' ? typedMount : volumeMount;
    return read(`${prefix}${flag} `, attached ?? args[i + 1] ?? '');
  });
}

/** Reads `SOURCE:TARGET[:OPTIONS]`. With the option `O`, what the container writes is discarded. */
function volumeMount(prefix: string, value: string): WritableMount[] {
  const [source = '', target = '', list = ''] = value.split(':');
  if (source === '' || !/^[/%$]/.test(target)) return [];
  const options = list.split(',');
  const upper = options.find((each) => each.startsWith('upperdir='));
  if (upper !== undefined) return [{ option: prefix + source, source: upper.replace(/.*?=/, '') }];
  if (options.includes('ro') || options.includes('O')) return [];
  return [{ option: prefix + source, source }];
}

/** Reads `type=TYPE,source=SOURCE,…`. */
function typedMount(prefix: string, value: string): WritableMount[] {
  const fields = new Map(
    value.split(',').map((field) => {
      const [key = '', ...rest] = field.split('=');
      return [key, rest.length === 0 ? 'true' : rest.join('=')];
    }),
  );
  const source = fields.get('source') ?? fields.get('src') ?? '';
  const isKept = ['volume', 'bind', 'glob'].includes(fields.get('type') ?? 'volume');
  const isReadOnly =
    isPodmanTrue(fields.get('ro')) ||
    isPodmanTrue(fields.get('readonly')) ||
    fields.get('rw') === 'false';
  return source === '' || !isKept || isReadOnly ? [] : [{ option: prefix + source, source }];
}

function rootMount(file: UnitFile): WritableMount[] {
  const [source = '', ...options] = lastOptionUnquoted(file, 'Container', 'Rootfs').split(':');
  const isReadOnly = isPodmanTrue(lastOption(file, 'Container', 'ReadOnly'));
  if (source === '' || isReadOnly || options.includes('O')) return [];
  return [{ option: `Rootfs=${source}`, source }];
}

/** Returns the path or volume name of a `.volume` file. Null unless it is local and writable. */
function volumeSource(name: string, volume: UnitFile): string | null {
  const last = (option: string): string => lastOptionUnquoted(volume, 'Volume', option);
  if (notLocal.test(last('Type')) || last('Device') === 'tmpfs') return null;
  if (last('Options').split(',').includes('ro')) return null;
  // A block device falls back to the volume name, since /dev paths are dropped as system paths.
  if (/^\/(?!dev\/)/.test(last('Device'))) return last('Device');
  return last('VolumeName') || `systemd-${name.replace(/\.volume$/, '')}`;
}

/** Returns where root's podman keeps the files of a named volume, unless it is configured otherwise. */
export function podmanVolumePath(volume: string): string {
  return `/var/lib/containers/storage/volumes/${volume}/_data`;
}

import { mkdir, mkdtempDisposable, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { neededImages } from '@muster/core/quadlet/images';
import type { NeededImage } from '@muster/core/quadlet/images';
import type { Mutex } from '@muster/core/runtime/concurrency';
import { lastOption } from '@muster/core/unit-file/parser';
import type { UnitFile } from '@muster/core/unit-file/parser';
import { replaceFile } from '../files/replace-file.ts';
import type { RunPodman } from './inspect-container.ts';

/** An image's `HEALTHCHECK`. The times are in nanoseconds. */
interface ImageCheck {
  readonly Test?: readonly string[];
  readonly Interval?: number;
  readonly Timeout?: number;
  readonly StartPeriod?: number;
  readonly Retries?: number;
}

interface Inspected {
  readonly Id: string;
  readonly ManifestType?: string;
  readonly Healthcheck?: ImageCheck;
  readonly History?: readonly { readonly created_by?: string }[] | null;
}

interface CheckSource {
  readonly podman: RunPodman;
  /** Runs podman without a timeout, and without holding up other commands. */
  readonly slowPodman: RunPodman;
  /** Serializes exports, so that units with the same image share one. */
  readonly exports: Mutex;
  /** Keeps the check of each exported image. */
  readonly directory: string;
}

/**
 * Writes the image's `HEALTHCHECK` into a Compose service that asks for it. podman ignores that of
 * an image in OCI format, and cannot adjust that of any image. The image must be on the machine.
 */
export async function withImageCheck(
  unit: string,
  file: UnitFile,
  source: CheckSource,
): Promise<UnitFile> {
  if (lastOption(file, 'X-Compose', 'ImageCheck') === null) return file;
  const [image] = neededImages(file, unit);
  if (image === undefined || lastOption(file, 'Container', 'HealthCmd') !== null) return file;
  const check = await readImageCheck(image, source);
  const [kind, ...words] = check.Test ?? [];
  if (words.length === 0) return file;
  const texts = kind === 'CMD' ? words : ['/bin/sh', '-c', ...words];
  // podman gives a list of one word to a shell, which the image may lack.
  const command = /^[\w./-]+$/.test(texts.join(' ')) ? `CMD ${texts[0]}` : JSON.stringify(texts);
  const added = Object.entries({
    HealthCmd: command.replace(/[%$]/g, '$&$&'),
    HealthInterval: `${Number(check.Interval) / 1e9 || 30}s`,
    HealthTimeout: `${Math.max(1, Number(check.Timeout) / 1e9 || 30)}s`,
    HealthStartPeriod: `${Number(check.StartPeriod) / 1e9 || 0}s`,
    HealthRetries: `${Number(check.Retries) || 3}`,
  })
    .filter(([name]) => lastOption(file, 'Container', name) === null)
    .map(([name, value]) => ({ section: 'Container', name, value }));
  return { options: [...file.options, ...added] };
}

async function readImageCheck(
  { name, globalArgs }: NeededImage,
  source: CheckSource,
): Promise<ImageCheck> {
  const [image]: [Inspected] = JSON.parse(
    await source.podman(...globalArgs, 'image', 'inspect', '--', name),
  );
  const mayHideCheck =
    image.ManifestType === 'application/vnd.oci.image.manifest.v1+json' &&
    image.History?.some((step) => /\bHEALTHCHECK /.test(step.created_by ?? ''));
  if (image.Healthcheck || !mayHideCheck) return image.Healthcheck ?? {};
  const path = join(source.directory, image.Id);
  return source.exports.run<ImageCheck>(async () => {
    const known = await readFile(path, 'utf8').catch(() => '');
    if (known !== '') return JSON.parse(known);
    const check = await exportCheck(image.Id, (...args) =>
      source.slowPodman(...globalArgs, ...args),
    );
    await mkdir(source.directory, { recursive: true, mode: 0o700 });
    replaceFile(path, JSON.stringify(check), { temporary: `${path}.tmp`, mode: 0o600 });
    return check;
  });
}

/** No command of podman prints an image's whole configuration, but an export contains it. */
async function exportCheck(id: string, podman: RunPodman): Promise<ImageCheck> {
  // An image may be too large for /tmp, which is often in memory.
  await using directory = await mkdtempDisposable('/var/tmp/muster-image-');
  await podman('save', '--quiet', '--format=oci-dir', '--uncompressed', '-o', directory.path, id);
  // The OCI specification defines an image's ID as the digest of its configuration.
  const text = await readFile(join(directory.path, 'blobs/sha256', id), 'utf8');
  const { config }: { config?: { Healthcheck?: ImageCheck } } = JSON.parse(text);
  return config?.Healthcheck ?? {};
}

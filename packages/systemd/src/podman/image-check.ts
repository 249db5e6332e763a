import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { lastOption, neededImages } from '@muster/core';
import type { UnitFile } from '@muster/core';
import type { RunPodman } from './inspect-container.ts';

/** An image's `HEALTHCHECK`. The times are in nanoseconds. */
interface ImageCheck {
  readonly Test?: readonly string[];
  readonly Interval?: number;
  readonly Timeout?: number;
  readonly StartPeriod?: number;
  readonly Retries?: number;
}

/**
 * Writes the image's `HEALTHCHECK` into a Compose service that asks for it. podman ignores that of
 * an image in OCI format, and cannot adjust that of any image. The image must be on the machine.
 */
export async function withImageCheck(
  unit: string,
  file: UnitFile,
  podman: RunPodman,
): Promise<UnitFile> {
  if (lastOption(file, 'X-Compose', 'ImageCheck') === null) return file;
  const [image] = neededImages(file, unit);
  if (image === undefined || lastOption(file, 'Container', 'HealthCmd') !== null) return file;
  const check = await readImageCheck(image.name, (...args) => podman(...image.globalArgs, ...args));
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

async function readImageCheck(name: string, podman: RunPodman): Promise<ImageCheck> {
  const [image]: [
    { Id: string; Healthcheck?: ImageCheck; GraphDriver?: { Data?: { UpperDir?: string } } },
  ] = JSON.parse(await podman('image', 'inspect', '--', name));
  const layer = image.GraphDriver?.Data?.UpperDir;
  if (image.Healthcheck || !layer) return image.Healthcheck ?? {};
  // No command of podman prints the whole configuration. In a storage with another layout, the
  // service runs without the check.
  const path = join(layer, '../../../overlay-images', image.Id, `=${btoa(`sha256:${image.Id}`)}`);
  const text = await readFile(path, 'utf8').catch(() => '{}');
  const { config }: { config?: { Healthcheck?: ImageCheck } } = JSON.parse(text);
  return config?.Healthcheck ?? {};
}

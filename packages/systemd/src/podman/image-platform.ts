import { existsSync } from 'node:fs';
import { requestedPlatformOf } from '@muster/core/quadlet/images';
import type { NeededImage } from '@muster/core/quadlet/images';

/** The architectures of images that each of Node's architectures runs. The first is its own. */
const runnable: Readonly<Record<string, readonly string[]>> = {
  x64: ['amd64', '386'],
  arm64: ['arm64', 'arm'],
};

/** The names under which QEMU registers for the programs of an architecture, if they differ. */
const emulatorNames: Readonly<Record<string, string>> = { amd64: 'x86_64', arm64: 'aarch64' };

/**
 * Returns why this machine cannot run an image, or null. podman pulls such an image with a mere
 * warning, and its container then ends with "exec format error".
 */
export function foreignImageProblem(image: NeededImage, architecture: string): string | null {
  const own = runnable[process.arch];
  if (own === undefined || architecture === '' || own.includes(architecture)) return null;
  if (requestedPlatformOf(image.pullArgs) !== undefined) return null;
  const emulator = `/proc/sys/fs/binfmt_misc/qemu-${emulatorNames[architecture] ?? architecture}`;
  if (existsSync(emulator)) return null;
  return `${image.source} is for ${architecture} processors, but this machine has ${own[0]}: build it with --platform=linux/${own[0]}, or if it does run here, add PodmanArgs=--platform=linux/${architecture}`;
}

import { readFileIfPresent } from '@muster/host';

/** Returns the version of the installed operating system. null: it does not name one. */
export async function readOsVersion(): Promise<string | null> {
  const text =
    (await readFileIfPresent('/etc/os-release')) ??
    (await readFileIfPresent('/usr/lib/os-release'));
  return parseOsVersion(text ?? '');
}

/** @param text - as described in os-release(5) */
export function parseOsVersion(text: string): string | null {
  const lines = [...text.matchAll(/^(\w+)=["']?([^"'\s]+)["']?\s*$/gm)];
  const values = new Map(lines.map(([, name, value]) => [name, value]));
  // update_engine names what will be VERSION_ID, also if an image has a version of its own.
  const image = values.get('ID') === 'flatcar' ? undefined : values.get('IMAGE_VERSION');
  return image ?? values.get('VERSION_ID') ?? values.get('BUILD_ID') ?? null;
}

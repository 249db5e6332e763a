import { readFileIfPresent } from '@muster/host';

/** Returns the version of the installed operating system, or null if os-release has none. */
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
  // On Flatcar use VERSION_ID, because that is the version that update_engine reports.
  const image = values.get('ID') === 'flatcar' ? undefined : values.get('IMAGE_VERSION');
  return image ?? values.get('VERSION_ID') ?? values.get('BUILD_ID') ?? null;
}

import { lastOption, optionValues, splitFiles, unquote } from '@muster/core';
import type { UnitFile } from '@muster/core';

/** Values of `Network=` that are modes or the default network, without container DNS names. */
const modes = /^(?:bridge|container|default|host|none|ns|pasta|podman|private|slirp4netns)$/;

/** Returns a container's or pod's named networks that only reach peers on the same machine. */
export function sharedNetworks(file: UnitFile): string[] {
  const { embedded } = splitFiles(file);
  const names = ['Container', 'Pod']
    .flatMap((section) => optionValues(file, section, 'Network'))
    .map((value) => unquote(value).replace(/:.*/, ''));
  return [...new Set(names)].filter((name) => {
    const part = embedded.get(name);
    const reachesLan =
      part !== undefined && /^(?:mac|ip)vlan$/.test(lastOption(part, 'Network', 'Driver') ?? '');
    return !modes.test(name) && !name.endsWith('.container') && !reachesLan;
  });
}

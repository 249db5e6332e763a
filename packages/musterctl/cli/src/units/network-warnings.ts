import { matchesMachineOf, parseMachineOf } from '@muster/core/options/machine-of';
import { parseRequirements } from '@muster/core/options/requirements';
import { mayBeQuadlet, splitEmbedded, unquote } from '@muster/core/quadlet/stored-text';
import { lastOption, optionValues, tryParseUnitFile } from '@muster/core/unit-file/parser';
import type { UnitFile } from '@muster/core/unit-file/parser';
import { templateOrName, parseUnitName } from '@muster/core/unit-file/unit-name';

/**
 * Warns of containers and pods that share a network but may be placed on different machines.
 * Instances of one template are assumed not to talk to each other, and global units are skipped.
 * @param texts - the text of each unit that is checked, by name
 * @returns the warnings, by unit name
 */
export function podmanNetworkWarnings(texts: ReadonlyMap<string, string>): Map<string, string[]> {
  const warnings = new Map<string, string[]>();
  if (!texts.values().some(mayBeQuadlet)) return warnings;
  const together = new Groups();
  const members = new Map<string, string[]>();
  const globs = new Map<string, string>();
  for (const [unit, text] of texts) {
    const file = tryParseUnitFile(text);
    if (file === null) continue;
    const { machineOf, machineId, isGlobal } = parseRequirements(file, unit).requirements;
    if (isGlobal) continue;
    if (machineId !== null) together.join(unit, `MachineID=${machineId.slice(0, 8)}`);
    for (const peer of machineOf) {
      together.join(unit, peer);
      if (parseMachineOf(peer).type === 'glob') globs.set(peer, unit);
    }
    for (const network of machineLocalNetworks(file)) {
      members.getOrInsertComputed(network, () => []).push(unit);
    }
  }
  for (const [glob, unit] of globs) {
    const pattern = parseMachineOf(glob);
    for (const other of texts.keys())
      if (matchesMachineOf(pattern, other)) together.join(unit, other);
  }
  for (const [network, units] of members) {
    const first = units.find((unit) => !unit.includes('@')) ?? units[0] ?? '';
    const warned = new Set([together.of(first)]);
    const peer = parseUnitName(first).isTemplate ? first.replace('@.', '@%i.') : first;
    for (const unit of units) {
      if (warned.has(together.of(unit))) continue;
      warned.add(together.of(unit));
      const warning = `Network=${network} ends at the machine, and ${first} may run on another one: add MachineOf=${peer} to [X-Fleet], or use a published port`;
      warnings.getOrInsertComputed(unit, () => []).push(warning);
    }
  }
  return warnings;
}

/** A union-find structure of units that share a machine. An instance counts as its template. */
class Groups {
  readonly #parents = new Map<string, string>();

  /** Returns the representative of the unit's set. */
  of(unit: string): string {
    const path: string[] = [];
    let root = templateOrName(unit);
    for (let next = this.#parents.get(root); next !== undefined; next = this.#parents.get(root)) {
      path.push(root);
      root = next;
    }
    for (const each of path) this.#parents.set(each, root);
    return root;
  }

  join(one: string, other: string): void {
    const [a, b] = [this.of(one), this.of(other)];
    if (a !== b) this.#parents.set(a, b);
  }
}

/** Values of `Network=` that are modes or the default network, without container DNS names. */
const modes = /^(?:bridge|container|default|host|none|ns|pasta|podman|private|slirp4netns)$/;

/** Returns a container's or pod's named networks that only reach peers on the same machine. */
function machineLocalNetworks(file: UnitFile): string[] {
  const { embedded } = splitEmbedded(file);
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

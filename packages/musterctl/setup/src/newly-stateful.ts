import { previousRelease } from '@muster/core/model/releases';
import { messageOf } from '@muster/core/runtime/errors';
import { unitFactsOf } from '@muster/core/unit-facts/unit-facts';
import { serializeUnitFile } from '@muster/core/unit-file/parser';
import type { UnitFile } from '@muster/core/unit-file/parser';
import { templateOf } from '@muster/core/unit-file/unit-name';
import { askServer } from './host-steps.ts';
import type { HostPlan } from './plan.ts';
import type { Host } from './ssh-host.ts';

interface StoredUnits {
  units(): Promise<readonly { readonly name: string; readonly hash: string }[]>;
  file(name: string): Promise<UnitFile>;
}

/** Names the units that the end of the upgrade pins, although their files do not ask for that. */
export async function newlyStatefulWarnings(stored: StoredUnits): Promise<string[]> {
  try {
    const names = await findNewlyStateful(stored);
    if (names.length === 0) return [];
    return [
      `after the upgrade, these units are stateful and stay on the machine with their data: ${names.join(', ')}. One that has only a cache, or uses shared storage, needs Sticky=no in [X-Fleet] to fail over and to be rolled back`,
    ];
  } catch (error) {
    // An upgrade may be what repairs the cluster.
    return [`cannot tell which units the upgrade makes stateful: ${messageOf(error)}`];
  }
}

/** Returns those warnings if setup is about to upgrade a host of the previous release. */
export async function upgradeWarnings(
  server: Host,
  hosts: readonly Pick<HostPlan, 'member' | 'installsMuster' | 'version'>[],
): Promise<string[]> {
  const upgraded = hosts.filter(({ member, installsMuster }) => member !== null && installsMuster);
  if (!upgraded.some(({ version }) => version.startsWith(previousRelease.version))) return [];
  return newlyStatefulWarnings({
    units: () => askServer(server, 'list-unit-files'),
    file: (name) => askServer(server, 'cat', name),
  });
}

/** A template stands for the instances that have its file. */
async function findNewlyStateful(stored: StoredUnits): Promise<string[]> {
  const hashes = new Map((await stored.units()).map(({ name, hash }) => [name, hash]));
  const texts = new Map<string, string>();
  const found: string[] = [];
  for (const [name, hash] of hashes) {
    if (hashes.get(templateOf(name) ?? '') === hash) continue;
    if (!texts.has(hash)) texts.set(hash, serializeUnitFile(await stored.file(name)));
    const { isSticky, requirements } = unitFactsOf(name, texts.get(hash));
    if (isSticky && requirements.stickyOption === undefined) found.push(name);
  }
  return found.sort();
}

import { readFileIfPresent } from '../state-files/atomic-file.ts';

/** Reads the name of the operating system, and when dpkg last upgraded a package. */
export async function readSystemDetails(root = '') {
  const release = (await readFileIfPresent(`${root}/etc/os-release`)) ?? '';
  return {
    system: /^PRETTY_NAME=(["']?)(.+)\1$/m.exec(release)?.[2] ?? null,
    upgradedAt:
      (await lastUpgradeIn(`${root}/var/log/dpkg.log`)) ??
      (await lastUpgradeIn(`${root}/var/log/dpkg.log.1`)),
  };
}

async function lastUpgradeIn(path: string): Promise<number | null> {
  const log = (await readFileIfPresent(path)) ?? '';
  // dpkg writes local times, and also calls it an upgrade if it installs the same version again.
  const last = [...log.matchAll(/^(\S+) (\S+) upgrade \S+ (\S+) (?!\3$)/gm)].at(-1);
  return last === undefined ? null : Date.parse(`${last[1]}T${last[2]}`) || null;
}

import { readFileIfPresent } from '../state-files/atomic-file.ts';

/** Reads the name of the operating system, and when dpkg last upgraded a package. */
export async function readSystemDetails(root = '') {
  const release = (await readFileIfPresent(`${root}/etc/os-release`)) ?? '';
  return {
    system: /^PRETTY_NAME=(["']?)(.+)\1$/m.exec(release)?.[2] ?? null,
    upgradedAt: await readLastUpgrade(root),
  };
}

/** An upgrade counts only while its version is installed, because a rollback leaves the log. */
async function readLastUpgrade(root: string): Promise<number | null> {
  const status = (await readFileIfPresent(`${root}/var/lib/dpkg/status`)) ?? '';
  const entries = status.matchAll(/^Package: (.+)\n(?:.+\n)*?Version: (.+)/gm);
  const installed = new Map([...entries].map(([, name, version]) => [name, version]));
  for (const file of ['dpkg.log', 'dpkg.log.1']) {
    const log = (await readFileIfPresent(`${root}/var/log/${file}`)) ?? '';
    for (const line of log.split('\n').toReversed()) {
      const [day, localTime, action, name = '', from, to] = line.split(' ');
      // dpkg also calls it an upgrade if it installs the same version again.
      if (action === 'upgrade' && from !== to && installed.get(name.split(':')[0]) === to)
        return Date.parse(`${day}T${localTime}`) || null;
    }
  }
  return null;
}

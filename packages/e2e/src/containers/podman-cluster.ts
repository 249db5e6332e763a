import { Cluster } from '../lab/cluster.ts';
import { waitFor } from '../lab/lab.ts';
import type { Lab } from '../lab/lab.ts';

/** The name under which the machines know the registry on machine 1. */
export const registry = 'registry.test:5000';

/** Boots machines with podman. The registry has the images `web:1` and `web:2`. */
export async function podmanCluster(machines: number, lab: Lab): Promise<Cluster> {
  const cluster = await Cluster.up(machines, { system: 'podman' }, lab);
  const { address } = await lab.machine(1);
  for (let machine = 1; machine <= machines; machine++) {
    await lab.sh(machine, `echo ${address} registry.test >>/etc/hosts`);
    await putFiles(lab, machine, {
      '/etc/containers/registries.conf.d/lab.conf': `[[registry]]\nlocation="${registry}"\ninsecure=true\n`,
      '/etc/containers/containers.conf.d/lab.conf': '[engine]\nretry=0\n',
    });
  }
  await putFiles(lab, 1, {
    '/etc/docker/registry/config.yml':
      'version: 0.1\nstorage: { filesystem: { rootdirectory: /var/lib/docker-registry } }\nhttp: { addr: ":5000" }\n',
  });
  await startRegistry(lab);
  for (const tag of ['1', '2']) await pushImage(lab, tag);
  return cluster;
}

export async function startRegistry(lab: Lab): Promise<void> {
  await lab.sh(1, 'systemctl start docker-registry');
  await untilPrinted(lab, 1, `busybox wget -qO- http://${registry}/v2/`, '{}');
}

/** Puts `web:TAG` into the registry, and on no machine. It answers on port 80 with its tag. */
export async function pushImage(lab: Lab, tag: string, megabytes = 0): Promise<void> {
  const image = `${registry}/web:${tag}`;
  await lab.sh(
    1,
    `set -e; cd "$(mktemp -d -p /var/tmp)"; mkdir bin; cp /bin/busybox bin; ln -s busybox bin/sh
     echo ${tag} >index.html; head -c ${megabytes}M /dev/urandom >ballast
     tar -c . | podman import -q --change 'CMD=["/bin/busybox","httpd","-f"]' - ${image}
     podman push -q ${image}; podman rmi ${image}; rm ballast`,
  );
}

/** Returns a .container file for `web:TAG`. */
export function container(tag: string, ...lines: readonly string[]): string {
  return ['[Container]', `Image=${registry}/web:${tag}`, 'RunInit=true', ...lines, ''].join('\n');
}

/** @param files - path in the machine → text */
export async function putFiles(
  lab: Lab,
  machine: number,
  files: Readonly<Record<string, string>>,
): Promise<void> {
  const commands = Object.entries(files).map(
    ([path, text]) => `mkdir -p "$(dirname ${path})" && echo ${btoa(text)} | base64 -d >${path}`,
  );
  await lab.sh(machine, commands.join(' && '));
}

/** Repeats a command in a machine until it prints this text. */
export function untilPrinted(
  lab: Lab,
  machine: number,
  command: string,
  text: string,
): Promise<void> {
  return waitFor(
    `"${command}" on machine ${machine} to print "${text}"`,
    async () => {
      const saw = await lab.sh(machine, command);
      return saw === text ? { done: true, value: undefined } : { done: false, saw };
    },
    90_000,
  );
}

/** Counts the daemon-reloads of this boot. */
export async function countReloads(lab: Lab, machine: number): Promise<number> {
  const log = await lab.sh(machine, 'journalctl --sync && journalctl _PID=1 -o cat');
  return log.split('\n').filter((line) => line.startsWith('Reloading finished')).length;
}

import { execFile, spawn } from 'node:child_process';
import type { ChildProcessWithoutNullStreams } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { promisify } from 'node:util';
import type { Lab } from '@muster/lab/lab';
import { repository, sh } from '@muster/lab/packages';
import { SlowLink } from '@muster/lab/slow-link';
import type { LinkCounts, LinkSpeed } from '@muster/lab/slow-link';
import { startForwarder } from './forwarder.ts';

export interface ComputerOptions {
  readonly speed: LinkSpeed;
  /** The addresses in the lab's network that the computer can reach. */
  readonly servers: readonly { readonly host: string; readonly port: number }[];
  /** A new folder, which becomes the user's home. */
  readonly home: string;
  readonly curlHome: string;
}

export interface UserComputer {
  /** Runs musterctl in a folder. @returns all its output @throws if it fails */
  musterctl(folder: string, ...args: readonly string[]): Promise<string>;
  takeCounts(): LinkCounts;
  close(): void;
}

/**
 * Makes a network namespace whose only way out is the link. The servers have their real addresses
 * there, because a login keeps the addresses that the cluster names, and would bypass any other.
 */
export async function connectComputer(lab: Lab, options: ComputerOptions): Promise<UserComputer> {
  const { speed, servers, home, curlHome } = options;
  const link = new SlowLink(speed);
  const children: ChildProcessWithoutNullStreams[] = [];
  const close = (): void => {
    link.close();
    for (const child of children) child.stdin.end();
  };

  try {
    mkdirSync(home);
    const near = (index: number) => ({ path: `${home}/near-${index}.sock` });
    const far = (index: number) => ({ path: `${home}/far-${index}.sock` });
    for (const index of servers.keys()) await link.forward(far(index), near(index));

    const intoLab = servers.map((to, index) => ({ at: far(index), to }));
    children.push(await startForwarder(intoLab, (command) => lab.spawnInNet(command)));

    // The addresses exist only once the namespace does, so the forwarder listens on all.
    const intoLink = servers.map(({ port }, i) => ({ at: { host: '0.0.0.0', port }, to: near(i) }));
    const own = await startForwarder(intoLink, (command) =>
      spawn('unshare', ['--net', ...command]),
    );
    children.push(own);
    const network = `--net=/proc/${own.pid}/ns/net`;
    await sh(`nsenter ${network} ip link set lo up`);
    for (const { host } of servers) await sh(`nsenter ${network} ip address add ${host} dev lo`);

    const env = { PATH: process.env['PATH'], HOME: home, CURL_HOME: curlHome };
    const program = [network, process.execPath, `${repository}/dist/musterctl.cjs`];
    const musterctl = async (cwd: string, ...args: readonly string[]): Promise<string> => {
      const ran = await promisify(execFile)('nsenter', [...program, ...args], { cwd, env });
      return ran.stdout + ran.stderr;
    };
    return { musterctl, takeCounts: () => link.takeCounts(), close };
  } catch (error) {
    close();
    throw error;
  }
}

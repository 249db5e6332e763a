import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { quote } from '@muster/lab/cluster';
import { waitFor } from '@muster/lab/lab';
import type { Lab } from '@muster/lab/lab';

/** A folder of units. The names of its units and of their effects have a common prefix. */
export interface Folder {
  /** The texts by path, with that of muster.yaml. */
  readonly files: Readonly<Record<string, string>>;
  /** The arguments of `systemctl enable` that mean the same as muster.yaml. */
  readonly enabled: readonly string[];
}

/** The sorted lines of observe.sh. */
export type Facts = readonly string[];

const observer = readFileSync(join(import.meta.dirname, 'observe.sh'), 'utf8');

/** The daemon answers each connection to its socket, if it has one, with its version. */
const daemon = `#!/usr/bin/perl
$SIG{PIPE} = 'IGNORE';
open(S, '<&=3') if $ENV{LISTEN_FDS};
while (accept(C, S)) { print C "@ARGV $ENV{VERSION}\\n"; close C }
sleep;
`;

const helpers = {
  '/etc/oracle/daemon': daemon,
  '/etc/oracle/observe': observer,
  '/etc/tmpfiles.d/oracle.conf': 'd /run/effects\nd /run/watched\n',
};

async function runScript(lab: Lab, lines: readonly string[]): Promise<void> {
  const { status, stderr } = await lab.try(1, 'bash -es', lines.join('\n'));
  if (status !== 0) throw new Error(`a script ended with ${status}: ${stderr}`);
}

function writeCommand(path: string, text: string): string {
  return `printf %s ${quote(text)} | install -D -m 644 /dev/stdin ${quote(path)}`;
}

/** Installs the programs and directories that the units and `observe` use. */
export function prepareMachine(lab: Lab): Promise<void> {
  return runScript(lab, [
    ...Object.entries(helpers).map(([path, text]) => writeCommand(path, text)),
    'chmod +x /etc/oracle/daemon',
    'systemd-tmpfiles --create oracle.conf',
  ]);
}

/** Uses the sockets, paths and jobs with this prefix, and returns what is then on the machine. */
export async function observe(lab: Lab, prefix: string): Promise<Facts> {
  const { stdout, stderr } = await lab.try(1, `bash /etc/oracle/observe ${prefix}`);
  return `${stdout}${stderr}`.split('\n').filter(Boolean).toSorted();
}

/** Waits for two equal observations, because one may see a process before its `exec`. */
function observeAtRest(lab: Lab, prefix: string): Promise<Facts> {
  const probe = async () => {
    const [first, value] = [await observe(lab, prefix), await observe(lab, prefix)];
    const done = first.join() === value.join();
    return done ? { done, value } : { done, saw: [...first, 'and then', ...value].join('\n') };
  };
  return waitFor(`the units ${prefix}* to be at rest`, probe, 60_000);
}

/**
 * Boots a machine without muster with only these folders, as enabled files of the host.
 * @param folders - the folders by their prefixes
 */
export async function factsAfterBoot(
  lab: Lab,
  folders: ReadonlyMap<string, Folder>,
): Promise<Map<Folder, Facts>> {
  const directory = '/etc/systemd/system';
  const files = [...folders.values()].flatMap((folder) => Object.entries(folder.files));
  const enabled = [...folders.values()].flatMap((folder) => folder.enabled);
  await runScript(lab, [
    `[ -e /etc/oracle/units ] || cp -a ${directory} /etc/oracle/units`,
    `rm -r ${directory}; cp -a /etc/oracle/units ${directory}`,
    ...files.map(([path, text]) => writeCommand(`${directory}/${path}`, text)),
    enabled.length === 0 ? '' : `systemctl --root=/ enable ${enabled.map(quote).join(' ')}`,
  ]);
  await lab.kill(1);
  await lab.boot(1);
  await lab.try(1, 'systemctl is-system-running --wait');
  const observations = [...folders].map(
    async ([prefix, folder]) => [folder, await observeAtRest(lab, prefix)] as const,
  );
  return new Map(await Promise.all(observations));
}

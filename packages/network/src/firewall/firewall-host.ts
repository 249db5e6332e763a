import { existsSync, lstatSync, readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { networkInterfaces } from 'node:os';
import { join } from 'node:path';
import type { AutoPortFiles } from '@muster/core/interfaces/unit-ports';
import { firewallPortsOf } from '@muster/core/options/public-ports';
import type { FirewallPorts } from '@muster/core/options/public-ports';
import { tryOrNull } from '@muster/core/runtime/errors';
import type { Config } from '@muster/host/config/config-model';
import { readFileIfPresent, writeFileAtomically } from '@muster/host/state-files/atomic-file';
import { defaultUnitDirectory } from '@muster/systemd/files/locations';
import { openAutoPortFiles } from '@muster/systemd/files/port-files';
import { readManagedUnitFile } from '@muster/systemd/files/unit-files';
import { runProgram } from '@muster/systemd/programs/run-program';
import { NftTables } from '../nftables/tables.ts';
import { firewallChain, firewallProbeScript, firewallScripts, firewallTables } from './rules.ts';
import type { FirewallRules } from './rules.ts';

/** The parts of this machine that the firewall reads and changes. */
export interface FirewallHost {
  /** Returns why this machine cannot enforce the rules, or null. */
  probe(): Promise<string | null>;
  load(rules: FirewallRules): Promise<void>;
  areLoaded(): Promise<boolean>;
  /** Saves the rules that muster-etcd.service loads at boot, before musterd runs. */
  saveForBoot(rules: FirewallRules): Promise<void>;
  /** Removes the rules, also those for the boot, if there are any. */
  remove(): Promise<void>;
  /** Returns the ports in the unit files that muster has written here, by unit. */
  unitPorts(): ReadonlyMap<string, FirewallPorts>;
  readonly autoPorts: Pick<AutoPortFiles, 'given' | 'listening'>;
  sshPorts(): Promise<readonly number[]>;
}

export function openFirewallHost(config: Pick<Config, 'state' | 'runtime'>): FirewallHost {
  const tables = new NftTables({
    name: 'muster-firewall',
    description: "muster's rules that close the ports of units to outsiders",
    tables: firewallTables,
    chain: firewallChain,
  });
  const bootScript = join(config.state, 'firewall.nft');
  return {
    probe: () => tables.check(firewallProbeScript),
    load: (rules) => tables.load(firewallScripts(rules)),
    areLoaded: () => tables.areLoaded(),
    saveForBoot: async (rules) => {
      const text = firewallScripts(rules).ordinary;
      if ((await readFileIfPresent(bootScript)) !== text)
        await writeFileAtomically(bootScript, text, 0o600);
    },
    remove: async () => {
      if (tables.isInstalled() || existsSync(bootScript)) await tables.remove();
      await rm(bootScript, { force: true });
    },
    unitPorts: unitPortReader(defaultUnitDirectory('system', {})),
    autoPorts: openAutoPortFiles(config.runtime),
    sshPorts,
  };
}

/** Reading the files, not the assignments, also covers kept units and a boot without etcd. */
function unitPortReader(directory: string): FirewallHost['unitPorts'] {
  let known = new Map<string, FirewallPorts>();
  return () => {
    const before = known;
    const byUnit = new Map<string, FirewallPorts>();
    known = new Map();
    for (const name of existsSync(directory) ? readdirSync(directory) : []) {
      const path = join(directory, name);
      const file = lstatSync(path, { throwIfNoEntry: false });
      if (file?.isFile() !== true || name.includes('@.') || name.startsWith('.')) continue;
      const key = `${name} ${file.ino} ${file.mtimeMs}`;
      const ports = before.get(key) ?? firewallPortsOf(name, readManagedUnitFile(path)?.text);
      known.set(key, ports);
      byUnit.set(name, ports);
    }
    return byUnit;
  };
}

const sshUnits = ['ssh.service', 'sshd.service', 'dropbear.service', 'ssh.socket', 'sshd.socket'];

/** Asks the running server for its sockets, because options and includes can all move its port. */
async function sshPorts(): Promise<number[]> {
  const command = ['systemctl', 'show', '--property=MainPID,Listen', ...sshUnits];
  const { stdout } = await runProgram(command, { timeoutMs: 10_000 });
  const activated = Array.from(stdout.matchAll(/^Listen=\S*?(\d+) /gm), ([, port]) => Number(port));
  const sockets = [...stdout.matchAll(/^MainPID=([1-9]\d*)$/gm)].flatMap(([, pid]) =>
    (tryOrNull(() => readdirSync(`/proc/${pid}/fd`)) ?? []).map((fd) =>
      tryOrNull(() => readlinkSync(`/proc/${pid}/fd/${fd}`)),
    ),
  );
  if (sockets.length === 0) return activated;
  const listening = ['tcp', 'tcp6']
    .map((table) => tryOrNull(() => readFileSync(`/proc/net/${table}`, 'utf8')) ?? '')
    .flatMap((text) => [...text.matchAll(/^ *\d+: \w+:(\w+) \S+ 0A(?: +\S+){5} +(\d+)/gm)])
    .filter(([, , inode]) => sockets.includes(`socket:[${inode}]`));
  return [...activated, ...listening.map(([, port = '']) => Number.parseInt(port, 16))];
}

/** Returns the addresses from which this machine may connect, without those of containers' bridges. */
export function readOwnAddresses(): string[] {
  return Object.entries(networkInterfaces())
    .filter(([name]) => !/^(?:podman|docker|veth|cni|br-|virbr|muster0$)/.test(name))
    .flatMap(([, addresses = []]) => addresses)
    .filter(({ internal, scopeid }) => !internal && !scopeid)
    .map(({ address }) => address)
    .slice(0, 64)
    .sort();
}

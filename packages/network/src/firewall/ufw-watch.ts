import { existsSync, statSync } from 'node:fs';
import { networkInterfaces } from 'node:os';
import { isDeepStrictEqual } from 'node:util';
import { messageOf } from '@muster/core/runtime/errors';
import type { ClockAndLog } from '@muster/core/runtime/log';
import { runPeriodically } from '@muster/core/runtime/periodic';
import { readFileIfPresent } from '@muster/host/state-files/atomic-file';
import { runProgram } from '@muster/systemd/programs/run-program';
import { findNft, missingNft } from '../nftables/tables.ts';
import { findUfwDrops } from './ufw-rules.ts';
import type { ContainerBridge, UfwReport } from './ufw-rules.ts';

const everyMs = 15_000;
/** Rules can change without ufw's files, as with `systemctl stop ufw`. */
const relistMs = 300_000;
const configFile = '/etc/ufw/ufw.conf';
const iptablesFiles = ['/etc/iptables/rules.v4', '/usr/sbin/iptables'];
const watchedFiles = [configFile, '/etc/ufw/user.rules', '/etc/default/ufw', ...iptablesFiles];
const noDrops = findUfwDrops('', []);

/**
 * Reports what ufw or iptables drops. It judges the kernel's rules, because podman adds its own to
 * them, and the files may not be loaded. Ends with the signal and never rejects.
 */
export async function watchUfw(
  { clock, log, onChange }: ClockAndLog & { readonly onChange: (report: UfwReport) => void },
  signal: AbortSignal,
): Promise<void> {
  let reported = noDrops;
  let listed = { inputs: '', nextAt: 0 };
  let failure = '';
  const check = async (): Promise<UfwReport> => {
    if (!(await mayHaveRules())) return noDrops;
    const bridges = containerBridges();
    const times = watchedFiles.map((path) => statSync(path, { throwIfNoEntry: false })?.mtimeMs);
    const inputs = JSON.stringify([times, bridges]);
    const isSame = inputs === listed.inputs;
    // The commands of iptables that end a problem change no file.
    const isDue = clock.monotonic() >= listed.nextAt || reported.hasPlainIptables === true;
    if (isSame && !isDue) return reported;
    // Files and bridges change before the rules do, so a change is followed by a second listing.
    listed = { inputs, nextAt: isSame ? clock.monotonic() + relistMs : 0 };
    return findUfwDrops(await listRules(signal), bridges);
  };
  await runPeriodically({ clock, everyMs, signal }, async () => {
    try {
      const report = await check();
      if (!isDeepStrictEqual(report, reported) && !signal.aborted) onChange(report);
      reported = report;
    } catch (err) {
      if (messageOf(err) !== failure && !signal.aborted)
        log.warn({ err }, 'cannot check the rules of ufw and iptables');
      failure = messageOf(err);
    }
  });
}

async function mayHaveRules(): Promise<boolean> {
  if (iptablesFiles.some((path) => existsSync(path)) && findNft() !== null) return true;
  return /^ENABLED=["']?yes/im.test((await readFileIfPresent(configFile)) ?? '');
}

async function listRules(signal: AbortSignal): Promise<string> {
  const nft = findNft();
  if (nft === null) throw new Error(missingNft);
  const command = [nft, '--stateless', 'list', 'ruleset', 'ip'];
  const result = await runProgram(command, { timeoutMs: 30_000, signal });
  if (result.status !== 0) throw new Error(result.errorText);
  return result.stdout;
}

/** A bridge is up only while a container is attached to it. */
function containerBridges(): ContainerBridge[] {
  return Object.entries(networkInterfaces()).flatMap(([name, addresses = []]) => {
    const address = addresses.find(({ family }) => family === 'IPv4')?.address;
    return name.startsWith('podman') && address !== undefined ? { name, address } : [];
  });
}

import { readFile } from 'node:fs/promises';
import { cgroupPrefix, NftTables, runOrThrow } from '../nftables/tables.ts';
import { exemptSlices, trialChain, trialScripts, trialTables } from './rules.ts';
import type { TrialPolicy } from './rules.ts';

/** This machine's tables that keep a test restore from the outside world. */
export interface TrialHost {
  /** Returns why this machine cannot enforce the rules, or null. */
  probe(): Promise<string | null>;
  load(policy: TrialPolicy): Promise<void>;
  areLoaded(): Promise<boolean>;
  /** Removes the tables, if there are any. */
  remove(): Promise<void>;
}

export function openTrialHost(): TrialHost {
  const tables = new NftTables({
    name: 'muster-trial',
    description: "muster's rules that refuse the outgoing connections of a test restore",
    tables: trialTables,
    chain: trialChain,
  });
  const prepareScripts = async (policy: TrialPolicy) => {
    await runOrThrow('systemctl', 'start', ...exemptSlices);
    const accounts = (await readFile('/etc/passwd', 'utf8')).split('\n');
    const [, , uid, gid] =
      accounts.map((line) => line.split(':')).find(([name]) => name === '_apt') ?? [];
    const apt = uid && gid ? { uid, gid } : null;
    return trialScripts(policy, { cgroupPrefix: cgroupPrefix(), apt });
  };
  return {
    probe: async () => tables.check((await prepareScripts({ allow: [], members: [] })).ordinary),
    load: async (policy) => tables.load(await prepareScripts(policy)),
    areLoaded: () => tables.areLoaded(),
    remove: async () => {
      if (tables.isInstalled()) await tables.remove();
    },
  };
}

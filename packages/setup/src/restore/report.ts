import { setTimeout as sleep } from 'node:timers/promises';
import type { MachineInBackup } from '@muster/core/recovery';
import { readMembership } from '@muster/host';
import { listStoredTrees } from '@muster/provision';
import { RestoredEtcdEditor } from '@muster/registry';
import { etcdUserOf } from '@muster/trust';
import { localApiClient, startMusterd } from '../setup/services.ts';
import { SetupError } from '../setup/setup.ts';
import type { Setup } from '../setup/setup.ts';
import { describeReturnedMachines, formatHostnames, missingTreesWarning } from './describe.ts';
import { withEtcdAdmin } from './survey.ts';

const workersTimeoutMs = 30_000;

/**
 * Waits for the new server and its workers, and prints the next steps. All of that is read from the
 * restored cluster, so a repeated command prints the same.
 */
export async function awaitAndReportRestore(setup: Setup): Promise<void> {
  const { config, facts, say } = setup;
  const { state } = config;
  const membership = await readMembership(state);
  if (typeof membership === 'string' || membership === null || membership.address === null) {
    throw new SetupError(`${state} has no membership of a server; run this command again`);
  }
  const { prefix, address } = membership;
  await startMusterd(setup, membership);
  const lockedOut = new Set<string>();
  const saved = await withEtcdAdmin({ state, prefix, address }, async ({ store, users }) => {
    const read = await new RestoredEtcdEditor(store, prefix).read();
    for (const holder of read?.holders ?? [])
      if (holder.role === 'worker' && !(await users.has(etcdUserOf(holder))))
        lockedOut.add(holder.name);
    return read;
  });
  if (saved === null || saved.restore === null) {
    throw new SetupError('etcd does not have the restored data; see journalctl -u muster-etcd');
  }
  const { machines, fileHash } = saved.restore;
  const follows = ({ id, role, address: at }: MachineInBackup): boolean =>
    role === 'worker' && at !== null && !lockedOut.has(id);
  const back = await untilBack(setup, machines.filter(follows));
  const away = machines.filter(({ id }) => !back.has(id));
  const tooOld = away.filter(({ id }) => lockedOut.has(id));
  const joining = away.filter((each) => !follows(each) && !tooOld.includes(each));
  const join = `"musterctl join ${address}"`;

  say(`${facts.hostname} (${address}) is the only server now.`);
  say(
    `${describeReturnedMachines(machines, back)} No unit changes before "musterctl accept".`.trim(),
  );
  if (joining.length > 0) say(`To bring ${formatHostnames(joining)} back, run ${join} there.`);
  if (tooOld.length > 0) {
    say(
      `etcd is closed to ${formatHostnames(tooOld)}, where musterd may be too old to notice a restore. Upgrade muster there, and join with a new token.`,
    );
  }
  for (const line of missingTreesWarning(saved, await listStoredTrees(state))) say(line);
  if (fileHash !== null)
    say('Revoke again the certificates that you have revoked since the backup.');
}

/** Waits up to 30 s for the workers to return. Returns the ids of all present machines. */
async function untilBack(
  setup: Setup,
  workers: readonly MachineInBackup[],
): Promise<ReadonlySet<string>> {
  const { clock, step } = setup;
  const client = localApiClient(setup);
  const began = clock.monotonic();
  for (let shown = ''; ; await sleep(250)) {
    // A musterd that has just read a large cluster may be too busy to answer.
    const machines = await client.machines().catch((error: unknown) => {
      if (clock.monotonic() - began >= workersTimeoutMs) throw error;
      return null;
    });
    if (machines === null) continue;
    const present = machines.filter(({ awaySince }) => awaySince === null);
    const back = new Set(present.map(({ id }) => id));
    const awaited = formatHostnames(workers.filter(({ id }) => !back.has(id)));
    if (awaited === '' || clock.monotonic() - began >= workersTimeoutMs) return back;
    if (awaited !== shown) step(`waiting for ${awaited}`);
    shown = awaited;
  }
}

import { setTimeout as sleep } from 'node:timers/promises';
import type { Membership } from '@muster/host/config/membership';
import { systemctl } from '@muster/host/runtime/run-program';
import { etcdService, LocalEtcd } from '@muster/servers/members/local-etcd';
import { findEtcdMember } from '@muster/servers/members/plan-members';
import { stepDownMarkerFile } from '@muster/servers/notices/notice-files';
import type { EtcdConnection } from '../setup/connection.ts';
import { ownEtcdAddress } from '../setup/find-duplicate.ts';
import { withMusterdStopped } from '../setup/services.ts';
import type { Setup } from '../setup/setup.ts';

/** An etcd that neither answers nor exits within this time is slow or cut off, not damaged. */
const watchMs = 20_000;
/** A single exit may have been a kill. */
const restartsOfDamagedEtcd = 2;

/**
 * Offers to set this server's etcd data aside if etcd keeps exiting, as it does on old or damaged
 * data. musterd then has the member replaced, and copies the data again.
 * @param connection - to another server, whose answers prove a majority without this one
 * @returns whether the data was set aside
 */
export async function repairOwnEtcd(
  setup: Setup,
  membership: Membership,
  connection: EtcdConnection,
): Promise<boolean> {
  const address = ownEtcdAddress(membership);
  const etcd = new LocalEtcd(setup.config.state);
  if (address === null || !etcd.hasData()) return false;
  if ((await stepDownMarkerFile(setup.config.state).load()) !== null) return false;
  const member = findEtcdMember({ address }, await connection.members.list());
  if (member === undefined || member.clientUrl === null) return false;
  setup.step("checking this server's etcd");
  await etcd.start();
  if (!(await keepsExiting(setup, () => connection.members.answers(member)))) return false;
  setup.note(
    'etcd keeps exiting on this server, as it does if its data is old or damaged; see journalctl -u muster-etcd. The other servers have a majority.',
  );
  await setup.ask('Units keep running. Set the data aside, and copy it again?');
  await withMusterdStopped(setup, async () => {
    // The question may have been open for long, and the data must not be the last copy.
    await connection.roster.read();
    setup.step("setting etcd's data aside");
    await etcd.setAside();
  });
  return true;
}

async function keepsExiting({ clock }: Setup, answers: () => Promise<boolean>): Promise<boolean> {
  const restarts = async (): Promise<number> =>
    Number(await systemctl('show', '--value', '-p', 'NRestarts', etcdService));
  const [began, before] = [clock.monotonic(), await restarts()];
  for (; clock.monotonic() - began < watchMs && !(await answers()); await sleep(250))
    if ((await restarts()) >= before + restartsOfDamagedEtcd) return true;
  return false;
}

import { turnHolder } from '@muster/core/recovery';
import type { EtcdAdmin } from '@muster/registry';
import { SetupError, waitFor } from './setup.ts';
import type { Setup } from './setup.ts';

/**
 * Waits until no server maintains its member of etcd. The caller has written its departure, beside
 * which no further turn is given.
 * @param except - a machine whose turn does not count
 */
export function untilNoTurn(
  setup: Setup,
  roster: Pick<EtcdAdmin['roster'], 'read'>,
  except: string | null,
): Promise<void> {
  const hint = 'start musterd there, or forget that machine, and run this command again';
  const wait = { what: 'the maintenance of etcd', hint, limitMs: 180_000 };
  return waitFor(setup, wait, async () => {
    const { turn, servers } = await roster.read();
    const holder = servers.find(({ machine }) => machine === turnHolder(turn));
    if (holder === undefined || holder.machine === except) return true;
    throw new SetupError(`${holder.hostname} has the turn`);
  });
}

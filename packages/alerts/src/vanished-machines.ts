import type { causesOf, ClusterSnapshot, Holder } from '@muster/core';

/**
 * `machine-absent` ends with the failover, often within seconds. People have to hear of a dead
 * machine all the same, so for notifications it lasts until the machine is back or is no member.
 * @param holders - null: the cluster was set up by hand, and has no list of its members
 */
export function vanishedMachines(
  snapshot: Pick<ClusterSnapshot, 'machines' | 'gone' | 'notified'>,
  holders: readonly Pick<Holder, 'name' | 'role' | 'revoked'>[] | null,
): ReturnType<typeof causesOf> {
  const code = 'machine-absent';
  const seen = new Set(snapshot.gone?.keys());
  for (const open of snapshot.notified?.open ?? [])
    if (open.code === code) seen.add(open.key.slice('machine/'.length));
  // A server without an agent is never present. `server-down` says when it is gone.
  const members = holders
    ?.filter(({ name, role, revoked }) => !revoked && (role === 'worker' || seen.has(name)))
    .map(({ name }) => name);
  return (members ?? [...seen])
    .filter((id) => !snapshot.machines.has(id) && snapshot.gone?.get(id) !== 'forgotten')
    .map((id) => ({
      code,
      key: `${code} ${id}`,
      title: `${id} is absent`,
      why: 'it is off, its musterd is stopped, or it does not reach etcd',
      machines: [id],
    }));
}

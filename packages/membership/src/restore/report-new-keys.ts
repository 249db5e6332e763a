import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import { proxyCredentialPrefixes } from '@muster/core/model/credential';
import type { Membership } from '@muster/host/config/membership';
import { connectToEtcd } from '../setup/connection.ts';
import type { Setup } from '../setup/setup.ts';
import { formatHostnames } from './describe.ts';

/** Prints what is left to do after `--new-keys`. It is read from the cluster, as it is now. */
export async function reportNewKeys(setup: Setup, membership: Membership): Promise<void> {
  const { facts, say } = setup;
  const { registry } = await connectToEtcd(setup, membership);
  const holders = await registry.access.holders();
  say(`${facts.hostname} (${membership.address}) is the only server now, with new keys.`);
  say('All earlier logins and tokens are invalid. No unit changes before "musterctl accept".');
  for (const role of ['server', 'worker']) {
    const waiting = holders
      .filter((each) => each.role === role && each.hasOldKeys && each.revoked === undefined)
      .map(({ name, hostname }) => ({ hostname: hostname ?? name }))
      .toSorted((a, b) => a.hostname.localeCompare(b.hostname));
    if (waiting.length === 0) continue;
    say(
      `To bring ${formatHostnames(waiting)} back, run "musterctl token create ${role}" here, and the command that it prints there.`,
    );
  }
  for (const line of secretsToRotate((await registry.units.cluster()).snapshot())) say(line);
}

/** Lists the secrets that a stolen disk or backup has, each with the way to replace it. */
function secretsToRotate(snapshot: Pick<ClusterSnapshot, 'credentials' | 'notify'>): string[] {
  const { issued, own } = proxyCredentialPrefixes;
  const names = [...snapshot.credentials.keys()].toSorted();
  const remedyOf = (name: string): string => {
    if (name.startsWith(issued))
      return 'Keys of routes, which "musterctl secret remove NAME" renews. The internal CA is then a new one, see "musterctl routes --ca"';
    const kind = name.startsWith(own) ? 'Your own keys of routes' : 'Secrets';
    return `${kind}, with "musterctl secret set --discard-previous NAME"`;
  };
  const lines = [...new Set(names.map(remedyOf))].map(
    (remedy) => `  ${remedy}: ${names.filter((name) => remedyOf(name) === remedy).join(', ')}`,
  );
  if (snapshot.notify !== null) lines.push('  The URLs of alerts, with "musterctl notify set"');
  return lines.length === 0
    ? []
    : ['Whoever has the old keys also has these secrets. Rotate them after "accept":', ...lines];
}

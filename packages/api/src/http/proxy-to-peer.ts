import { findPeerApiUrl, getFromPeer } from '@muster/control/common/peers';
import type { PeerContext } from '@muster/control/common/peers';
import type { UnitRegistry } from '@muster/core/interfaces/unit-registry';
import { alreadySent, sendStream } from './exchange.ts';
import type { HttpExchange, Sent } from './exchange.ts';

/** This is less than the caller's 30 s, after which it would blame this machine for a dead one. */
const deadlineMs = 20_000;

/** Answers a request with the response of another machine to a GET request for `path`. */
export async function proxyToPeer(
  exchange: HttpExchange,
  context: PeerContext & { readonly units: UnitRegistry },
  { machine, path, follow = false }: { machine: string; path: string; follow?: boolean },
): Promise<Sent<never>> {
  const known = (await context.machinesInOutage?.())?.find(({ id }) => id === machine);
  const apiUrl = known?.apiUrl ?? (await findPeerApiUrl(machine, context.units));
  const { signal } = exchange;
  const { body, ...head } = await getFromPeer(context, {
    machine,
    apiUrl,
    path,
    signal,
    deadlineMs,
  });
  await sendStream(exchange, body, { ...head, follow });
  return alreadySent;
}

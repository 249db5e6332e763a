import { InvalidInputError } from '@muster/core';
import { isIpNetwork } from '@muster/core/routes';
import type { FirewallBody, FirewallPatch } from '@muster/protocol';
import { firewallPatch } from '@muster/protocol/schemas/firewall-schemas';
import type { ClusterAuthServices } from '../access/cluster-access.ts';
import { assertFeatureSupported } from '../http/assert-supported.ts';
import { writeContextOf } from '../http/context.ts';
import type { ApiContext, WriteContext } from '../http/context.ts';
import { sendJson } from '../http/exchange.ts';
import { HttpError } from '../http/http-error.ts';
import { retryWithSnapshot } from '../http/retry.ts';
import type { HandlersOf } from '../http/router.ts';
import { snapshotGetHandler } from '../lists/list-handlers.ts';
import { readValidJson } from '../v1/check-body.ts';
import type { firewallOperations } from './operations.ts';
import { renderFirewall } from './render-firewall.ts';

/** @param access - absent if the cluster was set up by hand, and so has no list of its machines */
export function firewallHandlers(
  context: ApiContext,
  access?: ClusterAuthServices,
): HandlersOf<typeof firewallOperations> {
  return {
    '/v1/firewall': {
      GET: snapshotGetHandler(context, renderFirewall),
      PATCH: async (exchange) => {
        const patch = await readValidJson(exchange, firewallPatch);
        if (access === undefined) {
          const message = 'this cluster was not made by "musterctl init", so it has no firewall';
          throw new HttpError(409, 'no-authority', message);
        }
        sendJson(exchange.res, 200, await writeFirewall(writeContextOf(exchange, context), patch));
      },
    },
  };
}

async function writeFirewall(writer: WriteContext, patch: FirewallPatch): Promise<FirewallBody> {
  const wrong = patch.allow?.find((network) => !isIpNetwork(network));
  if (wrong !== undefined) {
    throw new InvalidInputError(
      `${JSON.stringify(wrong)} is no IP address or network: write it like 192.0.2.0/24 or 2001:db8::1`,
    );
  }
  const message = 'the firewall is being changed by others, try again';
  return retryWithSnapshot(writer, message, async (snapshot) => {
    if (patch.isOn === true) assertFeatureSupported(snapshot, 'firewall');
    const { modRevision = 0, ...before } = snapshot.firewall ?? {};
    const settings = { allow: [], ...before, ...patch, origin: writer.origin };
    const written = await writer.units.policy.writeFirewall(settings, modRevision);
    if (written.type !== 'written') return null;
    return renderFirewall({ ...snapshot, firewall: { ...settings, modRevision } });
  });
}

import { NotFoundError } from '@muster/core/runtime/errors';
import type { OrderRetryBody } from '@muster/protocol/bodies';
import { quoted } from '@muster/protocol/schemas/quoted';
import type { WriteContext } from '../common/context.ts';
import { RequestError } from '../common/errors.ts';
import { retryWithSnapshot } from '../common/retry.ts';

/** Ends the pause after a failed order. The attempts stay counted, so the next pause is longer. */
export function retryCertificateOrder(writer: WriteContext, host: string): Promise<OrderRetryBody> {
  const conflict = `the route of ${host} is being changed by others, try again`;
  return retryWithSnapshot(writer, conflict, async ({ routes }) => {
    const route = routes.get(host.toLowerCase());
    if (route === undefined)
      throw new NotFoundError(`no route has the host ${quoted(host)}: see musterctl routes`);
    const { order } = route;
    if (order?.problem === undefined) {
      const pending =
        order === undefined ? '' : ', and the CA may need minutes for the current one';
      throw new RequestError(
        'refused',
        `${host} has no failed order${pending}: see musterctl routes`,
      );
    }
    const now = writer.clock.now();
    if (order.isLimited && order.nextAt > now) {
      const until = new Date(order.nextAt).toISOString();
      throw new RequestError(
        'refused',
        `the CA has asked to wait, so the next attempt is at ${until}: ${order.problem}`,
      );
    }
    // The old error is dropped, so that nobody takes it for the result of the new attempt.
    const due = { ...order, nextAt: now, problem: undefined };
    const written = await writer.units.writeRoute({ ...route, order: due });
    return written.type === 'written' ? { revision: written.revision } : null;
  });
}

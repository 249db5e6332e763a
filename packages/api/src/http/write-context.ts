import type { ControlContext, PlanningWriteContext } from '@muster/control/common/context';
import { requestOrigin } from './caller.ts';
import type { HttpExchange } from './exchange.ts';

export function writeContextOf(
  { req, signal }: HttpExchange,
  context: ControlContext,
): PlanningWriteContext {
  const { units, explainer, self, clock } = context;
  const origin = requestOrigin(req, self.hostname, clock.now());
  return { units, explainer, clock, signal, origin };
}

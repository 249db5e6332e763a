import type { ControlContext, PlanningWriteContext } from '@muster/control/common/context';
import { storeMergedAssets } from '@muster/control/files/merge-assets';
import type { ProjectApplyContext } from '@muster/control/projects/apply-project';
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

export function applyContextOf(
  exchange: HttpExchange,
  context: ControlContext,
): ProjectApplyContext {
  const { signal, caller, budget } = exchange;
  const uploader = { ...context, signal, deployerOf: caller.project };
  return {
    ...writeContextOf(exchange, context),
    budget,
    mergeAssets: (merges) => storeMergedAssets(uploader, merges, budget),
  };
}

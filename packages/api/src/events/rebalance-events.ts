import type { Rebalance } from '@muster/core/model/move';
import { pluralize } from '@muster/core/text/quantities';
import type { EventContent } from '@muster/protocol/schemas/event';
import { recordTransition } from '@muster/protocol/schemas/transition';
import type { RecordChangeOf } from './event-parts.ts';

type Change = RecordChangeOf<'rebalance'>;
type Content = Pick<EventContent, 'time' | 'by' | 'reason' | 'text'> & {
  readonly type: 'rebalance-begun' | 'rebalance-stopped' | 'rebalance-failed' | 'rebalance-over';
};

/** Returns null when only single moves have begun or ended. Their units have their own events. */
export function rebalanceEvent(change: Change): EventContent | null {
  const content = contentOf(change);
  if (content === null) return null;
  return {
    ...content,
    details: recordTransition(change, ({ limit, atOnce, moved }) => ({ limit, atOnce, moved })),
  };
}

function contentOf({ before, after }: Change): Content | null {
  if (after === null) return before === null ? null : endContent(before);
  if (after.end !== undefined) {
    if (before?.end !== undefined) return null;
    const { type, reason } = after.end;
    const text = `the rebalance ${type === 'failed' ? 'has failed' : 'is to end'}: ${reason}`;
    return { type: `rebalance-${type}`, reason, text };
  }
  if (before !== null && before.end === undefined) return null;
  const { by, at: time = null } = after.origin;
  const limit = after.limit === null ? '' : `, ${pluralize(after.limit, 'move')} at most`;
  const text = `a rebalance has begun${limit}, by ${by}`;
  return { type: 'rebalance-begun', time, by, text };
}

function endContent({ moved, end }: Rebalance): Content | null {
  // `rebalance-failed` was the last event of this rebalance.
  if (end?.type === 'failed') return null;
  const text = `the rebalance is over: ${pluralize(moved, 'move')} made`;
  return { type: 'rebalance-over', reason: end?.reason ?? null, text };
}

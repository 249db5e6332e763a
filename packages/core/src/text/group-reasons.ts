import { groupBy } from '../runtime/group-by.ts';
import { pluralize } from './quantities.ts';

/** Items with the same reason. Numbers and machine ids in the reason may differ. */
interface ReasonGroup<T> {
  /** The reason of the first item. */
  readonly reason: string;
  /** True if the reasons of the items differ in their numbers or machine ids. */
  readonly isMixed: boolean;
  readonly items: readonly T[];
}

/** Groups items by reason, and sorts the groups by descending size and then by reason. */
export function groupByReason<T extends { readonly reason: string }>(
  items: readonly T[],
): ReasonGroup<T>[] {
  const groups = groupBy(items, ({ reason }) => reason.replace(/\b[0-9a-f]{32}\b|\d+/g, '#'));
  return [...groups.values()]
    .map((members) => {
      const [{ reason }] = members;
      return { reason, isMixed: members.some((each) => each.reason !== reason), items: members };
    })
    .sort((a, b) => b.items.length - a.items.length || (a.reason < b.reason ? -1 : 1));
}

/** Returns one reason for the whole group. */
export function formatGroupReason({
  reason,
  isMixed,
}: Omit<ReasonGroup<unknown>, 'items'>): string {
  return isMixed ? `${reason}, or the like` : reason;
}

/**
 * Returns the most frequent reason, or '' without any. An example: `312 machines: MachineMetadata
 * wants az=b, the machine has az=a; 3 more for other reasons`
 */
export function summarizeRefusals(refusals: readonly { readonly reason: string }[]): string {
  const [first] = groupByReason(refusals);
  if (first === undefined) return '';
  const { length } = first.items;
  const others = refusals.length - length;
  const rest = others === 0 ? '' : `; ${others} more for other reasons`;
  return `${pluralize(length, 'machine')}: ${formatGroupReason(first)}${rest}`;
}

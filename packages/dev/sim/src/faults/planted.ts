import type { LeaderCampaign, Leadership, PlacementChange } from '@muster/core';

/** A defect that a test plants in muster, to show that an invariant notices it. */
export type Defect = (change: PlacementChange) => PlacementChange;

/** Returns a campaign whose leader writes each change as the defect has made it. */
export function withDefect(campaign: LeaderCampaign, defect: Defect): LeaderCampaign {
  const defective = (leadership: Leadership): Leadership =>
    new Proxy(leadership, {
      get(target, name): unknown {
        if (name === 'commit')
          return (changes: readonly PlacementChange[]) => target.commit(changes.map(defect));
        const member: unknown = Reflect.get(target, name, target);
        return typeof member === 'function' ? member.bind(target) : member;
      },
    });
  return {
    lead: async (signal) => {
      const leadership = await campaign.lead(signal);
      return leadership && defective(leadership);
    },
  };
}

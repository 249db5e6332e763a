import type {
  LeaderCampaign,
  Leadership,
  PlacementChange,
} from '@muster/core/interfaces/leadership';
import type { Maintenance } from '@muster/core/model/maintenance';
import type { PackageUpdates } from '@muster/core/model/package-updates';

/** A defect that a test plants in muster, to show that an invariant notices it. */
export type Defect = (change: PlacementChange) => PlacementChange;

/** A defect in the records that the leader writes for OS updates. */
export interface UpdateDefect {
  readonly packages?: (updates: PackageUpdates) => PackageUpdates;
  readonly maintenance?: (record: Maintenance) => Maintenance;
}

/** Returns a campaign whose leader writes each change as the defect has made it. */
export function withDefect(campaign: LeaderCampaign, defect: Defect): LeaderCampaign {
  return withMethods(campaign, (leadership) => ({
    commit: (changes) => leadership.commit(changes.map(defect)),
  }));
}

export function withUpdateDefect(
  campaign: LeaderCampaign,
  { packages = (same) => same, maintenance = (same) => same }: UpdateDefect,
): LeaderCampaign {
  return withMethods(campaign, (leadership) => ({
    writePackageUpdates: (updates) => leadership.writePackageUpdates(packages(updates)),
    writeTask: (write) =>
      leadership.writeTask({
        ...write,
        record: maintenance(write.record),
        ...(write.packages && { packages: packages(write.packages) }),
      }),
  }));
}

function withMethods(
  campaign: LeaderCampaign,
  methodsFor: (leadership: Leadership) => Partial<Leadership>,
): LeaderCampaign {
  const defective = (leadership: Leadership): Leadership => {
    const methods = methodsFor(leadership);
    return new Proxy(leadership, {
      get(target, name): unknown {
        const member: unknown = Reflect.get(methods, name) ?? Reflect.get(target, name, target);
        return typeof member === 'function' ? member.bind(target) : member;
      },
    });
  };
  return {
    lead: async (signal) => {
      const leadership = await campaign.lead(signal);
      return leadership && defective(leadership);
    },
  };
}

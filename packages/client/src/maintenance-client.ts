import type {
  BrakeBody,
  CordonBody,
  CordonRequest,
  DrainBegunBody,
  DrainProgressBody,
  DrainRequest,
  MachineForgottenBody,
  MachinesDeclaredLostBody,
  MachineNamesBody,
  MachinesBody,
  MachineUsageBody,
  MetadataBody,
  MoveBegunBody,
  MoveRequest,
  MovesBody,
  RebalanceBegunBody,
  RebalancePlanBody,
  RebalanceRequest,
  RebalanceStatusBody,
  RebalanceStoppedBody,
  RebootBegunBody,
  UsageBody,
  UsageQuery,
  OsUpdatesBody,
  PackageAction,
  PackageSkipRequest,
  PackageSkipsBody,
  UpdateGroupPatch,
  UpdateGroupWrittenBody,
  LeftDataBody,
  MetadataPlanBody,
} from '@muster/protocol';
import { nullIfUnsupported } from './api-error.ts';
import { unitPath } from './calls.ts';
import type { RequestFunctions } from './calls.ts';

/** The part of `ApiClient` that changes and updates machines, and moves units between them. */
export function machineAdminClient({ get, json, longPoll }: RequestFunctions) {
  const path = (machine: string): string => `/v1/machines/${encodeURIComponent(machine)}`;
  const groupPath = (group: string): string => `/v1/updates/${encodeURIComponent(group)}`;
  return {
    /** Returns the current resource usage of a machine's units, as that machine measures it. */
    machineUse: (machine: string) => get<MachineUsageBody>(`${path(machine)}/use`),
    /** Returns the resource counters of units, which the server collects from their machines. */
    use: (query: UsageQuery, signal?: AbortSignal) =>
      get<UsageBody>(`/v1/use?${new URLSearchParams(query).toString()}`, signal),
    patchMetadata: (machine: string, patch: Readonly<Record<string, string | null>>) =>
      json<MetadataBody>('PATCH', `${path(machine)}/metadata`, patch),
    /** Returns what the patch would mean for units with data. Null for an older musterd. */
    metadataPlan: (machine: string, patch: Readonly<Record<string, string | null>>) =>
      json<MetadataPlanBody>('POST', `${path(machine)}/metadata-plan`, patch).catch(
        nullIfUnsupported,
      ),
    /** Lists the data that units have left on other machines. Empty for an older musterd. */
    leftData: async () =>
      (await get<LeftDataBody>('/v1/left-data').catch(nullIfUnsupported))?.entries ?? [],
    /** Removes everything that is stored about an absent machine. Waits up to about 10 s for it. */
    forgetMachine: (machine: string) => json<MachineForgottenBody>('DELETE', path(machine)),
    /** Returns the names of all known machines, or null if musterd is too old for this route. */
    machineNames: (signal?: AbortSignal) =>
      get<MachineNamesBody>('/v1/machine-names', signal).catch(nullIfUnsupported),
    /** Returns the absent machines, and whether the brake stops failover because they are many. */
    brake: () => get<BrakeBody & Pick<MachinesBody, 'absent'>>('/v1/brake'),
    /** Declares absent machines as lost: the brake no longer stops failover of their units. */
    acceptLosses: (machines: readonly string[]) =>
      json<MachinesDeclaredLostBody>('POST', '/v1/brake/release', { machines }),
    /** Makes a machine take no new units. */
    cordon: (machine: string, request: CordonRequest) =>
      json<CordonBody>('PUT', `${path(machine)}/cordon`, request),
    /** Makes a machine take new units again, and ends its drain. */
    uncordon: (machine: string) => json<CordonBody>('DELETE', `${path(machine)}/cordon`),
    /** Asks the leader to move the units of a machine away. Does not wait for the moves. */
    drain: (machine: string, request: DrainRequest) =>
      json<DrainBegunBody>('PUT', `${path(machine)}/drain`, request),
    /**
     * Returns the progress of a drain, or a preview if none has begun. `isForced` previews a forced
     * drain. The response is at least as new as `afterRevision`.
     */
    drainStatus: (machine: string, { isForced = false, afterRevision = 0 } = {}) => {
      const query = `force=${isForced}&afterRevision=${afterRevision}`;
      return get<DrainProgressBody>(`${path(machine)}/drain?${query}`);
    },
    /** Asks the leader to drain, reboot and check a machine. Does not wait for it. */
    reboot: (machine: string, request: DrainRequest) =>
      json<RebootBegunBody>('PUT', `${path(machine)}/reboot`, request),
    /** Returns what a reboot would do, if the machines in `all` were rebooted with it. */
    rebootPlan: (
      machine: string,
      { isForced, all }: { isForced: boolean; all: readonly string[] },
    ) => {
      const query = `force=${isForced}&with=${encodeURIComponent(all.join(','))}`;
      return get<DrainProgressBody>(`${path(machine)}/reboot?${query}`);
    },
    /** Asks the leader to move a unit. Does not wait for it. */
    moveUnit: (name: string, machine: string, consent?: Omit<MoveRequest, 'machine'>) =>
      json<MoveBegunBody>('POST', unitPath(name, '/move'), { machine, ...consent }),
    /** Long-polls the moves of units, like `statesAfter`. */
    movesAfter: (revision: number, signal?: AbortSignal) =>
      longPoll<MovesBody>('/v1/moves', revision, signal),
    /** Returns the moves that a rebalance would make now, without making them. */
    rebalancePlan: () => get<RebalancePlanBody>('/v1/rebalance/plan'),
    /** Asks the leader to begin a rebalance. Does not wait for the moves. */
    beginRebalance: (request: RebalanceRequest) =>
      json<RebalanceBegunBody>('POST', '/v1/rebalance', request),
    /** Asks the leader to begin no more moves. Does not wait for moves in progress. */
    stopRebalance: () => json<RebalanceStoppedBody>('DELETE', '/v1/rebalance'),
    /** Long-polls the status of the rebalance, like `statesAfter`. */
    rebalanceAfter: (revision: number, signal?: AbortSignal) =>
      longPoll<RebalanceStatusBody>('/v1/rebalance', revision, signal),
    /** @param afterRevision - the response is at least as new as this revision */
    updates: (afterRevision = 0) =>
      get<OsUpdatesBody>(`/v1/updates?afterRevision=${afterRevision}`),
    /** @param patch - null turns the updates of the group off */
    setUpdates: (group: string, patch: UpdateGroupPatch | null): Promise<UpdateGroupWrittenBody> =>
      patch === null ? json('DELETE', groupPath(group)) : json('PATCH', groupPath(group), patch),
    actOnPackages: (group: string, action: PackageAction) =>
      json<{ revision: number }>('POST', `${groupPath(group)}/packages`, { action }),
    skipPackages: (group: string, request: PackageSkipRequest) =>
      json<PackageSkipsBody>('POST', `${groupPath(group)}/skips`, request),
  };
}

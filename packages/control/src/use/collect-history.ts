import { usageHistoryShape } from '@muster/core/model/usage-history';
import type { UsageHistory, UsageSeries } from '@muster/core/model/usage-history';
import type { UsageHistoryBody } from '@muster/protocol/bodies';
import { localHistoryResponse } from '@muster/protocol/schemas/history-schemas';
import type { ControlContext } from '../common/context.ts';
import { pollMachines } from './poll-machines.ts';
import type { PolledMachine, Poller } from './poll-machines.ts';

type Requester = Poller & Pick<ControlContext, 'usageHistory'>;

const { intervalMs, length } = usageHistoryShape;
const noHistory: UsageHistory = { isComplete: [], cpus: [], memoryBytes: [], disks: [] };

export async function localUsageHistory(
  { usageHistory }: Requester,
  until: number,
  project?: string,
) {
  return usageHistory?.read(until, project) ?? noHistory;
}

/** Adds up the histories of these machines, or of a project on them. */
export async function collectUsageHistory(
  chosen: readonly PolledMachine[],
  project: string | undefined,
  requester: Requester,
  signal: AbortSignal,
): Promise<UsageHistoryBody> {
  const until = Math.floor(requester.clock.now());
  const query = new URLSearchParams({ until: String(until), ...(project && { project }) });
  const question = {
    path: `/v1/local/use-history?${query.toString()}`,
    schema: localHistoryResponse,
    local: () => localUsageHistory(requester, until, project),
  };
  const { answers, missing } = await pollMachines(chosen, question, requester, signal);
  const all = answers.map(({ answer }) => answer);
  return {
    since: (Math.floor(until / intervalMs) - length + 1) * intervalMs,
    intervalMs,
    isComplete: Array.from(
      { length },
      (_, index) => missing.length === 0 && all.every(({ isComplete }) => isComplete[index]),
    ),
    cpus: sumOf(all.map(({ cpus }) => cpus)),
    memoryBytes: sumOf(all.map(({ memoryBytes }) => memoryBytes)),
    disks: all.flatMap(({ disks }) => disks),
    missing,
  };
}

function sumOf(all: readonly UsageSeries[]): UsageSeries {
  return Array.from({ length }, (_, index) => {
    const values = all.map((series) => series[index]).filter((value) => value != null);
    return values.length === 0 ? null : values.reduce((sum, value) => sum + value);
  });
}

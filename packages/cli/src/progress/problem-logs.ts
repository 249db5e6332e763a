import type { ApiClient } from '@muster/client';
import type { ClusterProblemsBody } from '@muster/protocol';
import type { ProblemLogs } from '../output/problem-lines.ts';
import { fetchInvocationLog, fetchLogSince, indentLogLines } from './invocation-log.ts';

/** These limits keep `status` quick and short, however much has failed. */
const maxLogs = 3;
const maxLines = 5;

/** Fetches the last lines of failed jobs and services. A user who may not read a log gets none. */
export async function fetchProblemLogs(
  client: Pick<ApiClient, 'journal'>,
  problems: ClusterProblemsBody['causes'],
): Promise<ProblemLogs> {
  const failed = problems.flatMap(({ code, key, example }) => {
    const isKnownRun = code === 'unit-failed' && example?.invocationId !== undefined;
    return example && (isKnownRun || code === 'job-failed') ? { key, ...example } : [];
  });
  const logs = failed.slice(0, maxLogs).map(async ({ key, invocationId, ...copy }) => {
    const lines =
      invocationId === undefined
        ? await fetchLogSince(client, copy)
        : await fetchInvocationLog(client, { ...copy, invocationId });
    return [key, indentLogLines(lines.slice(-maxLines))] as const;
  });
  return new Map(await Promise.all(logs));
}

import type { ApiClient } from '@muster/client/client';
import type { ClusterProblemsBody } from '@muster/protocol/bodies';
import type { ProblemLogs } from '../output/problem-lines.ts';
import { fetchInvocationLog, fetchLogSince, indentLogLines } from './invocation-log.ts';

type Run = NonNullable<ClusterProblemsBody['causes'][number]['example']> & { readonly key: string };

/** These limits keep `status` quick and short, however much has failed. */
const maxLogs = 3;
const maxLines = 5;

/** Fetches the last lines of failed jobs and services. A user who may not read a log gets none. */
export async function fetchProblemLogs(
  client: Pick<ApiClient, 'journal'>,
  problems: ClusterProblemsBody['causes'],
): Promise<ProblemLogs> {
  const failed = problems.flatMap<Run>(({ code, key, example }) => {
    if (example === undefined) return [];
    const { unit, machine } = example;
    // The latest run of a crash loop may have only just begun, so earlier lines count too.
    if (code === 'unit-flapping' || code === 'unit-restarting')
      return { key, unit, machine, since: 0 };
    const isKnownRun =
      (code === 'unit-failed' || example.hasFailedOnce) && example.invocationId !== undefined;
    return isKnownRun || code === 'job-failed' ? { key, ...example } : [];
  });
  const logs = failed.slice(0, maxLogs).map(async ({ key, invocationId, ...copy }) => {
    const lines =
      invocationId === undefined
        ? await fetchLogSince(client, copy, maxLines)
        : await fetchInvocationLog(client, { ...copy, invocationId }, maxLines);
    return [key, indentLogLines(lines)] as const;
  });
  return new Map(await Promise.all(logs));
}

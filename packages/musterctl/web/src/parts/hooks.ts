import { createContext } from 'preact';
import { useContext, useEffect, useState } from 'preact/hooks';
import type { MachineDetailsBody, RoutesBody } from '@muster/protocol/bodies';
import type { EventLog } from '../live/event-log.ts';
import { messageOf, requestJson } from '../live/requests.ts';
import type { UserPermissions } from '../live/requests.ts';
import { sleep, whileTabVisible } from '../live/waiting.ts';
import type { Cluster } from '../model/cluster.ts';

interface Page {
  readonly cluster: Cluster;
  readonly log: EventLog;
  readonly rights: UserPermissions;
}

export const PageContext = createContext<Page | null>(null);

export function usePage(): Page {
  const page = useContext(PageContext);
  if (page === null) throw new Error('a view is drawn before the cluster has been read');
  return page;
}

/** Polls `read` every `everyMs` while the tab is visible, and restarts when `key` changes. */
export function usePolling<T>(
  read: (unwanted: AbortSignal) => Promise<T>,
  key: string,
  everyMs: number,
): { readonly value?: T; readonly problem?: string } {
  const [answer, setAnswer] = useState<{ value?: T; problem?: string }>({});
  useEffect(
    () =>
      whileTabVisible(async (signal) => {
        while (!signal.aborted) {
          const next = await read(signal).then(
            (value) => ({ value }),
            (error: unknown) => ({ problem: messageOf(error) }),
          );
          if (!signal.aborted) setAnswer(next);
          await sleep(everyMs, signal);
        }
      }),
    [key],
  );
  return answer;
}

/** Like `usePolling`, for a GET request. */
export function usePolledJson<T>(path: string, key: string, everyMs: number) {
  return usePolling(() => requestJson<T>(path), key, everyMs);
}

const pendingDetails = new Map<string, Promise<MachineDetailsBody>>();

/** Rows share a request, so that one silent machine cannot take all of the browser's connections. */
function requestDetails(id: string): Promise<MachineDetailsBody> {
  const request =
    pendingDetails.get(id) ??
    requestJson<MachineDetailsBody>(`v1/machines/${id}/details`).finally(() =>
      pendingDetails.delete(id),
    );
  pendingDetails.set(id, request);
  return request;
}

/** Asks a machine for the facts that are not in etcd, and again when `key` changes. */
export function useMachineDetails(id: string | undefined, key: string) {
  const read = async () => (id ? requestDetails(id) : null);
  const { value, problem } = usePolling(read, `${id} ${key}`, 60_000);
  const why = value?.missing[0]?.why;
  return { details: value?.details, problem: problem ?? (why && `${id} ${why}`) };
}

/** Tracks a request that the user has made. Its function returns the note for its success. */
export function useAction() {
  const [state, setState] = useState<{ isBusy: boolean; note?: string; problem?: string }>({
    isBusy: false,
  });
  const run = (send: () => Promise<string>): void => {
    setState({ isBusy: true });
    send().then(
      (note) => setState({ isBusy: false, note }),
      (error: unknown) => setState({ isBusy: false, problem: messageOf(error) }),
    );
  };
  return { ...state, run };
}

const noRoutes: RoutesBody['routes'] = [];

/** Polls the routes only while a proxy or certificate has a problem, to tell which projects it affects. */
export function useRoutesDuringIngressProblem(): RoutesBody['routes'] {
  const { problems } = usePage().cluster.answers;
  const isNeeded = problems.causes.some(({ code }) => /^(?:proxy|route-certificate)-/.test(code));
  const read = async () =>
    isNeeded ? (await requestJson<RoutesBody>('v1/routes')).routes : noRoutes;
  return usePolling(read, String(isNeeded), 15_000).value ?? noRoutes;
}

type Rights = UserPermissions & { readonly canReadLogs: boolean };

export function useRightsOnUnit(unit: string | undefined): Rights {
  return useRightsOnProject(usePage().cluster.units.get(unit ?? '')?.body.project);
}

export function useRightsOnProject(project: string | null | undefined): Rights {
  const { rights } = usePage();
  const applies = rights.project === undefined || rights.project === project;
  if (!applies) return { canWrite: false, canInspect: false, canReadLogs: false };
  const isLogReader = rights.logs !== undefined && ['*', project].includes(rights.logs);
  return { ...rights, canReadLogs: rights.canInspect || isLogReader };
}

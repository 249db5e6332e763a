import type {
  CredentialListBody,
  CredentialValueBody,
  CredentialWrittenBody,
  DataBackupsBody,
  DataMovePlanBody,
  DataRestorePlanBody,
  StickyPinsBody,
  DnsNamesBody,
  CredentialRestartsBody,
  OrderRetryBody,
  RouteCaBody,
  RoutesBody,
  TimersBody,
  TrafficBody,
  VariablesBody,
  VariablesPatch,
  VariablesWrittenBody,
} from '@muster/protocol';
import { explainMissingRoute, nullIfUnsupported, nullOnErrorCode } from './api-error.ts';
import { unitPath } from './calls.ts';
import type { RequestFunctions } from './calls.ts';

/** The part of `ApiClient` about names, routes, timers, credentials and the data of units. */
export function discoveryClient({ get, json }: RequestFunctions) {
  const pathOf = (name: string): string => `/v1/credentials/${encodeURIComponent(name)}`;
  const explainAge = explainMissingRoute('"musterctl env"');
  const variablesPath = (project: string): string =>
    `/v1/projects/${encodeURIComponent(project)}/variables`;
  return {
    names: () => get<DnsNamesBody>('/v1/names'),
    routes: () => get<RoutesBody>('/v1/routes'),
    routeAuthority: () => get<RouteCaBody>('/v1/routes/ca'),
    retryCertificateOrder: (host: string) =>
      json<OrderRetryBody>('POST', `/v1/routes/${encodeURIComponent(host)}/retry`),
    traffic: (project?: string) => {
      const query = project === undefined ? '' : `?project=${encodeURIComponent(project)}`;
      return get<TrafficBody>(`/v1/traffic${query}`);
    },
    timers: () => get<TimersBody>('/v1/timers'),
    /** Lists the machines to which sticky units are bound. Empty for an older musterd. */
    pins: async () =>
      (await get<StickyPinsBody>('/v1/homes').catch(nullIfUnsupported))?.homes ?? [],
    dataMovePlan: (name: string, machine: string) =>
      get<DataMovePlanBody>(unitPath(name, '/data-move-plan', machine)),
    /** Lists the units with `Backup=`. Empty for an older musterd. */
    dataBackups: async () =>
      (await get<DataBackupsBody>('/v1/data-backups').catch(nullIfUnsupported))?.backups ?? [],
    dataRestorePlan: (name: string, machine?: string) =>
      get<DataRestorePlanBody>(unitPath(name, '/data-restore-plan', machine)),
    credentials: () => get<CredentialListBody>('/v1/credentials'),
    /** Stores a credential's value. Does not wait for the restarts of its units. */
    setCredential: (
      name: string,
      value: Uint8Array,
      options?: { readonly restart: boolean; readonly keepPrevious?: false; readonly force?: true },
    ) => {
      const body = { value: Buffer.from(value).toString('base64'), ...options };
      return json<CredentialWrittenBody>('PUT', pathOf(name), body);
    },
    variables: (project: string) => get<VariablesBody>(variablesPath(project)).catch(explainAge),
    changeVariables: (project: string, patch: VariablesPatch) =>
      json<VariablesWrittenBody>('PATCH', variablesPath(project), patch).catch(explainAge),
    undoCredential: (name: string, force: boolean) =>
      json<CredentialWrittenBody>('POST', `${pathOf(name)}/undo`, { force }),
    discardPreviousValue: (name: string) =>
      json<CredentialWrittenBody>('DELETE', `${pathOf(name)}/previous`),
    removeCredential: (name: string) => json<CredentialWrittenBody>('DELETE', pathOf(name)),
    /** @param afterRevision - the response is at least as new as this revision */
    credentialRestarts: (name: string, afterRevision: number) =>
      get<CredentialRestartsBody>(`${pathOf(name)}/restarts?afterRevision=${afterRevision}`),
    /**
     * Needs the certificate of a machine. Returns null if the credential is not set.
     * @throws {ApiError} 403 when the server knows of no unit of the machine that names it
     */
    credentialValue: async (name: string, signal?: AbortSignal) => {
      const asked = get<CredentialValueBody>(pathOf(name), signal);
      const body = await asked.catch(nullOnErrorCode('not-found'));
      return body && { revision: body.revision, value: Buffer.from(body.value, 'base64') };
    },
  };
}

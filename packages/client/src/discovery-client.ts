import type {
  CredentialListBody,
  CredentialValueBody,
  CredentialWrittenBody,
  HomesBody,
  NamesBody,
  RestartsBody,
} from '@muster/protocol';
import { nullFor } from './api-error.ts';

/** The part of `ApiClient` about names, credentials and the data of units. */
export interface DiscoveryClient {
  names(): Promise<NamesBody>;
  /** An older musterd has none. */
  homes(): Promise<HomesBody['homes']>;
  credentials(): Promise<CredentialListBody>;
  /** Does not wait for the restarts. */
  setCredential(
    name: string,
    value: Uint8Array,
    options?: { readonly restart: boolean },
  ): Promise<CredentialWrittenBody>;
  removeCredential(name: string): Promise<CredentialWrittenBody>;
  /** @param afterRevision - the answer is at least as new as this revision */
  credentialRestarts(name: string, afterRevision: number): Promise<RestartsBody>;
  /**
   * Needs the certificate of a machine. Returns null if the credential is not set.
   * @throws {ApiError} 403 when the server knows of no unit of the machine that names it
   */
  credentialValue(
    name: string,
    signal?: AbortSignal,
  ): Promise<{ readonly value: Buffer; readonly revision: number } | null>;
}

type Json = <T>(method: string, path: string, body?: unknown, signal?: AbortSignal) => Promise<T>;

export function discoveryClient(json: Json): DiscoveryClient {
  const pathOf = (name: string): string => `/v1/credentials/${encodeURIComponent(name)}`;
  return {
    names: () => json('GET', '/v1/names'),
    homes: async () =>
      (await json<HomesBody>('GET', '/v1/homes').catch(nullFor('no-such-path')))?.homes ?? [],
    credentials: () => json('GET', '/v1/credentials'),
    setCredential: (name, value, options) =>
      json('PUT', pathOf(name), { value: Buffer.from(value).toString('base64'), ...options }),
    removeCredential: (name) => json('DELETE', pathOf(name)),
    credentialRestarts: (name, revision) =>
      json('GET', `${pathOf(name)}/restarts?afterRevision=${revision}`),
    credentialValue: async (name, signal) => {
      const asked = json<CredentialValueBody>('GET', pathOf(name), undefined, signal);
      const body = await asked.catch(nullFor('not-found'));
      return body && { revision: body.revision, value: Buffer.from(body.value, 'base64') };
    },
  };
}

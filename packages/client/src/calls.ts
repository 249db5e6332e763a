import type {
  ApiEndpoint,
  JsonEndpoint,
  PathParameterOf,
  RequestOf,
  ResponseOf,
} from '@muster/protocol/endpoint-types';
import { longPollTimeoutMs } from '@muster/protocol/list-changes';

interface CommonOptions {
  /** The parameters of the URL. Those that are undefined are left out. */
  readonly query?: Readonly<Record<string, string | number | boolean | undefined>>;
  readonly body?: unknown;
  readonly signal?: AbortSignal | undefined;
  /** How much longer than usual the server may take to respond. */
  readonly extraMs?: number;
}

/** The options of a request. Each name in braces in the endpoint's path is an option too. */
type CallOptions<E extends ApiEndpoint> = CommonOptions &
  Readonly<Record<PathParameterOf<E>, string>> &
  (RequestOf<E> extends undefined ? { readonly body?: never } : { readonly body: RequestOf<E> });

/** The options may be left out if the endpoint has neither a body nor parameters in its path. */
export type OptionsArgument<E extends ApiEndpoint> =
  Record<never, never> extends CallOptions<E> ? [options?: CallOptions<E>] : [CallOptions<E>];

/** Sends a request, and returns the body of the response. The endpoint decides both types. */
export type Call = <E extends JsonEndpoint>(
  endpoint: E,
  ...options: OptionsArgument<E>
) => Promise<ResponseOf<E>>;

/** Returns the options of a request that waits for a change after `revision`, unless that is 0. */
export function longPoll(revision: number, signal?: AbortSignal) {
  return {
    query: { newerThan: revision },
    extraMs: revision === 0 ? 0 : longPollTimeoutMs,
    signal,
  };
}

/** Builds the HTTP request for an endpoint. */
export function httpRequestFor<E extends ApiEndpoint>(endpoint: E, ...[given]: OptionsArgument<E>) {
  const options: CommonOptions = given ?? {};
  const { query = {}, body, signal } = options;

  const [method = '', template = ''] = endpoint.split(' ');
  const path = template.replaceAll(/\{(\w+)\}/g, (_, name: string) =>
    encodeURIComponent(Reflect.get(options, name)),
  );

  const search = new URLSearchParams();
  for (const [name, value] of Object.entries(query)) {
    if (value !== undefined) search.set(name, String(value));
  }

  return { method, path: search.size === 0 ? path : `${path}?${search.toString()}`, body, signal };
}

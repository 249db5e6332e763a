/** The two kinds of request from which the parts of `ApiClient` are made. */
export interface Calls {
  readonly json: <T>(
    method: string,
    path: string,
    body?: unknown,
    signal?: AbortSignal,
  ) => Promise<T>;
  readonly longPoll: <T>(path: string, revision: number, signal?: AbortSignal) => Promise<T>;
}

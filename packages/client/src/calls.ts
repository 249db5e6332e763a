/** The two request functions on which the parts of `ApiClient` are built. */
export interface RequestFunctions {
  readonly json: <T>(
    method: string,
    path: string,
    body?: unknown,
    signal?: AbortSignal,
  ) => Promise<T>;
  readonly longPoll: <T>(path: string, revision: number, signal?: AbortSignal) => Promise<T>;
}

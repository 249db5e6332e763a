/** Is called for every request, for metrics. Must not throw. */
export interface ApiMetricsObserver {
  /**
   * Called when a request begins. The returned function is called when the request is over: with
   * the status of the response, or with null if the client disconnected before there was one. A
   * stream is one long request.
   */
  readonly request: (request: ObservedRequest) => (status: number | null) => void;
}

interface ObservedRequest {
  /** The HTTP method. Node's parser accepts only known ones, so it is safe as a metric label. */
  readonly method: string;
  /** Pattern of the route, such as `/v1/units/{name}`; `none` when no route matches the path. */
  readonly route: string;
}

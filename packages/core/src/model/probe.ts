/** The TCP port that a probe connects to, on the unit's own machine. */
export interface Listener {
  /** Equals `autoPort` for `Ports=auto`, or in a template whose ports depend on the instance. */
  readonly port: number;
  /** The address that the unit binds. If null, the probe uses the machine's address for clients. */
  readonly address: string | null;
}

/** The health probe that `Check=` configures. */
export type Probe =
  | ({
      readonly type: 'http';
      readonly isTls: boolean;
      /** The value of the Host header. It has no effect on where the probe connects. */
      readonly host: string | null;
      /** The request path with its query string, already URL-encoded. */
      readonly path: string;
    } & Listener)
  | ({ readonly type: 'tcp' } & Listener)
  /** `command` is in the syntax of `ExecStart=`, with its specifiers. */
  | { readonly type: 'exec'; readonly command: string }
  | { readonly type: 'container' };

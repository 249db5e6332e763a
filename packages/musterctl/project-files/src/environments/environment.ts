export interface EnvironmentOptions {
  readonly project?: string;
  readonly env?: string;
  readonly share?: readonly string[];
  readonly profile?: readonly string[];
  readonly adopt?: boolean;
}

/** A second deployment of a project's directories, whose names have a prefix. */
export interface Environment {
  readonly name: string;
  readonly prefix: string;
  /** The qualified names of production that the environment may use. */
  readonly shared: ReadonlySet<string>;
  readonly production: Production;
}

/** The resources of the same directories when they are deployed without an environment. */
export interface Production {
  readonly project: string | null;
  /** The qualified names in all layers, including those that a later layer removes. */
  readonly names: ReadonlySet<string>;
  /** The hosts in production's own layers. Ports and paths come from the same layers. */
  readonly hosts: ReadonlySet<string>;
  readonly ports: ReadonlySet<number>;
  /** The paths on the machine, as `hostPathsOf` returns them. */
  readonly paths: ReadonlySet<string>;
}

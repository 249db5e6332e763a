/**
 * What the code of a package may import. Its tests and `testing` folders may import anything.
 *
 * Each list is a text of names with spaces between them. The name of a package or folder of muster
 * stands for all files below it, except for those in `restrictedFolders`. The name of a library
 * stands for exactly that module, and a `*` at its end for any rest.
 */
export interface AllowedImports {
  /** The packages of muster, without `@muster/`. */
  readonly packages?: string;
  readonly libraries?: string;
  /** The modules of Node, without `node:`, that the package must not import. */
  readonly forbiddenBuiltins?: string;
}

/** A package may import from these, and from any folder `testing`, only if its list names them. */
export const restrictedFolders =
  'core/confinement core/recovery data/machine files/sources project-files/compose/read-compose protocol/schemas';

const core = 'core core/recovery core/confinement';
/** These three files among the schemas do not load TypeBox. */
const protocol =
  'protocol protocol/schemas/event protocol/schemas/journal-priority protocol/schemas/transition';
const io = 'fs* net http* child_process';

export const allowedImports: Readonly<Record<string, AllowedImports>> = {
  // core is pure. Agent and scheduler act only through its interfaces, so that the simulation can
  // run them in memory.
  core: { libraries: '@exodus/bytes/encoding-lite.js', forbiddenBuiltins: `${io} timers*` },
  agent: { packages: core, forbiddenBuiltins: io },
  scheduler: { packages: core, forbiddenBuiltins: io },

  // All other packages reach etcd and D-Bus through these two.
  registry: { packages: core, libraries: 'etcd3 cockatiel protobufjs/minimal.js' },
  systemd: { packages: core, libraries: 'dbus-next dbus-next/lib/dbus-buffer.js' },

  // musterctl loads these too, so they import neither the server nor `protocol/schemas/*`.
  protocol: { packages: core, libraries: '@sinclair/typebox' },
  trust: { packages: `${core} ${protocol}`, libraries: '@peculiar/x509 reflect-metadata' },
  client: { packages: `${core} ${protocol} trust` },
  files: { packages: core, libraries: 'ignore tar/*' },
  builds: { packages: `${core} client ${protocol}` },
  'cluster-backup': { packages: `${core} files`, libraries: 'age-encryption tar/core/raw' },
  data: { packages: `${core} agent client ${protocol} systemd` },

  // The rest of musterd. Only daemon imports api: the other packages call control directly.
  control: {
    packages: `${core} builds client data files files/sources protocol protocol/schemas trust`,
    libraries: '@sinclair/typebox @sinclair/typebox/*',
  },
  api: {
    packages: `${core} client control protocol protocol/schemas trust`,
    libraries: '@sinclair/typebox @sinclair/typebox/*',
  },
  host: { packages: `${core} control registry systemd`, libraries: 'yaml' },
  telemetry: {
    packages: `${core} agent control host registry scheduler systemd`,
    libraries: 'pino prom-client',
  },
  network: { packages: `${core} client host registry systemd telemetry trust` },
  provision: {
    packages: `${core} agent client files host network registry systemd telemetry trust`,
  },
  updates: { packages: `${core} agent host registry systemd` },
  ingress: { packages: `${core} agent client host registry systemd trust` },
  servers: {
    packages: `${core} client cluster-backup control data host ${protocol} registry systemd telemetry
      trust`,
  },
  alerts: { packages: `${core} client control host servers telemetry` },
  membership: {
    packages: `${core} agent client cluster-backup files host ingress network ${protocol} provision
      registry servers systemd telemetry trust`,
  },
  daemon: {
    packages: `${core} agent alerts api client control data/machine host ingress membership
      network provision registry scheduler servers systemd telemetry updates`,
  },

  // The rest of musterctl, which reaches a cluster only over HTTP. project-files uses neither the
  // terminal nor the network.
  'project-files': {
    packages: 'core',
    libraries: 'yaml',
    forbiddenBuiltins: 'net http* tty readline*',
  },
  'cli-base': {
    packages: `${core} client project-files ${protocol} trust`,
    libraries: 'commander yaml',
  },
  artifacts: {
    packages: `${core} builds cli-base client files files/sources project-files project-files/compose/read-compose ${protocol}`,
    libraries: 'commander diff',
  },
  'new-project': {
    packages: `${core} artifacts cli-base files/sources project-files`,
    libraries: 'diff semver/* smol-toml yaml',
  },
  deploy: {
    packages: `${core} artifacts builds cli-base client files/sources new-project project-files
      project-files/compose/read-compose ${protocol}`,
    libraries: 'commander ignore',
  },
  setup: {
    packages: `${core} cli-base client data project-files ${protocol} trust`,
    libraries: 'commander tar/*',
  },
  cli: {
    packages: `${core} artifacts cli-base client cluster-backup data deploy new-project
      project-files project-files/compose/read-compose ${protocol} setup systemd/analyze trust`,
    libraries: 'commander',
  },
  web: {
    packages: `core core/recovery ${protocol}`,
    libraries: 'preact preact/hooks',
    forbiddenBuiltins: '*',
  },

  // The packages in packages/dev.
  lab: { packages: `client ${protocol}` },
  sim: {
    packages: `${core} agent control core/testing data files ingress ${protocol} provision registry
      scheduler systemd updates`,
  },
  chaos: { packages: `${core} client lab ${protocol} sim`, libraries: 'cockatiel etcd3' },
  bench: {
    packages: `${core} agent client control files host lab ${protocol} provision registry
      registry/testing scheduler servers sim systemd telemetry trust`,
  },
  demo: { packages: 'lab' },
  e2e: { packages: `${core} control lab ${protocol} scheduler sim` },
};

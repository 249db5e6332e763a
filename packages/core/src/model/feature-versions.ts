import type { Leader } from './cluster.ts';
import type { Machine } from './machine.ts';

/** The first `recordVersion` of each feature. `moves` has cordons, drains and rolling updates. */
const firstVersions = {
  moves: 1,
  projects: 2,
  reboots: 3,
  successors: 4,
  names: 5,
  credentials: 5,
  sticky: 5,
  heirs: 6,
  once: 6,
  pauses: 6,
  checks: 7,
  files: 8,
  recovery: 9,
  routes: 10,
  notify: 11,
  limits: 12,
  laterConfinedLines: 15,
  isolation: 15,
  trials: 13,
  chat: 13,
  blueGreen: 14,
  assets: 14,
  routeSettings: 15,
  largeEtcd: 15,
  dataMoves: 15,
  atomic: 16,
  forgetRuns: 16,
  packages: 17,
  packageChoices: 22,
  packageRollback: 22,
  rollbackWithoutBootEntry: 23,
  firewall: 18,
  encryption: 22,
  routeReuse: 19,
  postReuse: 22,
  errorLimit: 19,
  unitData: 20,
  backupExclude: 22,
  restoreOptions: 22,
  dataOperations: 21,
  failoverHistory: 21,
  routeAlert: 21,
  setupPackages: 21,
  checklist: 22,
  generatedSecrets: 22,
  backupStorage: 22,
  exec: 22,
  pinnedImages: 22,
  confinedBackups: 23,
  confinedBuilds: 23,
  confinedCpuReservation: 23,
  sshKeys: 23,
  confinedTarget: 23,
  dataUndo: 23,
  follows: 23,
  previews: 23,
  journalPriority: 23,
  releaseUpgrade: 23,
  temporaryCertificates: 23,
  externalAccount: 23,
  closedEtcdPort: 23,
  wildcardRoutes: 23,
  routeOnly: 23,
  diskUsage: 24,
  syncTokens: 24,
  previewVariables: 24,
  dataCopies: 24,
  reachability: 24,
  attempts: 24,
  logReaders: 24,
  deployMessages: 24,
  bundleHolds: 24,
} as const;

export type VersionedFeature = keyof typeof firstVersions;

/** Whether the musterd of a machine, or of the leader, is new enough to support a feature. */
export function knowsFeature(
  { recordVersion = 0 }: { readonly recordVersion?: number },
  feature: VersionedFeature,
): boolean {
  return recordVersion >= firstVersions[feature];
}

/**
 * Returns the ids of the machines whose musterd is too old for a feature, and would ignore its
 * records as the leader. The leader is checked separately, as it has no presence without an agent.
 */
export function machinesTooOldFor(
  cluster: { readonly machines: ReadonlyMap<string, Machine>; readonly leader: Leader | null },
  feature: VersionedFeature,
): readonly string[] {
  const { machines, leader } = cluster;
  const old = [...machines.values()]
    .filter((each) => !knowsFeature(each, feature))
    .map(({ id }) => id);
  if (leader !== null && !knowsFeature(leader, feature)) old.push(leader.machine);
  return [...new Set(old)].sort();
}

import { readFileSync } from 'node:fs';
import { recordVersion } from '@muster/core/model/releases';
import { encodeIdentity } from './access-codec.ts';
import { encodeAudit } from './audit-codec.ts';
import { encodeRollingUpdate } from './rolling-update-codec.ts';
import * as codec from './codec.ts';
import { encodeAddress, encodeCredential, putOrRemovePin } from './discovery-codec.ts';
import { encodeRunningRelease } from './running-release-codec.ts';
import { createKeyBuilder } from './keys.ts';
import type { RecordKind, RecordOf } from './kind.ts';
import { recordKinds } from './kinds.ts';
import type { RecordKindName, RecordKinds } from './kinds.ts';
import { encodeLeader, encodeFirewall } from './codec.ts';
import { encodeEncryption } from './encryption-codec.ts';
import {
  encodeAttempt,
  encodeLimits,
  encodeProject,
  encodeProjectRevision,
} from './project-codec.ts';
import { encodeMaintenance, encodeServerTurn, encodeUpdateGroup } from './maintenance-codec.ts';
import { encodeRequestedMoves, encodeRebalance } from './move-codec.ts';
import { encodeBackupStorage } from './backup-storage-codec.ts';
import { encodeNotified, encodeNotify } from './notify-codec.ts';
import { encodeReachability } from './reachability-codec.ts';
import { encodeRestore, keptCopyReleaseWrite } from './restore-codec.ts';
import { encodeAcmeAccount, encodeRouteHost } from './route-codec.ts';
import { encodeRuns } from './run-codec.ts';
import { encodeUnitState } from './state-codec.ts';
import { encodeTimer } from './timer-codec.ts';
import { encodeBundleReplicas, encodeBundle } from './bundle-codec.ts';
import { encodeDataOperation } from './data-operation-codec.ts';
import { encodeLostTerm } from './lost-term-codec.ts';
import { encodeMachineData } from './machine-data-codec.ts';
import { encodePackageUpdates } from './package-codec.ts';
import type { Delete, Put } from '../store/store.ts';

/*
 * Each line of samples.txt is a key and its stored value, with all optional fields set. Clusters
 * hold such values, so add a new field or kind there, but never change what is already there.
 */
const keys = createKeyBuilder('/muster');
const samples = readFileSync(`${import.meta.dirname}/samples.txt`, 'utf8')
  .trimEnd()
  .split('\n')
  .map((line) => ({ key: line.split(' ', 1).join(), value: line.slice(line.indexOf(' ') + 1) }));

const file = `[Service]\nType=oneshot\nExecStart=/a\n[X-Fleet]\nFiles=a:/a\nOnce=yes\n[X-Files]\nTree=sha256:${'a'.repeat(64)}:/a\n`;
const valueOf = (op: Put | Delete | undefined): string => (op?.type === 'put' ? op.value : '');

/** Kinds that have no encoder are stored as plain JSON by their writers, and so they are here. */
const encoders: {
  [K in RecordKindName]: (record: RecordOf<RecordKinds[K]>, nonce: string) => string;
} = {
  cluster: ({ id, format }) => codec.encodeClusterIdRecord(id, format),
  // A leader always writes its own version.
  leader: (leader, nonce) =>
    encodeLeader(leader, nonce).replace(`:${recordVersion},`, `:${leader.recordVersion},`),
  lostTerm: encodeLostTerm,
  audit: encodeAudit,
  brake: codec.encodeBrake,
  reachability: encodeReachability,
  policy: codec.encodePolicy,
  rebalance: encodeRebalance,
  moves: ({ moves }, nonce) => encodeRequestedMoves(moves, nonce),
  lastClaim: String,
  lastCordon: String,
  unit: (unit, nonce) => codec.encodeUnit({ ...unit, file }, nonce),
  file: String,
  placement: codec.encodePlacement,
  home: (pin, nonce) => valueOf(putOrRemovePin('', pin, nonce)),
  runs: encodeRuns,
  timer: encodeTimer,
  change: encodeRollingUpdate,
  assignment: codec.encodeAssignment,
  state: encodeUnitState,
  address: encodeAddress,
  machine: codec.encodePresence,
  runningRelease: encodeRunningRelease,
  settings: codec.encodeSettings,
  maintenance: encodeMaintenance,
  loss: codec.encodeLoss,
  told: String,
  updates: encodeUpdateGroup,
  dataOperation: encodeDataOperation,
  machineData: encodeMachineData,
  packages: encodePackageUpdates,
  project: encodeProject,
  attempt: encodeAttempt,
  limits: encodeLimits,
  revision: encodeProjectRevision,
  restore: encodeRestore,
  release: (release, nonce) => {
    const write = keptCopyReleaseWrite(keys, release);
    return valueOf(write.ops[0]).replace(String(write.nonce), nonce);
  },
  serverTurn: encodeServerTurn,
  keepers: encodeBundleReplicas,
  tree: encodeBundle,
  copy: () => '{}',
  route: encodeRouteHost,
  firewall: encodeFirewall,
  encryption: encodeEncryption,
  acme: encodeAcmeAccount,
  notify: encodeNotify,
  notified: encodeNotified,
  backupStorage: encodeBackupStorage,
  proxy: (report) => JSON.stringify({ ...report, machine: undefined, modRevision: undefined }),
  proxied: (ports) => JSON.stringify({ ports }),
  holder: encodeIdentity,
  credential: (previous, nonce) => {
    const kept = { previous, former: 'same', restartsUnits: false } as const;
    const { size, rollback = '' } = previous;
    return encodeCredential({ ...previous, ...kept, rollback, value: Buffer.alloc(size) }, nonce);
  },
};

test('each kind of record has a sample', () => {
  const sampled = new Set(samples.map(({ key }) => keys.path(key).type));
  expect([...sampled].sort()).toEqual(Object.keys(recordKinds).sort());
});

test.each(samples)('$key parses, and encodes to the same bytes', ({ key, value }) => {
  const path = keys.path(key);
  if (path.type === 'unknown') throw new Error('no kind has this key');
  const kind: RecordKind = recordKinds[path.type];
  const parsed = kind.parse(path, { key, value, createRevision: 3, modRevision: 9, lease: null });
  if (parsed.type === 'malformed') throw new Error(parsed.problem);
  expect(encoders[path.type](parsed.record as never, 'n')).toBe(value);
});

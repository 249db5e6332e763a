import type { RecordChange } from '@muster/core/interfaces/history';
import type { ParseResult } from '@muster/core/text/json-fields';
import type { StoredKey } from '../store/store.ts';
import { parseHolder } from './access-codec.ts';
import { parseRollingUpdate } from './rolling-update-codec.ts';
import { parseAudit } from './audit-codec.ts';
import { parseBackupStorage } from './backup-storage-codec.ts';
import * as codec from './codec.ts';
import { parseDataOperation } from './data-operation-codec.ts';
import { parseAddress, parseCredential, parsePin } from './discovery-codec.ts';
import { parseEncryption } from './encryption-codec.ts';
import { parseRunningRelease } from './running-release-codec.ts';
import { namedRecordKind, twoPartRecordKind, singletonRecordKind } from './kind.ts';
import type { RecordKind } from './kind.ts';
import { parseAttempt, parseLimits, parseProject, parseProjectRevision } from './project-codec.ts';
import { parseLostTerm } from './lost-term-codec.ts';
import { parseMachineData } from './machine-data-codec.ts';
import { parseMaintenance, parseServerTurn, parseUpdateGroup } from './maintenance-codec.ts';
import { parseRequestedMoves, parseRebalance } from './move-codec.ts';
import { parseNotified, parseNotify } from './notify-codec.ts';
import { parsePackageUpdates } from './package-codec.ts';
import { parseReachability } from './reachability-codec.ts';
import { parseKeptCopyRelease, parseRestore } from './restore-codec.ts';
import {
  parseAcmeAccount,
  parseProxiedPorts,
  parseProxyReport,
  parseRouteHost,
} from './route-codec.ts';
import { parseRuns } from './run-codec.ts';
import { parseUnitState } from './state-codec.ts';
import { parseTimer } from './timer-codec.ts';
import { parseBundleCopy, parseBundleReplicas, parseBundle } from './bundle-codec.ts';

const hasEvents = true;
const asText = ({ value }: StoredKey): ParseResult<string> => ({ type: 'parsed', record: value });

/**
 * All kinds of records below the prefix. Keys, snapshots and the history follow from this table,
 * and the type checker compares it with the interfaces in core. docs/internals/records.md says who
 * writes each kind.
 */
export const recordKinds = {
  cluster: singletonRecordKind('cluster', codec.parseClusterIdRecord, {}),
  leader: singletonRecordKind('leader', codec.parseLeader, { field: 'leader', hasEvents }),
  lostTerm: namedRecordKind(['lost-term', 'fence'], (_, s) => parseLostTerm(s), {
    field: 'lostTerms',
  }),
  audit: singletonRecordKind('audit', parseAudit, { hasEvents }),
  brake: singletonRecordKind('brake', codec.parseBrake, { field: 'brake', hasEvents }),
  reachability: singletonRecordKind('reachability', parseReachability, { field: 'reachability' }),
  policy: singletonRecordKind('policy', codec.parsePolicy, { field: 'policy', hasEvents }),
  firewall: singletonRecordKind('firewall', codec.parseFirewall, { field: 'firewall', hasEvents }),
  encryption: singletonRecordKind('encryption', parseEncryption, {
    field: 'encryption',
    hasEvents,
  }),
  rebalance: singletonRecordKind('rebalance', parseRebalance, { field: 'rebalance', hasEvents }),
  moves: singletonRecordKind('moves', parseRequestedMoves, { field: 'moves' }),
  lastClaim: singletonRecordKind('last-claim', asText, {}),
  lastCordon: singletonRecordKind('last-cordon', asText, {}),
  unit: namedRecordKind(['unit', 'unit'], codec.parseUnit, {
    field: 'units',
    changed: 'units',
    hasEvents,
  }),
  file: namedRecordKind(['file', 'hash'], (_, s) => asText(s), {
    field: 'files',
    changed: 'files',
  }),
  placement: namedRecordKind(['placement', 'unit'], codec.parsePlacement, {
    field: 'placements',
    changed: 'units',
  }),
  home: namedRecordKind(['home', 'unit'], parsePin, {
    field: 'pins',
    changed: 'units',
    hasEvents,
  }),
  dataOperation: namedRecordKind(['data-operation', 'unit'], parseDataOperation, {
    field: 'dataOperations',
  }),
  machineData: namedRecordKind(['machine-data', 'machine'], parseMachineData, {
    field: 'machineData',
  }),
  runs: namedRecordKind(['runs', 'unit'], parseRuns, { field: 'runs', changed: 'units' }),
  timer: namedRecordKind(['timer', 'unit'], (_, s) => parseTimer(s), { field: 'timers' }),
  change: namedRecordKind(['change', 'name'], parseRollingUpdate, {
    field: 'changes',
    changed: 'changes',
    hasEvents,
  }),
  assignment: twoPartRecordKind(['assignment', 'machine', 'unit'], codec.parseAssignment, {
    field: 'assignments',
    changed: 'assignments',
    hasEvents,
  }),
  state: twoPartRecordKind(['state', 'machine', 'unit'], parseUnitState, {
    field: 'states',
    changed: 'states',
    hasEvents,
  }),
  address: twoPartRecordKind(['address', 'unit', 'machine'], parseAddress, {
    field: 'addresses',
    changed: 'addresses',
  }),
  machine: namedRecordKind(['machine', 'machine'], codec.parseMachine, {
    field: 'machines',
    changed: 'machines',
    hasEvents,
  }),
  runningRelease: namedRecordKind(['version', 'machine'], parseRunningRelease, {
    field: 'runningReleases',
  }),
  settings: namedRecordKind(['machine-settings', 'machine'], codec.parseSettings, {
    field: 'settings',
    changed: 'machines',
    hasEvents,
  }),
  maintenance: namedRecordKind(['maintenance', 'machine'], parseMaintenance, {
    field: 'maintenance',
    changed: 'machines',
    hasEvents,
  }),
  loss: namedRecordKind(['loss', 'machine'], codec.parseLoss, { field: 'losses', hasEvents }),
  told: namedRecordKind(['told', 'machine'], (_, s) => asText(s), {}),
  updates: namedRecordKind(['updates', 'group'], parseUpdateGroup, {
    field: 'updateGroups',
    hasEvents,
  }),
  packages: namedRecordKind(['packages', 'group'], parsePackageUpdates, {
    field: 'packageUpdates',
    hasEvents,
  }),
  project: namedRecordKind(['project', 'project'], parseProject, { field: 'projects', hasEvents }),
  attempt: namedRecordKind(['attempt', 'project'], parseAttempt, { field: 'attempts' }),
  limits: namedRecordKind(['limits', 'project'], parseLimits, { field: 'limits' }),
  revision: twoPartRecordKind(['revision', 'project', 'number'], parseProjectRevision, {
    field: 'projectRevisions',
    hasEvents,
  }),
  restore: singletonRecordKind('restore', parseRestore, { field: 'restore', hasEvents }),
  release: twoPartRecordKind(['release', 'machine', 'unit'], parseKeptCopyRelease, {
    field: 'releases',
    changed: 'states',
  }),
  serverTurn: singletonRecordKind('roster/turn', parseServerTurn, { field: 'serverTurn' }),
  keepers: singletonRecordKind('keepers', parseBundleReplicas, { field: 'bundleReplicas' }),
  tree: namedRecordKind(['tree', 'digest'], parseBundle, { field: 'bundles' }),
  copy: twoPartRecordKind(['copy', 'machine', 'digest'], parseBundleCopy, {
    field: 'bundleCopies',
  }),
  route: namedRecordKind(['route', 'host'], parseRouteHost, { field: 'routes' }),
  acme: singletonRecordKind('acme', parseAcmeAccount, { field: 'acme' }),
  backupStorage: singletonRecordKind('backup-storage', parseBackupStorage, {
    field: 'backupStorage',
  }),
  notify: singletonRecordKind('notify', parseNotify, { field: 'notify' }),
  notified: singletonRecordKind('notified', parseNotified, { field: 'notified' }),
  proxy: namedRecordKind(['proxy', 'machine'], parseProxyReport, { field: 'proxies' }),
  proxied: twoPartRecordKind(['proxied', 'entry', 'machine'], (_, s) => parseProxiedPorts(s), {}),
  holder: namedRecordKind(['certificate', 'name'], (_, s) => parseHolder(s), { hasEvents }),
  credential: namedRecordKind(['credential', 'name'], parseCredential, {
    field: 'credentials',
    changed: 'credentials',
    hasEvents,
  }),
} satisfies Record<string, RecordKind> &
  Record<Exclude<RecordChange['type'], 'corrupt'>, { hasEvents: true }>;

export type RecordKinds = typeof recordKinds;
export type RecordKindName = keyof RecordKinds;

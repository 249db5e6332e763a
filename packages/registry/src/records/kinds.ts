import type { Parsed, RecordChange } from '@muster/core';
import type { StoredKey } from '../store/store.ts';
import { parseHolder } from './access-codec.ts';
import { parseChange } from './change-codec.ts';
import { parseAudit } from './audit-codec.ts';
import * as codec from './codec.ts';
import { parseAddress, parseCredential, parseHome } from './discovery-codec.ts';
import { namedKind, pairedKind, singleKind } from './kind.ts';
import type { RecordKind } from './kind.ts';
import { parseLeader } from './leader-codec.ts';
import { parseLimits, parseProject, parseRevision } from './project-codec.ts';
import { parseMaintenance, parseServerTurn } from './maintenance-codec.ts';
import { parseMoves, parseRebalance } from './move-codec.ts';
import { parseNotified, parseNotify } from './notify-codec.ts';
import { parseRelease, parseRestore } from './restore-codec.ts';
import {
  parseAcmeAccount,
  parseProxiedPorts,
  parseProxyReport,
  parseRouteHost,
} from './route-codec.ts';
import { parseRuns } from './run-codec.ts';
import { parseState } from './state-codec.ts';
import { parseTimer } from './timer-codec.ts';
import { parseCopy, parseKeepers, parseTree } from './tree-codec.ts';
import { parseUpdateGroup } from './update-codec.ts';

const hasEvents = true;
const asText = ({ value }: StoredKey): Parsed<string> => ({ type: 'parsed', record: value });

/**
 * All kinds of records below the prefix. Keys, snapshots and the history follow from this table,
 * and the type checker compares it with the interfaces in core. docs/internals/records.md says who
 * writes each kind.
 */
export const kinds = {
  cluster: singleKind('cluster', codec.parseCluster, {}),
  leader: singleKind('leader', parseLeader, { field: 'leader', hasEvents }),
  audit: singleKind('audit', parseAudit, { hasEvents }),
  brake: singleKind('brake', codec.parseBrake, { field: 'brake', hasEvents }),
  policy: singleKind('policy', codec.parsePolicy, { field: 'policy', hasEvents }),
  rebalance: singleKind('rebalance', parseRebalance, { field: 'rebalance', hasEvents }),
  moves: singleKind('moves', parseMoves, { field: 'moves' }),
  lastClaim: singleKind('last-claim', asText, {}),
  lastCordon: singleKind('last-cordon', asText, {}),
  unit: namedKind(['unit', 'unit'], codec.parseUnit, {
    field: 'units',
    changed: 'units',
    hasEvents,
  }),
  file: namedKind(['file', 'hash'], (_, s) => asText(s), { field: 'files', changed: 'files' }),
  placement: namedKind(['placement', 'unit'], codec.parsePlacement, {
    field: 'placements',
    changed: 'units',
  }),
  home: namedKind(['home', 'unit'], parseHome, { field: 'homes', changed: 'units', hasEvents }),
  runs: namedKind(['runs', 'unit'], parseRuns, { field: 'runs', changed: 'units' }),
  timer: namedKind(['timer', 'unit'], (_, s) => parseTimer(s), { field: 'timers' }),
  change: namedKind(['change', 'name'], parseChange, {
    field: 'changes',
    changed: 'changes',
    hasEvents,
  }),
  assignment: pairedKind(['assignment', 'machine', 'unit'], codec.parseAssignment, {
    field: 'assignments',
    changed: 'assignments',
    hasEvents,
  }),
  state: pairedKind(['state', 'machine', 'unit'], parseState, {
    field: 'states',
    changed: 'states',
    hasEvents,
  }),
  address: pairedKind(['address', 'unit', 'machine'], parseAddress, {
    field: 'addresses',
    changed: 'addresses',
  }),
  machine: namedKind(['machine', 'machine'], codec.parseMachine, {
    field: 'machines',
    changed: 'machines',
    hasEvents,
  }),
  settings: namedKind(['machine-settings', 'machine'], codec.parseSettings, {
    field: 'settings',
    changed: 'machines',
    hasEvents,
  }),
  maintenance: namedKind(['maintenance', 'machine'], parseMaintenance, {
    field: 'maintenance',
    changed: 'machines',
    hasEvents,
  }),
  loss: namedKind(['loss', 'machine'], codec.parseLoss, { field: 'losses', hasEvents }),
  told: namedKind(['told', 'machine'], (_, s) => asText(s), {}),
  updates: namedKind(['updates', 'group'], parseUpdateGroup, { field: 'updateGroups', hasEvents }),
  project: namedKind(['project', 'project'], parseProject, { field: 'projects', hasEvents }),
  limits: namedKind(['limits', 'project'], parseLimits, { field: 'limits' }),
  revision: pairedKind(['revision', 'project', 'number'], parseRevision, {
    field: 'projectRevisions',
    hasEvents,
  }),
  restore: singleKind('restore', parseRestore, { field: 'restore', hasEvents }),
  release: pairedKind(['release', 'machine', 'unit'], parseRelease, {
    field: 'releases',
    changed: 'states',
  }),
  serverTurn: singleKind('roster/turn', parseServerTurn, { field: 'serverTurn' }),
  keepers: singleKind('keepers', parseKeepers, { field: 'keepers' }),
  tree: namedKind(['tree', 'digest'], parseTree, { field: 'trees' }),
  copy: pairedKind(['copy', 'machine', 'digest'], parseCopy, { field: 'treeCopies' }),
  route: namedKind(['route', 'host'], parseRouteHost, { field: 'routes' }),
  acme: singleKind('acme', parseAcmeAccount, { field: 'acme' }),
  notify: singleKind('notify', parseNotify, { field: 'notify' }),
  notified: singleKind('notified', parseNotified, { field: 'notified' }),
  proxy: namedKind(['proxy', 'machine'], parseProxyReport, { field: 'proxies' }),
  proxied: pairedKind(['proxied', 'entry', 'machine'], (_, s) => parseProxiedPorts(s), {}),
  holder: namedKind(['certificate', 'name'], (_, s) => parseHolder(s), { hasEvents }),
  credential: namedKind(['credential', 'name'], parseCredential, {
    field: 'credentials',
    changed: 'credentials',
    hasEvents,
  }),
} satisfies Record<string, RecordKind> &
  Record<Exclude<RecordChange['type'], 'corrupt'>, { hasEvents: true }>;

export type Kinds = typeof kinds;
export type KindName = keyof Kinds;

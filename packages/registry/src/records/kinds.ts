import type { Parsed, RecordChange } from '@muster/core';
import type { StoredKey } from '../store/store.ts';
import { parseHolder } from './access-codec.ts';
import { parseChange } from './change-codec.ts';
import { parseAudit } from './audit-codec.ts';
import * as codec from './codec.ts';
import { parseAddress, parseCredential, parseHome } from './discovery-codec.ts';
import { named, paired, single } from './kind.ts';
import type { Kind } from './kind.ts';
import { parseLeader } from './leader-codec.ts';
import { parseLimits, parseProject, parseRevision } from './project-codec.ts';
import { parseMaintenance, parseTurn } from './maintenance-codec.ts';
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
 * All kinds of records below the prefix. Keys, snapshots and the history follow from this table, and
 * the type checker compares it with the interfaces in core. docs/internals/records.md says who
 * writes each kind.
 */
export const kinds = {
  cluster: single('cluster', codec.parseCluster, {}),
  leader: single('leader', parseLeader, { field: 'leader', hasEvents }),
  audit: single('audit', parseAudit, { hasEvents }),
  brake: single('brake', codec.parseBrake, { field: 'brake', hasEvents }),
  policy: single('policy', codec.parsePolicy, { field: 'policy', hasEvents }),
  rebalance: single('rebalance', parseRebalance, { field: 'rebalance', hasEvents }),
  moves: single('moves', parseMoves, { field: 'moves' }),
  lastClaim: single('last-claim', asText, {}),
  lastCordon: single('last-cordon', asText, {}),
  unit: named(['unit', 'unit'], codec.parseUnit, { field: 'units', changed: 'units', hasEvents }),
  file: named(['file', 'hash'], (_, s) => asText(s), { field: 'files', changed: 'files' }),
  placement: named(['placement', 'unit'], codec.parsePlacement, {
    field: 'placements',
    changed: 'units',
  }),
  home: named(['home', 'unit'], parseHome, { field: 'homes', changed: 'units', hasEvents }),
  runs: named(['runs', 'unit'], parseRuns, { field: 'runs', changed: 'units' }),
  timer: named(['timer', 'unit'], (_, s) => parseTimer(s), { field: 'timers' }),
  change: named(['change', 'name'], parseChange, {
    field: 'changes',
    changed: 'changes',
    hasEvents,
  }),
  assignment: paired(['assignment', 'machine', 'unit'], codec.parseAssignment, {
    field: 'assignments',
    changed: 'assignments',
    hasEvents,
  }),
  state: paired(['state', 'machine', 'unit'], parseState, {
    field: 'states',
    changed: 'states',
    hasEvents,
  }),
  address: paired(['address', 'unit', 'machine'], parseAddress, {
    field: 'addresses',
    changed: 'addresses',
  }),
  machine: named(['machine', 'machine'], codec.parseMachine, {
    field: 'machines',
    changed: 'machines',
    hasEvents,
  }),
  settings: named(['machine-settings', 'machine'], codec.parseSettings, {
    field: 'settings',
    changed: 'machines',
    hasEvents,
  }),
  maintenance: named(['maintenance', 'machine'], parseMaintenance, {
    field: 'maintenance',
    changed: 'machines',
    hasEvents,
  }),
  loss: named(['loss', 'machine'], codec.parseLoss, { field: 'losses', hasEvents }),
  told: named(['told', 'machine'], (_, s) => asText(s), {}),
  updates: named(['updates', 'group'], parseUpdateGroup, { field: 'updateGroups', hasEvents }),
  project: named(['project', 'project'], parseProject, { field: 'projects', hasEvents }),
  limits: named(['limits', 'project'], parseLimits, { field: 'limits' }),
  revision: paired(['revision', 'project', 'number'], parseRevision, {
    field: 'projectRevisions',
    hasEvents,
  }),
  restore: single('restore', parseRestore, { field: 'restore', hasEvents }),
  release: paired(['release', 'machine', 'unit'], parseRelease, {
    field: 'releases',
    changed: 'states',
  }),
  serverTurn: single('roster/turn', parseTurn, { field: 'serverTurn' }),
  keepers: single('keepers', parseKeepers, { field: 'keepers' }),
  tree: named(['tree', 'digest'], parseTree, { field: 'trees' }),
  copy: paired(['copy', 'machine', 'digest'], parseCopy, { field: 'treeCopies' }),
  route: named(['route', 'host'], parseRouteHost, { field: 'routes' }),
  acme: single('acme', parseAcmeAccount, { field: 'acme' }),
  notify: single('notify', parseNotify, { field: 'notify' }),
  notified: single('notified', parseNotified, { field: 'notified' }),
  proxy: named(['proxy', 'machine'], parseProxyReport, { field: 'proxies' }),
  proxied: paired(['proxied', 'entry', 'machine'], (_, s) => parseProxiedPorts(s), {}),
  holder: named(['certificate', 'name'], (_, s) => parseHolder(s), { hasEvents }),
  credential: named(['credential', 'name'], parseCredential, {
    field: 'credentials',
    changed: 'credentials',
    hasEvents,
  }),
} satisfies Record<string, Kind> &
  Record<Exclude<RecordChange['type'], 'corrupt'>, { hasEvents: true }>;

export type Kinds = typeof kinds;
export type KindName = keyof Kinds;

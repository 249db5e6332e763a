import { InvalidInputError } from '@muster/core';
import { keysUnder } from '../store/store.ts';
import type { KeyRange } from '../store/store.ts';

/** Builds the keys of all records. docs/internals/architecture.md lists them. */
export interface Keys {
  readonly all: KeyRange;
  readonly cluster: string;
  readonly leader: string;
  readonly audit: string;
  readonly brake: string;
  readonly policy: string;
  readonly rebalance: string;
  readonly moves: string;
  readonly lastCordon: string;
  loss(machine: string): string;
  maintenance(machine: string): string;
  updates(group: string): string;
  project(name: string): string;
  projectRevision(project: string, number: number): string;
  file(hash: string): string;
  unit(name: string): string;
  placement(unit: string): string;
  machine(id: string): string;
  readonly machines: KeyRange;
  settings(machine: string): string;
  assignment(machine: string, unit: string): string;
  assignmentsOf(machine: string): KeyRange;
  state(machine: string, unit: string): string;
  statesOf(machine: string): KeyRange;
  told(machine: string): string;
  address(unit: string, machine: string): string;
  readonly addresses: KeyRange;
  home(unit: string): string;
  credential(name: string): string;
  readonly credentials: KeyRange;
  /** Values are outside of `all`, like the authorities. */
  credentialValue(name: string): string;
  holder(name: string): string;
  readonly holders: KeyRange;
  /** Authorities and tokens are outside of `all`, where no list, event or worker can read them. */
  readonly authorities: string;
  token(hash: string): string;
  readonly tokens: KeyRange;
  /** Takes a key apart. Keys of other prefixes or later versions are `unknown`. */
  path(key: string): KeyPath;
}

const singleKeys = [
  'cluster',
  'leader',
  'audit',
  'brake',
  'policy',
  'rebalance',
  'moves',
  'last-cordon',
] as const;

export type KeyPath =
  | { readonly type: (typeof singleKeys)[number] | 'unknown' }
  | { readonly type: 'updates'; readonly group: string }
  | { readonly type: 'project'; readonly project: string }
  | { readonly type: 'revision'; readonly project: string; readonly number: number }
  | { readonly type: 'holder'; readonly name: string }
  | { readonly type: 'credential'; readonly name: string }
  | { readonly type: 'home'; readonly unit: string }
  | { readonly type: 'address'; readonly unit: string; readonly machine: string }
  | { readonly type: 'file'; readonly hash: string }
  | { readonly type: 'unit' | 'placement'; readonly unit: string }
  | {
      readonly type: 'machine' | 'settings' | 'loss' | 'maintenance' | 'told';
      readonly machine: string;
    }
  | { readonly type: 'assignment' | 'state'; readonly machine: string; readonly unit: string };

/** @throws {InvalidInputError} if the prefix does not look like `/muster` */
export function keysOf(prefix: string): Keys {
  if (!/^(\/[\w.-]+)+$/.test(prefix)) {
    throw new InvalidInputError(
      `etcd prefix "${prefix}": it must look like /muster (begin with a slash, not end with one)`,
    );
  }
  const under = `${prefix}/`;
  return {
    all: keysUnder(under),
    cluster: `${under}cluster`,
    leader: `${under}leader`,
    audit: `${under}audit`,
    brake: `${under}brake`,
    policy: `${under}policy`,
    rebalance: `${under}rebalance`,
    moves: `${under}moves`,
    lastCordon: `${under}last-cordon`,
    loss: (machine) => `${under}loss/${machine}`,
    maintenance: (machine) => `${under}maintenance/${machine}`,
    updates: (group) => `${under}updates/${group}`,
    project: (name) => `${under}project/${name}`,
    projectRevision: (project, number) => `${under}revision/${project}/${number}`,
    file: (hash) => `${under}file/${hash}`,
    unit: (name) => `${under}unit/${name}`,
    placement: (unit) => `${under}placement/${unit}`,
    machine: (id) => `${under}machine/${id}`,
    machines: keysUnder(`${under}machine/`),
    settings: (machine) => `${under}machine-settings/${machine}`,
    assignment: (machine, unit) => `${under}assignment/${machine}/${unit}`,
    assignmentsOf: (machine) => keysUnder(`${under}assignment/${machine}/`),
    state: (machine, unit) => `${under}state/${machine}/${unit}`,
    statesOf: (machine) => keysUnder(`${under}state/${machine}/`),
    told: (machine) => `${under}told/${machine}`,
    address: (unit, machine) => `${under}address/${unit}/${machine}`,
    addresses: keysUnder(`${under}address/`),
    home: (unit) => `${under}home/${unit}`,
    credential: (name) => `${under}credential/${name}`,
    credentials: keysUnder(`${under}credential/`),
    credentialValue: (name) => `${prefix}.credentials/${name}`,
    holder: (name) => `${under}certificate/${name}`,
    holders: keysUnder(`${under}certificate/`),
    authorities: `${prefix}.ca/authorities`,
    token: (hash) => `${prefix}.ca/token/${hash}`,
    tokens: keysUnder(`${prefix}.ca/token/`),
    path: (key) =>
      key.startsWith(under) ? parsePath(key.slice(under.length)) : { type: 'unknown' },
  };
}

function parsePath(path: string): KeyPath {
  const slash = path.indexOf('/');
  if (slash < 0) return { type: singleKeys.find((key) => key === path) ?? 'unknown' };
  if (path.endsWith('/')) return { type: 'unknown' };
  const kind = path.slice(0, slash);
  const next = path.indexOf('/', slash + 1);
  if (next < 0) return withOneName(kind, path.slice(slash + 1));
  if (path.includes('/', next + 1)) return { type: 'unknown' };
  return withTwoNames(kind, path.slice(slash + 1, next), path.slice(next + 1));
}

function withOneName(kind: string, name: string): KeyPath {
  switch (kind) {
    case 'unit':
      return { type: 'unit', unit: name };
    case 'placement':
      return { type: 'placement', unit: name };
    case 'home':
      return { type: 'home', unit: name };
    case 'file':
      return { type: 'file', hash: name };
    case 'machine':
    case 'loss':
    case 'maintenance':
    case 'told':
      return { type: kind, machine: name };
    case 'machine-settings':
      return { type: 'settings', machine: name };
    case 'updates':
      return { type: 'updates', group: name };
    case 'project':
      return { type: 'project', project: name };
    case 'certificate':
      return { type: 'holder', name };
    case 'credential':
      return { type: 'credential', name };
    default:
      return { type: 'unknown' };
  }
}

function withTwoNames(kind: string, first: string, second: string): KeyPath {
  switch (kind) {
    case 'assignment':
      return { type: 'assignment', machine: first, unit: second };
    case 'state':
      return { type: 'state', machine: first, unit: second };
    case 'address':
      return { type: 'address', unit: first, machine: second };
    case 'revision':
      if (!/^[1-9]\d{0,14}$/.test(second)) return { type: 'unknown' };
      return { type: 'revision', project: first, number: Number(second) };
    default:
      return { type: 'unknown' };
  }
}

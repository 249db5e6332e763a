import type {
  Address,
  Assignment,
  Brake,
  ClusterSnapshot,
  CorruptRecord,
  Credential,
  Home,
  Leader,
  Loss,
  Machine,
  MachineSettings,
  Maintenance,
  Placement,
  Policy,
  Project,
  ProjectRevision,
  Rebalance,
  RequestedMoves,
  Revision,
  Unit,
  UnitState,
  UpdateGroup,
} from '@muster/core';
import {
  parseAssignment,
  parseBrake,
  parseLoss,
  parsePlacement,
  parsePolicy,
  parsePresence,
  parseSettings,
  parseUnit,
} from '../records/codec.ts';
import { parseAddress, parseCredential, parseHome } from '../records/discovery-codec.ts';
import { parseState } from '../records/state-codec.ts';
import { parseLeader } from '../records/leader-codec.ts';
import { parseMaintenance } from '../records/maintenance-codec.ts';
import { parseMoves, parseRebalance } from '../records/move-codec.ts';
import { parseProject, parseRevision } from '../records/project-codec.ts';
import { parseUpdateGroup } from '../records/update-codec.ts';
import type { Parsed } from '../records/fields.ts';
import type { KeyPath, Keys } from '../records/keys.ts';
import type { Change } from './diff.ts';
import type { StoredKey } from '../store/store.ts';

const maxHostnames = 10_000;

type Nested<T, Key = string> = Map<string, Map<Key, T>>;

/**
 * Holds the decoded records of the cluster. Snapshots share its maps, so they change with the next
 * `apply`.
 */
export class ClusterModel {
  readonly #keys: Keys;
  readonly #units = new Map<string, Unit>();
  readonly #files = new Map<string, string>();
  readonly #fileRevisions = new Map<string, Revision>();
  readonly #machines = new Map<string, Machine>();
  readonly #hostnames = new Map<string, string>();
  readonly #settings = new Map<string, MachineSettings>();
  readonly #placements = new Map<string, Placement>();
  readonly #assignments: Nested<Assignment> = new Map();
  readonly #states: Nested<UnitState> = new Map();
  readonly #addresses: Nested<Address> = new Map();
  readonly #homes = new Map<string, Home>();
  readonly #credentials = new Map<string, Credential>();
  readonly #problems = new Map<string, string>();
  readonly #losses = new Map<string, Loss>();
  readonly #maintenance = new Map<string, Maintenance>();
  readonly #updateGroups = new Map<string, UpdateGroup>();
  readonly #projects = new Map<string, Project>();
  readonly #projectRevisions: Nested<ProjectRevision, number> = new Map();
  #lastCordon: Revision = 0;
  #leader: Leader | null = null;
  #brake: Brake | null = null;
  #policy: Policy | null = null;
  #rebalance: Rebalance | null = null;
  #moves: RequestedMoves | null = null;
  #corrupt: readonly CorruptRecord[] = [];

  constructor(keys: Keys) {
    this.#keys = keys;
  }

  snapshot(revision: Revision, clusterId: string): ClusterSnapshot {
    return {
      revision,
      clusterId,
      units: this.#units,
      files: this.#files,
      fileRevisions: this.#fileRevisions,
      machines: this.#machines,
      hostnames: this.#hostnames,
      settings: this.#settings,
      placements: this.#placements,
      assignments: this.#assignments,
      states: this.#states,
      addresses: this.#addresses,
      homes: this.#homes,
      credentials: this.#credentials,
      leader: this.#leader,
      brake: this.#brake,
      policy: this.#policy,
      rebalance: this.#rebalance,
      moves: this.#moves,
      losses: this.#losses,
      maintenance: this.#maintenance,
      lastCordon: this.#lastCordon,
      updateGroups: this.#updateGroups,
      projects: this.#projects,
      projectRevisions: this.#projectRevisions,
      corrupt: this.#corrupt,
    };
  }

  hasUnit(name: string): boolean {
    return this.#units.has(name);
  }

  /** @returns the records that have become corrupt */
  apply(changes: readonly Change[], onChange?: (path: KeyPath) => void): readonly CorruptRecord[] {
    const corrupt: CorruptRecord[] = [];
    let hadProblem = false;
    for (const { key, stored } of changes) {
      hadProblem = this.#problems.delete(key) || hadProblem;
      const path = this.#keys.path(key);
      onChange?.(path);
      const problem = this.#put(path, stored);
      if (problem === null) continue;
      this.#problems.set(key, problem);
      corrupt.push({ key, problem });
    }
    if (hadProblem || corrupt.length > 0) {
      this.#corrupt = [...this.#problems]
        .map(([key, problem]) => ({ key, problem }))
        .sort((a, b) => (a.key < b.key ? -1 : 1));
    }
    return corrupt;
  }

  #put(path: KeyPath, stored: StoredKey | null): string | null {
    switch (path.type) {
      case 'unit':
        return put(this.#units, path.unit, stored && parseUnit(path.unit, stored));
      case 'placement':
        return put(this.#placements, path.unit, stored && parsePlacement(path.unit, stored));
      case 'machine':
        if (stored === null) this.#keepHostname(path.machine);
        return put(this.#machines, path.machine, stored && parseMachine(path.machine, stored));
      case 'settings':
        return put(this.#settings, path.machine, stored && parseSettings(path.machine, stored));
      case 'assignment':
        return putNested(
          this.#assignments,
          [path.unit, path.machine],
          stored && parseAssignment(path, stored),
        );
      case 'state':
        return putNested(
          this.#states,
          [path.unit, path.machine],
          stored && parseState(path, stored),
        );
      case 'address':
        return putNested(
          this.#addresses,
          [path.unit, path.machine],
          stored && parseAddress(path, stored),
        );
      case 'home':
        return put(this.#homes, path.unit, stored && parseHome(path.unit, stored));
      case 'credential':
        return put(this.#credentials, path.name, stored && parseCredential(path.name, stored));
      case 'file':
        this.#putFile(path.hash, stored);
        return null;
      case 'loss':
        return put(this.#losses, path.machine, stored && parseLoss(path.machine, stored));
      case 'maintenance':
        return put(
          this.#maintenance,
          path.machine,
          stored && parseMaintenance(path.machine, stored),
        );
      case 'updates':
        return put(this.#updateGroups, path.group, stored && parseUpdateGroup(path.group, stored));
      case 'project':
        return put(this.#projects, path.project, stored && parseProject(path.project, stored));
      case 'revision':
        return putNested(
          this.#projectRevisions,
          [path.project, path.number],
          stored && parseRevision(path, stored),
        );
      case 'last-cordon':
        this.#lastCordon = stored?.modRevision ?? 0;
        return null;
      case 'leader':
        return this.#putLeader(stored);
      case 'brake':
        return this.#putBrake(stored);
      case 'policy':
        return this.#putPolicy(stored);
      case 'rebalance':
        return this.#putRebalance(stored);
      case 'moves':
        return this.#putMoves(stored);
      case 'cluster':
      case 'audit':
      case 'told':
      case 'holder':
      case 'unknown':
        return null;
    }
  }

  #keepHostname(id: string): void {
    const machine = this.#machines.get(id);
    if (machine !== undefined) this.#hostnames.set(id, machine.hostname);
    const [oldest = ''] = this.#hostnames.keys();
    if (this.#hostnames.size > maxHostnames) this.#hostnames.delete(oldest);
  }

  #putFile(hash: string, stored: StoredKey | null): void {
    if (stored === null) {
      this.#files.delete(hash);
      this.#fileRevisions.delete(hash);
    } else {
      this.#files.set(hash, stored.value);
      this.#fileRevisions.set(hash, stored.modRevision);
    }
  }

  #putLeader(stored: StoredKey | null): string | null {
    const parsed = stored && parseLeader(stored);
    this.#leader = parsed?.type === 'parsed' ? parsed.record : null;
    return parsed?.type === 'malformed' ? parsed.problem : null;
  }

  #putBrake(stored: StoredKey | null): string | null {
    const parsed = stored && parseBrake(stored);
    this.#brake = parsed?.type === 'parsed' ? parsed.record : null;
    return parsed?.type === 'malformed' ? parsed.problem : null;
  }

  #putPolicy(stored: StoredKey | null): string | null {
    const parsed = stored && parsePolicy(stored);
    this.#policy = parsed?.type === 'parsed' ? parsed.record : null;
    return parsed?.type === 'malformed' ? parsed.problem : null;
  }

  #putRebalance(stored: StoredKey | null): string | null {
    const parsed = stored && parseRebalance(stored);
    this.#rebalance = parsed?.type === 'parsed' ? parsed.record : null;
    return parsed?.type === 'malformed' ? parsed.problem : null;
  }

  #putMoves(stored: StoredKey | null): string | null {
    const parsed = stored && parseMoves(stored);
    this.#moves = parsed?.type === 'parsed' ? parsed.record : null;
    return parsed?.type === 'malformed' ? parsed.problem : null;
  }
}

function parseMachine(id: string, stored: StoredKey): Parsed<Machine> {
  const parsed = parsePresence(id, stored);
  return parsed.type === 'malformed' ? parsed : { type: 'parsed', record: parsed.record.machine };
}

/** @returns the problem of the record; null: it is valid or was removed */
function put<T, Key>(map: Map<Key, T>, name: Key, parsed: Parsed<T> | null): string | null {
  if (parsed?.type === 'parsed') map.set(name, parsed.record);
  else map.delete(name);
  return parsed?.type === 'malformed' ? parsed.problem : null;
}

function putNested<T, Key>(
  maps: Nested<T, Key>,
  [name, key]: readonly [string, Key],
  parsed: Parsed<T> | null,
): string | null {
  const inner = maps.get(name) ?? new Map<Key, T>();
  const problem = put(inner, key, parsed);
  if (inner.size === 0) maps.delete(name);
  else maps.set(name, inner);
  return problem;
}

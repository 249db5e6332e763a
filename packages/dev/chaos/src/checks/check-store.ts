import type { Evidence, StoreChange, Violation } from '../evidence.ts';
import { replay } from './replay.ts';
import type { StoreMoment } from './replay.ts';
import type { CastUnit } from '../units.ts';

/** The leader may have used metadata that was replaced up to this long before its write. */
const decidingMs = 3000;

/** I4: at every revision, new assignments respect the options of the units. */
export function checkConstraints(evidence: Evidence): Violation[] {
  const found: Violation[] = [];
  const metadata = new MetadataHistory();
  for (const moment of replay(evidence.changes, evidence.restores)) {
    metadata.take(moment);
    const report = (text: string): void => {
      found.push({ invariant: 'I4', text: `at revision ${moment.revision} ${text}` });
    };
    for (const change of moment.changed) {
      const assignment = assignmentOf(evidence.cast, change);
      // Only new assignments are checked: the records behind the decision may change later.
      if (assignment === null || change.createRevision !== moment.revision) continue;
      checkAssignment(evidence, { ...assignment, moment, metadata }, report);
    }
  }
  return found;
}

interface Assigned {
  readonly unit: CastUnit;
  readonly machine: string;
  readonly seenAt: number;
}

function checkAssignment(
  { cast, machines }: Evidence,
  {
    unit,
    machine,
    seenAt,
    moment,
    metadata,
  }: Assigned & {
    moment: StoreMoment;
    metadata: MetadataHistory;
  },
  report: (text: string) => void,
): void {
  const { name, apart, follows, only } = unit;
  const where = `${name} was put on machine ${machines.get(machine)}`;
  const holds = (other: string): boolean => isAssigned(moment, other, machine);
  for (const other of cast) {
    if (apart === null || other.apart !== apart || other.name === name) continue;
    if (holds(other.name)) report(`${where}, which has ${other.name}`);
  }
  if (follows !== null && !holds(follows)) report(`${where}, which does not have ${follows}`);
  if (only?.type === 'machine' && only.machine !== machines.get(machine))
    report(`${where}, not ${only.machine}`);
  if (only?.type === 'metadata' && !metadata.had(machine, { ...only, at: seenAt })) {
    report(`${where}, which had no ${only.key}=${only.value}`);
  }
}

function isAssigned({ records }: StoreMoment, unit: string, machine: string): boolean {
  const role = records.get(`assignment/${machine}/${unit}`)?.record?.['role'];
  return role !== undefined && role !== 'released';
}

/** Returns null if the change does not assign a unit of the run to a machine. */
function assignmentOf(cast: readonly CastUnit[], change: StoreChange): Assigned | null {
  const [kind, machine = '', name] = change.key.split('/');
  const unit = cast.find((each) => each.name === name);
  if (kind !== 'assignment' || unit === undefined || change.record === null) return null;
  if (change.record['role'] === 'released') return null;
  return { unit, machine, seenAt: change.seenAt };
}

/** The metadata that clients have set, and until when each value was valid. */
class MetadataHistory {
  readonly #values = new Map<string, { value: unknown; until: number }[]>();

  take({ changed, restored }: StoreMoment): void {
    if (restored !== null) this.#values.clear();
    for (const { key, record, seenAt } of [...(restored?.records ?? []), ...changed]) {
      const [kind, machine = ''] = key.split('/');
      const metadata = record?.['metadata'];
      if (kind !== 'machine-settings' || typeof metadata !== 'object' || metadata === null)
        continue;
      for (const [name, value] of Object.entries(metadata)) {
        const id = `${machine} ${name}`;
        const values = this.#values.get(id) ?? [];
        const last = values.at(-1);
        if (last !== undefined) last.until = seenAt;
        this.#values.set(id, [...values, { value, until: Number.POSITIVE_INFINITY }]);
      }
    }
  }

  /** Whether the machine had this value when the leader decided on a write of that time. */
  had(machine: string, { key, value, at }: { key: string; value: string; at: number }): boolean {
    const values = this.#values.get(`${machine} ${key}`) ?? [];
    return values.some((each) => each.value === value && each.until >= at - decidingMs);
  }
}

/** I5: only the leader at that revision writes assignments. */
export function checkFence({ changes, restores }: Evidence): Violation[] {
  const found: Violation[] = [];
  for (const { revision, changed, ledBy } of replay(changes, restores)) {
    for (const { key, record } of changed) {
      if (!key.startsWith('assignment/') && !key.startsWith('placement/')) continue;
      const fence = record === null ? fenceOfRemoval(key, changed) : fenceOf(record);
      if (fence === null || (ledBy !== null && fence === ledBy.createRevision)) continue;
      const leads =
        ledBy === null ? 'no machine' : `the leader since revision ${ledBy.createRevision}`;
      const done = record === null ? 'removed' : 'written';
      const text = `at revision ${revision} ${key} was ${done} by the leader since revision ${fence}, while ${leads} led`;
      found.push({ invariant: 'I5', text });
    }
  }
  return found;
}

/** Returns the fence of a record: the create revision of its writer's `leader` key. */
function fenceOf({ nonce }: Readonly<Record<string, unknown>>): number {
  return Number(String(nonce).split('.')[0]);
}

/**
 * Returns the fence of a removal, from the audit record of its transaction; null: it is not there.
 */
function fenceOfRemoval(key: string, changed: readonly StoreChange[]): number | null {
  const withdrawn = changed.find((change) => change.key === 'audit')?.record?.['withdrawn'];
  const entries: readonly Record<string, unknown>[] = Array.isArray(withdrawn) ? withdrawn : [];
  const entry = entries.find(
    ({ machine, unit }) => key === ['assignment', machine, unit].join('/'),
  );
  return typeof entry?.['fence'] === 'number' ? entry['fence'] : null;
}

/**
 * I9: within a boot, a machine never reports an older assignment as carried out after a newer one.
 * A restored store has older assignments, so each store is judged by itself.
 */
export function checkAnswers({ changes, machines, restores }: Evidence): Violation[] {
  const answered = new Map<string, number>();
  return changes.flatMap(({ key, record, revision }) => {
    if (!key.startsWith('state/') || record === null) return [];
    const answers = Number(record['answers']);
    // 0 names no assignment. A new musterd reports it for a unit whose job has not ended yet.
    if (answers === 0) return [];
    const store = restores.findLastIndex((each) => each.revision < revision);
    const inBoot = `${key} ${String(record['bootId'])} ${store}`;
    const before = answered.get(inBoot) ?? 0;
    answered.set(inBoot, answers);
    if (answers >= before) return [];
    const [, machine = '', unit = ''] = key.split('/');
    const text = `at revision ${revision} machine ${machines.get(machine)} reported assignment ${answers} of ${unit} as carried out, after ${before}`;
    return [{ invariant: 'I9', text }];
  });
}

import type { ChangeBatch, Machine, RecordChange, Revision } from '@muster/core';
import {
  parseAssignment,
  parseAudit,
  parseBrake,
  parseLoss,
  parsePolicy,
  parsePresence,
  parseSettings,
  parseUnit,
} from '../records/codec.ts';
import { parseHolder } from '../records/access-codec.ts';
import { parseCredential, parseHome } from '../records/discovery-codec.ts';
import { parseState } from '../records/state-codec.ts';
import { parseLeader } from '../records/leader-codec.ts';
import { parseMaintenance } from '../records/maintenance-codec.ts';
import { parseRebalance } from '../records/move-codec.ts';
import { parseProject, parseRevision } from '../records/project-codec.ts';
import { parseUpdateGroup } from '../records/update-codec.ts';
import type { Parsed } from '../records/fields.ts';
import type { Keys } from '../records/keys.ts';
import { CompactedError, revisionAt } from '../store/store.ts';
import type { KeyEvent, StoredKey } from '../store/store.ts';

/** One changed key and its position in the transaction. */
interface Changed {
  readonly index: number;
  readonly key: string;
  readonly before: StoredKey | null;
  readonly after: StoredKey | null;
}

/** Groups events by transaction, in order. */
export function splitTransactions(events: readonly KeyEvent[]): readonly KeyEvent[][] {
  const transactions: KeyEvent[][] = [];
  let last: Revision = 0;
  for (const event of events) {
    const revision = revisionAt(event);
    if (revision === last) transactions.at(-1)?.push(event);
    else transactions.push([event]);
    last = revision;
  }
  return transactions;
}

/**
 * Decodes what one transaction did to the records. Files, placements, addresses and keys of later
 * versions are left out. So is a change of a record that did not parse before.
 * @param events - with previous values
 * @throws {CompactedError} An event has no previous value, because etcd has compacted it.
 */
export function decodeTransaction(
  keys: Keys,
  revision: Revision,
  events: readonly KeyEvent[],
): ChangeBatch {
  const changes = events.flatMap((event, index) => decode(keys, toChanged(event, index)) ?? []);
  return { revision, changes };
}

function toChanged(event: KeyEvent, index: number): Changed {
  const { before } = event;
  if (before === undefined) throw new CompactedError('etcd has compacted the previous values');
  return event.type === 'put'
    ? { index, key: event.stored.key, before, after: event.stored }
    : { index, key: event.key, before, after: null };
}

/** null: history does not report this change. */
function decode(keys: Keys, changed: Changed): RecordChange | null {
  const path = keys.path(changed.key);
  const at = { ...path, index: changed.index };
  switch (at.type) {
    case 'unit':
      return decodeChange(
        changed,
        (stored) => parseUnit(at.unit, stored),
        (both) => ({ ...at, type: 'unit', ...both }),
      );
    case 'assignment':
      return decodeChange(
        changed,
        (stored) => parseAssignment(at, stored),
        (both) => ({ ...at, type: 'assignment', ...both }),
      );
    case 'state':
      return decodeChange(
        changed,
        (stored) => parseState(at, stored),
        (both) => ({ ...at, type: 'state', ...both }),
      );
    case 'machine':
      return decodeChange(
        changed,
        (stored) => parseMachine(at.machine, stored),
        (both) => ({ ...at, type: 'machine', ...both }),
      );
    case 'settings':
      return decodeChange(
        changed,
        (stored) => parseSettings(at.machine, stored),
        (both) => ({ ...at, type: 'settings', ...both }),
      );
    case 'credential':
      return decodeChange(
        changed,
        (stored) => parseCredential(at.name, stored),
        (both) => ({ ...at, ...both }),
      );
    case 'home':
      return decodeChange(
        changed,
        (stored) => parseHome(at.unit, stored),
        (both) => ({ ...at, ...both }),
      );
    case 'holder':
      return decodeChange(changed, parseHolder, (both) => ({ ...at, ...both }));
    case 'leader':
      return decodeChange(changed, parseLeader, (both) => ({ ...at, type: 'leader', ...both }));
    case 'brake':
      return decodeChange(changed, parseBrake, (both) => ({ ...at, type: 'brake', ...both }));
    case 'policy':
      return decodeChange(changed, parsePolicy, (both) => ({ ...at, type: 'policy', ...both }));
    case 'rebalance':
      return decodeChange(changed, parseRebalance, (both) => ({
        ...at,
        type: 'rebalance',
        ...both,
      }));
    case 'loss':
      return decodeChange(
        changed,
        (stored) => parseLoss(at.machine, stored),
        (both) => ({ ...at, type: 'loss', ...both }),
      );
    case 'maintenance':
      return decodeChange(
        changed,
        (stored) => parseMaintenance(at.machine, stored),
        (both) => ({ ...at, type: 'maintenance', ...both }),
      );
    case 'updates':
      return decodeChange(
        changed,
        (stored) => parseUpdateGroup(at.group, stored),
        (both) => ({ ...at, ...both }),
      );
    case 'project':
      return decodeChange(
        changed,
        (stored) => parseProject(at.project, stored),
        (both) => ({ ...at, ...both }),
      );
    case 'revision':
      return decodeChange(
        changed,
        (stored) => parseRevision(at, stored),
        (both) => ({ ...at, ...both }),
      );
    case 'audit':
      return decodeChange(changed, parseAudit, ({ after }) =>
        after === null ? null : { ...at, type: 'audit', entries: after },
      );
    case 'address':
    case 'placement':
    case 'file':
    case 'cluster':
    case 'told':
    case 'last-cordon':
    case 'moves':
    case 'unknown':
      return null;
  }
}

function parseMachine(id: string, stored: StoredKey): Parsed<Machine> {
  const parsed = parsePresence(id, stored);
  return parsed.type === 'malformed' ? parsed : { type: 'parsed', record: parsed.record.machine };
}

interface BeforeAndAfter<T> {
  readonly before: T | null;
  readonly after: T | null;
}

function decodeChange<T>(
  { index, key, before: wasStored, after: isStored }: Changed,
  parse: (stored: StoredKey) => Parsed<T>,
  make: (both: BeforeAndAfter<T>) => RecordChange | null,
): RecordChange | null {
  const before = wasStored === null ? null : parse(wasStored);
  const after = isStored === null ? null : parse(isStored);
  if (after?.type === 'malformed') return { index, type: 'corrupt', key, problem: after.problem };
  if (before?.type === 'malformed') return null;
  return make({ before: before?.record ?? null, after: after?.record ?? null });
}

import type { ChangeBatch, RecordChange } from '@muster/core/interfaces/history';
import type { EventBody, EventContent } from '@muster/protocol/schemas/event';
import { brakeEvent, machineLossEvent } from './brake-events.ts';
import { rollingUpdateEvent } from './change-events.ts';
import { credentialEvent, stickyPinEvent } from './discovery-events.ts';
import {
  certificateEvent,
  leaderEvent,
  machinePresenceEvent,
  machineMetadataEvent,
} from './machine-events.ts';
import { maintenanceEvent } from './maintenance-events.ts';
import { restoreEvent, settingsEvent } from './policy-events.ts';
import { rolloutEndEvent, projectRevisionEvent } from './project-events.ts';
import { rebalanceEvent } from './rebalance-events.ts';
import { assignmentEvent, runCommandEvent, unitEvent, unitStateEvent } from './unit-events.ts';
import type { EventTxnContext } from './unit-events.ts';
import { osUpdateGroupEvent, packageUpdatesEvent } from './update-events.ts';

/**
 * Derives the events of one etcd transaction, in its order. Each changed key has at most one event,
 * whose id contains the key's position in the transaction. So an id does not depend on which other
 * events this version of musterd knows.
 */
export function deriveEvents({ revision, changes }: ChangeBatch): readonly EventBody[] {
  const transaction: EventTxnContext = {
    audit: changes.flatMap((change) => (change.type === 'audit' ? change.entries : [])),
    goneMachines: new Set(
      changes.flatMap((change) =>
        change.type === 'machine' && change.after === null ? [change.machine] : [],
      ),
    ),
  };
  return changes.flatMap((change) => {
    const content = contentOf(change, transaction);
    const { index } = change;
    const defaults = { time: null, unit: null, machine: null, by: null, reason: null };
    if (content === null) return [];
    const head = { id: `${revision}.${index}`, revision, index, type: content.type };
    return [{ ...head, ...defaults, ...content }];
  });
}

function contentOf(change: RecordChange, transaction: EventTxnContext): EventContent | null {
  switch (change.type) {
    case 'unit':
      return unitEvent(change, transaction);
    case 'assignment':
      return assignmentEvent(change, transaction);
    case 'state':
      return unitStateEvent(change, transaction);
    case 'machine':
      return machinePresenceEvent(change);
    case 'settings':
      return machineMetadataEvent(change);
    case 'holder':
      return certificateEvent(change);
    case 'leader':
      return leaderEvent(change);
    case 'brake':
      return brakeEvent(change);
    case 'policy':
    case 'firewall':
    case 'encryption':
      return settingsEvent(change);
    case 'rebalance':
      return rebalanceEvent(change);
    case 'restore':
      return restoreEvent(change);
    case 'loss':
      return machineLossEvent(change);
    case 'maintenance':
      return maintenanceEvent(change);
    case 'project':
      return rolloutEndEvent(change);
    case 'revision':
      return projectRevisionEvent(change, transaction);
    case 'updates':
      return osUpdateGroupEvent(change);
    case 'packages':
      return packageUpdatesEvent(change);
    case 'credential':
      return credentialEvent(change);
    case 'home':
      return stickyPinEvent(change);
    case 'change':
      return rollingUpdateEvent(change);
    case 'corrupt': {
      const { key, problem } = change;
      const text = `the record ${key} does not parse: ${problem}`;
      return { type: 'record-corrupt', text, details: { key, problem } };
    }
    case 'audit':
      return runCommandEvent(change.entries);
  }
}

import {
  clusterSettingEntries,
  formatSetting,
  policySettingNames,
} from '@muster/core/model/cluster-settings';
import type { SettingValues } from '@muster/core/model/cluster-settings';
import type { EventContent } from '@muster/protocol/schemas/event';
import { pickDefined, recordTransition } from '@muster/protocol/schemas/transition';
import type { RecordChangeOf } from './event-parts.ts';

type SettingsChange = RecordChangeOf<'policy' | 'firewall' | 'encryption'>;

/** Returns null when no setting has changed. Without a record the defaults apply. */
export function settingsEvent(change: SettingsChange): EventContent | null {
  const details = recordTransition(change, settingsOf);
  const changes = clusterSettingEntries.flatMap(([name]) => {
    const was = formatSetting(name, details.from ?? {}) || 'empty';
    const is = formatSetting(name, details.to ?? {}) || 'empty';
    return is === was ? [] : `${name} is ${is} (was ${was})`;
  });
  if (changes.length === 0) return null;

  const type = `${change.type}-changed` as const;
  const text = changes.join(', ');
  // When the leader takes back `encryption=on`, the record keeps the origin of that request.
  const reason = change.type === 'encryption' && change.after?.refusal?.join('; ');
  if (reason)
    return { type, reason, text: `${text}, as the leader refused it: ${reason}`, details };

  const { by = null, at: time = null } = change.after?.origin ?? {};
  return { type, time, by, text: by === null ? text : `${text}, by ${by}`, details };
}

function settingsOf(record: NonNullable<SettingsChange['after']>): SettingValues {
  if ('placement' in record) return pickDefined(record, policySettingNames);
  const state = record.isOn ? 'on' : 'off';
  if (!('allow' in record)) return { encryption: state };
  const etcd = record.closesEtcd ? 'closed' : 'open';
  return { firewall: state, 'firewall-allow': record.allow, 'firewall-etcd': etcd };
}

/** Returns an event if a restore was accepted or its hold has ended, and otherwise null. */
export function restoreEvent(change: RecordChangeOf<'restore'>): EventContent | null {
  const { before, after } = change;
  if (after === null || after.hold === 'held' || after.hold === before?.hold) return null;
  const details = recordTransition(change, ({ id, hold }) => ({ id, hold }));
  if (after.hold === 'over') {
    const text = 'the pause after the restore is over: units are placed again';
    return { type: 'restore-over', text, details };
  }
  const { by = null, at: time = null } = after.acceptedBy ?? {};
  const text = `the restore is accepted${by === null ? '' : `, by ${by}`}`;
  return { type: 'restore-accepted', time, by, text, details };
}

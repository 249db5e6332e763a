import { shortList } from '@muster/core/text/first-few';
import type {
  AlertSettingsBody,
  BackupStorageBody,
  EncryptionBody,
  FirewallBody,
} from '@muster/protocol/bodies';
import { formatAgo, joinWithDots, pluralize } from './text.ts';

/* This file describes how the cluster is set up. Only musterd's problems say whether that works. */

export interface Setting {
  readonly isOn: boolean;
  readonly text: string;
}

const off = { isOn: false, text: 'off' };

export function describeClusterBackup({ storage }: BackupStorageBody): Setting {
  if (storage === null) return { isOn: false, text: 'no storage is set' };
  const { location, savedAt, pausedBy } = storage;
  const text = joinWithDots(
    savedAt === null ? 'no backup yet' : formatAgo(savedAt),
    location,
    pausedBy && `paused by the ${pausedBy} after a restore`,
  );
  return { isOn: savedAt !== null && !pausedBy, text };
}

export function describeAlerts({ settings, open }: AlertSettingsBody): Setting {
  if (settings === null) return off;
  const target = settings.hasWebhook ? 'a webhook' : settings.unit;
  const text = joinWithDots(
    target ? `to ${target}` : 'problems are not sent',
    settings.hasHeartbeat ? 'with a heartbeat' : 'no heartbeat',
    open.length > 0 && pluralize(open.length, 'open alert'),
  );
  return { isOn: Boolean(target), text };
}

export function describeFirewall({ isOn, allow, units }: FirewallBody): Setting {
  if (!isOn) return off;
  const open = [...new Set(units.flatMap((each) => each.open))];
  const text = joinWithDots(
    'on',
    open.length > 0 && `open ports of units: ${shortList(open, 8)}`,
    allow.length > 0 && `admits ${shortList(allow)}`,
  );
  return { isOn, text };
}

export function describeEncryption({ state, waitingFor }: EncryptionBody): Setting {
  const waiting = waitingFor.length > 0 && `waits for ${shortList(waitingFor)}`;
  return { isOn: state === 'on', text: joinWithDots(state.replace('-', ' '), waiting) };
}

import type { AlertSettingsRegistry, UnitWriteResult } from '@muster/core/interfaces/unit-registry';
import type { Revision } from '@muster/core/model/unit';
import { ConflictError } from '@muster/core/runtime/errors';
import { parseRecord } from '@muster/core/text/json-fields';
import { recordWrite, unconditionalWrite } from '../records/conditional-writes.ts';
import type { ConditionalWrite } from '../records/conditional-writes.ts';
import { encodeNotify, parseNotified, parseNotify } from '../records/notify-codec.ts';
import { parseRestore } from '../records/restore-codec.ts';
import { put, remove, getKey } from '../store/store.ts';
import type { StoreContext } from '../view/store-context.ts';

export function createAlertRegistry(
  { identity, keys }: StoreContext,
  write: (change: ConditionalWrite) => Promise<UnitWriteResult>,
): AlertSettingsRegistry {
  // No credential's name begins with a dot, so no unit can load the secret URLs.
  const urlsKey = keys.credentialValue('.notify');
  const commit = async (change: ConditionalWrite): Promise<Revision | null> => {
    const result = await write(change);
    return result.type === 'written' ? result.revision : null;
  };
  return {
    read: async () => {
      const { gets } = await identity.read([keys.notify, urlsKey].map(getKey));
      const [record, secret] = gets.map((page) => page.keys[0]);
      if (record === undefined) return null;
      const settings = parseNotify(record);
      const urls = parseRecord(secret?.value ?? '', (f) => ({
        webhook: f.textOrNull('webhook'),
        heartbeat: f.textOrNull('heartbeat'),
      }));
      if (settings.type === 'parsed' && urls.type === 'parsed')
        return { settings: settings.record, urls: urls.record };
      throw new ConflictError(
        'the settings of notifications are damaged in etcd: run "musterctl notify off", and set them again',
      );
    },
    readOpen: async () => {
      const { gets } = await identity.read([keys.notified, keys.restore].map(getKey));
      const [state, restore] = gets.map((page) => page.keys[0]);
      const [alerts, last] = [state && parseNotified(state), restore && parseRestore(restore)];
      if ((alerts && alerts.type !== 'parsed') || (last && last.type !== 'parsed'))
        throw new ConflictError('the record of alerts or of the last restore is damaged in etcd');
      return { restore: last?.record.id ?? null, open: alerts?.record.open ?? [] };
    },
    write: (settings, urls) => {
      const change = recordWrite(keys.notify, settings.modRevision, settings, encodeNotify);
      return commit({ ...change, ops: [...change.ops, put(urlsKey, JSON.stringify(urls))] });
    },
    remove: () => commit(unconditionalWrite([keys.notify, keys.notified, urlsKey].map(remove))),
  };
}

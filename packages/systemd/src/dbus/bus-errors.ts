import { SystemdRefusedError, SystemdUnavailableError } from '@muster/core/runtime/errors';

/** D-Bus errors that mean that a call got no response. It may or may not have been carried out. */
const unavailable = new Set(
  [
    'NoReply',
    'Disconnected',
    'Timeout',
    'TimedOut',
    'ServiceUnknown',
    'NameHasNoOwner',
    'NoServer',
    'NoNetwork',
    'LimitsExceeded',
    'NoMemory',
  ].map((name) => `org.freedesktop.DBus.Error.${name}`),
);

/** Converts a D-Bus error. `what` describes the call, such as `StartUnit a.service`. */
export function translateBusError(
  what: string,
  error: { readonly name: string; readonly text: string },
): SystemdRefusedError | SystemdUnavailableError {
  const message = error.text === '' ? error.name : error.text.replace(/\.$/, '');
  if (unavailable.has(error.name) || error.name.startsWith('org.freedesktop.DBus.Error.Spawn.')) {
    return new SystemdUnavailableError(`systemd did not answer ${what}: ${message}`);
  }
  return new SystemdRefusedError(error.name, `systemd refused ${what}: ${message}`);
}

/** Whether systemd says that the unit does not exist or is not loaded. */
export function isNoSuchUnit(error: unknown): boolean {
  return (
    error instanceof SystemdRefusedError && error.dbusName === 'org.freedesktop.systemd1.NoSuchUnit'
  );
}

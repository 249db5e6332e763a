import { parseUnitName } from '@muster/core/unit-file/unit-name';

/** The name prefix of the oneshot services that run the commands of health checks. */
export const healthCheckUnitPrefix = 'muster-check-';

/** The name prefix of the units that `musterctl run` creates. */
export const execUnitNamePrefix = 'muster-run-';

/** Returns the D-Bus object path of a unit. @see sd_bus_path_encode(3) */
export function unitObjectPath(name: string): string {
  const bytes = [...Buffer.from(name)];
  const encoded = bytes.map((byte, index) => {
    const char = String.fromCharCode(byte);
    const isPlain = /[A-Za-z]/.test(char) || (index > 0 && /[0-9]/.test(char));
    return isPlain ? char : `_${byte.toString(16).padStart(2, '0')}`;
  });
  return `/org/freedesktop/systemd1/unit/${encoded.join('')}`;
}

/** Returns the D-Bus interface that has the unit's `Result`, or null if its type has none. */
export function busInterfaceWithResult(name: string): string | null {
  const { type } = parseUnitName(name);
  if (!withResult.has(type)) return null;
  return `org.freedesktop.systemd1.${type.slice(0, 1).toUpperCase()}${type.slice(1)}`;
}

const withResult = new Set([
  'service',
  'socket',
  'timer',
  'path',
  'mount',
  'automount',
  'swap',
  'scope',
]);

import { SystemdUnavailableError } from '@muster/core/runtime/errors';

/** Checks that a D-Bus value is an array. A wrong type is treated as systemd being unavailable. */
export function asArray(value: unknown): readonly unknown[] {
  if (Array.isArray(value)) return value;
  throw new SystemdUnavailableError('systemd answered with something that is not a list');
}

export function asString(value: unknown): string {
  if (typeof value === 'string') return value;
  throw new SystemdUnavailableError('systemd answered with something that is not a text');
}

import { SystemdRefusedError } from '@muster/core/runtime/errors';

export function noSuchUnit(name: string): never {
  throw new SystemdRefusedError(
    'org.freedesktop.systemd1.NoSuchUnit',
    `systemd refused StartUnit ${name}: Unit ${name} not found`,
  );
}

export function machineShutsDown(name: string): never {
  throw new SystemdRefusedError(
    'org.freedesktop.systemd1.TransactionIsDestructive',
    `systemd refused StartUnit ${name}: the machine shuts down`,
  );
}

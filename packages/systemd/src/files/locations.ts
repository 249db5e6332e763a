import { readFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { InvalidInputError, tryOrNull } from '@muster/core/runtime/errors';
import type { MachineSpecifiers } from '@muster/core/unit-file/install-section';

/** The system manager of the machine, or the user manager of a session. */
export type ManagerKind = 'system' | 'user';

/** The environment variables of this process. */
export type Environment = Readonly<Record<string, string | undefined>>;

/** A service manager, and the environment for finding it and for running programs. */
export interface ManagerContext {
  readonly manager: ManagerKind;
  readonly env: Environment;
}

/** Returns the D-Bus address of a service manager. @throws {InvalidInputError} */
export function defaultBusAddress(manager: ManagerKind, env: Environment): string {
  if (manager === 'system') {
    return env['DBUS_SYSTEM_BUS_ADDRESS'] ?? 'unix:path=/run/dbus/system_bus_socket';
  }
  return (
    env['DBUS_SESSION_BUS_ADDRESS'] ?? `unix:path=${defaultRuntimeDirectory(manager, env)}/bus`
  );
}

/**
 * Returns the directory for unit files, which is on the load path and is emptied by a reboot.
 * @throws {InvalidInputError}
 */
export function defaultUnitDirectory(manager: ManagerKind, env: Environment): string {
  return `${defaultRuntimeDirectory(manager, env)}/systemd/${manager}`;
}

/** Returns the directory for files that a reboot removes. @throws {InvalidInputError} */
export function defaultRuntimeDirectory(manager: ManagerKind, env: Environment): string {
  if (manager === 'system') return '/run';
  const directory = env['XDG_RUNTIME_DIR'];
  if (directory !== undefined && directory !== '') return directory;
  throw new InvalidInputError(
    'XDG_RUNTIME_DIR is not set, so the systemd user manager of this session cannot be found',
  );
}

/** Returns the directory in which systemd notes the last triggers of timers with `Persistent=`. */
export function timerStampDirectory(manager: ManagerKind, env: Environment): string {
  const userData = env['XDG_DATA_HOME'] ?? `${env['HOME'] ?? '/root'}/.local/share`;
  return `${manager === 'system' ? '/var/lib' : userData}/systemd/timers`;
}

/** Returns the hostname and the machine-id. The machine-id is '' if the machine has none. */
export function readHostnameAndId(): MachineSpecifiers {
  // Only units that use the machine-id miss it. musterd itself reports its lack when it starts.
  const machineId = tryOrNull(() => readFileSync('/etc/machine-id', 'utf8').trim()) ?? '';
  return { hostname: hostname(), machineId };
}

/** Returns the values of the path specifiers that do not depend on the unit, such as `%t`. */
export function pathSpecifierValues({ manager, env }: ManagerContext): Record<string, string> {
  const home = env['HOME'] ?? '/root';
  const isUser = manager === 'user';
  const state = env['XDG_STATE_HOME'] ?? `${home}/.local/state`;
  const { hostname, machineId } = readHostnameAndId();
  return {
    '%h': home,
    '%t': defaultRuntimeDirectory(manager, env),
    '%C': isUser ? (env['XDG_CACHE_HOME'] ?? `${home}/.cache`) : '/var/cache',
    '%E': isUser ? (env['XDG_CONFIG_HOME'] ?? `${home}/.config`) : '/etc',
    '%L': isUser ? `${state}/log` : '/var/log',
    '%S': isUser ? state : '/var/lib',
    '%T': '/tmp',
    '%V': '/var/tmp',
    '%U': String(process.getuid?.()),
    '%H': hostname,
    '%m': machineId,
  };
}

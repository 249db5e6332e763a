import type { Clock } from '@muster/core/runtime/clock';
import { fallbackOnError, SystemdRefusedError } from '@muster/core/runtime/errors';
import type { Log } from '@muster/core/runtime/log';
import { ReconnectingBus } from '../dbus/bus.ts';
import type { BusCall } from '../dbus/connection.ts';
import { asArray, asString } from '../dbus/dbus-values.ts';
import { healthCheckUnitPrefix, execUnitNamePrefix, unitObjectPath } from '../dbus/unit-names.ts';
import { UnitListDecoder } from '../dbus/unit-rows.ts';
import { defaultBusAddress } from '../files/locations.ts';
import type { Environment } from '../files/locations.ts';

/** A lock of logind, as `systemd-inhibit` takes it. */
export interface LogindInhibitor {
  readonly who: string;
  readonly why: string;
}

/**
 * The services of the operating system that take part in a reboot. All methods throw
 * {SystemdUnavailableError} if there is no answer, and {SystemdRefusedError} for a refusal.
 */
export interface OsRebootServices {
  /** In ms since the epoch. */
  bootedAt(): Promise<number>;
  /** The OS version that update_engine has staged. Null if there is none, or it does not run. */
  stagedVersion(): Promise<string | null>;
  /** Jobs that a timer starts are left out, because they often fail for passing reasons. */
  failedUnits(): Promise<readonly string[]>;
  /** The locks that block a shutdown. Before systemd 257, logind lets root pass them. */
  blockers(): Promise<readonly LogindInhibitor[]>;
  /** Whether a shutdown has begun, or only waits for `delay` locks. */
  isGoingDown(): Promise<boolean>;
  /** Resolves when logind has accepted the request, or systemd where there is no logind. */
  reboot(): Promise<void>;
  close(): Promise<void>;
}

type Service = Pick<BusCall, 'destination' | 'path' | 'interface'>;

function service(name: string, suffix = '.Manager'): Service {
  const path = `/${name.replaceAll('.', '/')}`;
  return { destination: name, path, interface: `${name}${suffix}` };
}

const messageBus = service('org.freedesktop.DBus', '');
const systemd = service('org.freedesktop.systemd1');
const logind = service('org.freedesktop.login1');
/** The names of logind's unit. D-Bus activation uses the second one, which is an alias. */
const logindUnits = ['systemd-logind.service', 'dbus-org.freedesktop.login1.service'];
const updateEngine = service('com.coreos.update1');

/** Implements `OsRebootServices` with its own D-Bus connection, so a hang cannot affect the agent. */
export class BusOsRebootServices implements OsRebootServices {
  readonly #bus: ReconnectingBus;

  constructor({ env, clock, log }: { env: Environment; clock: Clock; log: Log }) {
    this.#bus = new ReconnectingBus({ address: defaultBusAddress('system', env), clock, log });
  }

  async bootedAt(): Promise<number> {
    return Math.floor(Number(await this.#property(systemd, 'UserspaceTimestamp')) / 1000);
  }

  async stagedVersion(): Promise<string | null> {
    if (!(await this.#runs(updateEngine))) return null;
    const [, , operation, version] = await this.#bus.call({ ...updateEngine, member: 'GetStatus' });
    return asString(operation) === 'UPDATE_STATUS_UPDATED_NEED_REBOOT' ? asString(version) : null;
  }

  async failedUnits(): Promise<readonly string[]> {
    const units = await this.#call(systemd, 'ListUnitsFiltered', 'as', [['failed']]);
    const names = new UnitListDecoder().decode([units]).map(({ unit }) => unit.name);
    const failed: string[] = [];
    for (const name of names) {
      const isOurs = name.startsWith(healthCheckUnitPrefix) || name.startsWith(execUnitNamePrefix);
      if (!isOurs && !(await this.#isTimerJob(name))) failed.push(name);
    }
    return failed;
  }

  async blockers(): Promise<readonly LogindInhibitor[]> {
    if (!(await this.#hasLogind())) return [];
    return asArray(await this.#call(logind, 'ListInhibitors')).flatMap((lock) => {
      const [what = '', who = '', why = '', mode = ''] = asArray(lock).slice(0, 4).map(asString);
      return what.split(':').includes('shutdown') && mode.startsWith('block') ? [{ who, why }] : [];
    });
  }

  async isGoingDown(): Promise<boolean> {
    const isPreparing =
      (await this.#runs(logind)) && (await this.#property(logind, 'PreparingForShutdown')) === true;
    return isPreparing || (await this.#property(systemd, 'SystemState')) === 'stopping';
  }

  async reboot(): Promise<void> {
    if (await this.#hasLogind()) await this.#call(logind, 'Reboot', 'b', [false]);
    else await this.#call(systemd, 'StartUnit', 'ss', ['reboot.target', 'replace-irreversibly']);
  }

  close(): Promise<void> {
    return this.#bus.close();
  }

  /** Returns whether logind is available. Starts it if needed, since locks outlast a restart. */
  async #hasLogind(): Promise<boolean> {
    if (await this.#runs(logind)) return true;
    const installed = asArray(await this.#call(messageBus, 'ListActivatableNames'));
    if (!installed.includes(logind.destination)) return false;
    // dbus-broker reports the start of a masked unit like that of a service that does not answer.
    if (await this.#isMasked(logindUnits)) return false;
    // A refusal means that systemd will not start logind.
    const started = this.#call(messageBus, 'StartServiceByName', 'su', [logind.destination, 0]);
    return started.then(() => true, fallbackOnError(SystemdRefusedError, false));
  }

  /** Many jobs lack `Type=oneshot`. A daemon whose start a timer only delays has `Restart=`. */
  async #isTimerJob(name: string): Promise<boolean> {
    if (!name.endsWith('.service')) return false;
    const read = (type: 'Unit' | 'Service', property: string): Promise<unknown> => {
      const unit = { path: unitObjectPath(name), interface: `${systemd.destination}.${type}` };
      return this.#property({ ...systemd, ...unit }, property);
    };
    const triggers = asArray(await read('Unit', 'TriggeredBy')).map(asString);
    if (!triggers.some((trigger) => trigger.endsWith('.timer'))) return false;
    return (
      (await read('Service', 'Type')) === 'oneshot' || (await read('Service', 'Restart')) === 'no'
    );
  }

  async #isMasked(names: readonly string[]): Promise<boolean> {
    const units = await this.#call(systemd, 'ListUnitsByNames', 'as', [names]);
    return new UnitListDecoder().decode([units]).some(({ unit }) => unit.loadState === 'masked');
  }

  async #runs({ destination }: Service): Promise<boolean> {
    return (await this.#call(messageBus, 'NameHasOwner', 's', [destination])) === true;
  }

  #property(of: Service, name: string): Promise<unknown> {
    const properties = { ...of, interface: 'org.freedesktop.DBus.Properties' };
    return this.#call(properties, 'Get', 'ss', [of.interface, name]);
  }

  async #call(
    to: Service,
    member: string,
    signature = '',
    body: readonly unknown[] = [],
  ): Promise<unknown> {
    return (await this.#bus.call({ ...to, member, signature, body }))[0];
  }
}

import { closestWord } from '@muster/core';
import {
  amount,
  cpus,
  directoryPath,
  duration,
  endpoint,
  filePath,
  flag,
  ipAddress,
  keyPrefix,
  listenAddress,
  metadatum,
  numberWithin,
  oneOf,
  orOff,
  seconds,
  shellCommand,
} from './config-values.ts';
import type { Form } from './config-values.ts';

/** Describes one key. `Value` is the type of its value in `Config`. */
interface KeySpec<Value> {
  /** `text` is one value, `list` several, `map` names with values. */
  readonly kind: 'text' | 'list' | 'map';
  /** What a correct value looks like; completes the sentence "expected …". */
  readonly expected: string;
  /** Written as in an environment variable. null: there is none, or it depends on the machine. */
  readonly default: string | null;
  /** @param refuse - is called with each text that has another form */
  readonly read: (texts: readonly string[], refuse: (text: string) => void) => Value;
}

function one<T>(form: Form<T>, fallback: string): KeySpec<T>;
function one<T>(form: Form<T>): KeySpec<T | null>;
function one<T>({ expected, parse }: Form<T>, fallback?: string): KeySpec<T | null> {
  const ifWrong = fallback === undefined ? null : parse(fallback);
  return {
    kind: 'text',
    expected,
    default: fallback ?? null,
    read: ([text], refuse) => {
      const value = text === undefined ? null : parse(text);
      if (text !== undefined && value === null) refuse(text);
      return value ?? ifWrong;
    },
  };
}

function several<T>(
  kind: 'list' | 'map',
  { expected, parse }: Form<T>,
  fallback: string | null = null,
): KeySpec<readonly T[]> {
  const read: KeySpec<readonly T[]>['read'] = (texts, refuse) =>
    texts.flatMap((text) => {
      const value = parse(text);
      if (value === null) refuse(text);
      return value === null ? [] : [value];
    });
  return { kind, expected, default: fallback, read };
}

/**
 * All configuration keys. The file, the environment variables, the messages and the defaults are
 * derived from this table. A test compares it with docs/reference/configuration.md.
 */
export const configKeys = {
  'etcd.endpoints': several('list', endpoint, 'http://127.0.0.1:2379'),
  'etcd.prefix': one(keyPrefix, '/muster'),
  'etcd.compact': one(orOff(duration({ min: '1m', max: '720h', example: '1h' })), '1h'),
  'etcd.tls.ca': one(filePath),
  'etcd.tls.cert': one(filePath),
  'etcd.tls.key': one(filePath),
  'machine.address': one(ipAddress),
  'machine.hosts': one(orOff(filePath)),
  'machine.metadata': several('map', metadatum),
  'machine.reserve.cpu': one(cpus, '0'),
  'machine.reserve.memory': one(amount('512M or 10%')),
  'machine.reserve.disk': one(amount('10G or 5%'), '5%'),
  'machine.tasks': one(numberWithin(1, 999_999_999)),
  'machine.ttl': one(seconds({ min: '4s', max: '10m', example: '8s' }), '8s'),
  'agent.enabled': one(flag, 'true'),
  'agent.poll': one(duration({ min: '100ms', max: '1m', example: '1s' }), '1s'),
  'agent.away': one(seconds({ min: '1s', max: '24h', example: '10m' }), '10m'),
  'agent.offline': one(orOff(duration({ min: '1s', max: '24h', example: '3m' })), '3m'),
  'agent.manager': one(oneOf('system', 'user'), 'system'),
  'scheduler.enabled': one(flag, 'true'),
  'api.listen': several('list', listenAddress),
  'api.insecure': one(flag, 'false'),
  'api.tls.ca': one(filePath),
  'api.tls.cert': one(filePath),
  'api.tls.key': one(filePath),
  'api.tokenlimit': one(numberWithin(1, 65_535), '100'),
  'updates.needed': one(shellCommand),
  'updates.reboot': one(shellCommand),
  'backups.enabled': one(flag, 'true'),
  'log.level': one(oneOf('debug', 'info', 'warn', 'error'), 'info'),
  state: one(directoryPath),
  runtime: one(directoryPath),
} as const;

export type ConfigKey = keyof typeof configKeys;

export type ConfigValues = {
  readonly [Key in ConfigKey]: ReturnType<(typeof configKeys)[Key]['read']>;
};

export function isConfigKey(key: string): key is ConfigKey {
  return Object.hasOwn(configKeys, key);
}

export const configKeyNames: readonly ConfigKey[] = Object.keys(configKeys).filter(isConfigKey);

/** `etcd`, `etcd.tls`, …: the keys of the file that contain other keys. */
export const configSections: ReadonlySet<string> = new Set(
  configKeyNames.flatMap((key) => {
    const parts = key.split('.');
    return parts.slice(1).map((_, index) => parts.slice(0, index + 1).join('.'));
  }),
);

/** `machine.ttl` → `MUSTER_MACHINE_TTL` */
export function environmentName(key: ConfigKey): string {
  return `MUSTER_${key.toUpperCase().replaceAll('.', '_')}`;
}

/** Guesses the intended key: one with the same last word, else one with a similar spelling. */
export function nearestKey(unknown: string): string {
  const word = unknown.split('.').at(-1);
  const [first, ...more] = configKeyNames.filter((key) => key.split('.').at(-1) === word);
  if (first !== undefined) return closestWord(unknown, [first, ...more]);
  return closestWord(unknown, ['state', ...configKeyNames, ...configSections]);
}

/** The same for the name of an environment variable. */
export function nearestEnvironmentName(unknown: string): string {
  const word = unknown.replace(/^MUSTER_/, '');
  const names = configKeyNames.map(environmentName);
  const [first, ...more] = names.filter((name) => name.endsWith(`_${word}`));
  if (first !== undefined) return closestWord(unknown, [first, ...more]);
  return closestWord(unknown, ['MUSTER_STATE', ...names]);
}

import { closestWord } from '@muster/core/text/suggestions';
import {
  ageRecipientFormat,
  booleanFormat,
  byteAmountFormat,
  cpuCountFormat,
  durationFormat,
  etcdEndpointFormat,
  enumFormat,
  formatOrOff,
  integerFormat,
  ipAddressFormat,
  keyPrefixFormat,
  listenAddressFormat,
  metadataEntryFormat,
  shellCommandFormat,
  wholeSecondsFormat,
  pathFormat,
} from './config-values.ts';
import type { ValueFormat } from './config-values.ts';

/** Describes one configuration key. `Value` is the type of its value in `Config`. */
export interface ConfigKeySpec<Value> {
  /** The shape of the value: `text` is a scalar, `list` a sequence, and `map` name-value pairs. */
  readonly kind: 'text' | 'list' | 'map';
  /** What a correct value looks like; completes the sentence "expected …". */
  readonly expected: string;
  /**
   * The default in the syntax of an environment variable. Null if there is none or it depends on
   * the machine.
   */
  readonly default: string | null;
  /** Parses the configured texts, and calls `refuse` for each invalid one. */
  readonly read: (texts: readonly string[], refuse: (text: string) => void) => Value;
}

function one<T>(form: ValueFormat<T>, fallback: string): ConfigKeySpec<T>;
function one<T>(form: ValueFormat<T>): ConfigKeySpec<T | null>;
function one<T>({ expected, parse }: ValueFormat<T>, fallback?: string): ConfigKeySpec<T | null> {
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
  { expected, parse }: ValueFormat<T>,
  fallback: string | null = null,
): ConfigKeySpec<readonly T[]> {
  const read: ConfigKeySpec<readonly T[]>['read'] = (texts, refuse) =>
    texts.flatMap((text) => {
      const value = parse(text);
      if (value === null) refuse(text);
      return value === null ? [] : [value];
    });
  return { kind, expected, default: fallback, read };
}

/**
 * All configuration keys. The file, the environment variables, the messages and the defaults are
 * derived from this table. scripts/reference/configuration-page.ts describes each key.
 */
export const configKeys = {
  'etcd.endpoints': several('list', etcdEndpointFormat, 'http://127.0.0.1:2379'),
  'etcd.prefix': one(keyPrefixFormat, '/muster'),
  'etcd.compact': one(formatOrOff(durationFormat({ min: '1m', max: '720h', example: '1h' })), '1h'),
  'etcd.tls.ca': one(pathFormat('file')),
  'etcd.tls.cert': one(pathFormat('file')),
  'etcd.tls.key': one(pathFormat('file')),
  'machine.address': one(ipAddressFormat),
  'machine.hosts': one(formatOrOff(pathFormat('file'))),
  'machine.metadata': several('map', metadataEntryFormat),
  'machine.reserve.cpu': one(cpuCountFormat, '0'),
  'machine.reserve.memory': one(byteAmountFormat('512M or 10%')),
  'machine.reserve.disk': one(byteAmountFormat('10G or 5%'), '5%'),
  'machine.tasks': one(integerFormat(1, 999_999_999)),
  'machine.ttl': one(wholeSecondsFormat({ min: '4s', max: '10m', example: '8s' }), '8s'),
  'agent.enabled': one(booleanFormat, 'true'),
  'agent.poll': one(durationFormat({ min: '100ms', max: '1m', example: '1s' }), '1s'),
  'agent.away': one(wholeSecondsFormat({ min: '1s', max: '24h', example: '10m' }), '10m'),
  'agent.offline': one(formatOrOff(durationFormat({ min: '1s', max: '24h', example: '3m' })), '3m'),
  'agent.manager': one(enumFormat('system', 'user'), 'system'),
  'scheduler.enabled': one(booleanFormat, 'true'),
  'api.listen': several('list', listenAddressFormat),
  'api.insecure': one(booleanFormat, 'false'),
  'api.tls.ca': one(pathFormat('file')),
  'api.tls.cert': one(pathFormat('file')),
  'api.tls.key': one(pathFormat('file')),
  'api.tokenlimit': one(integerFormat(1, 65_535), '100'),
  'updates.needed': one(shellCommandFormat),
  'updates.reboot': one(shellCommandFormat),
  'backups.enabled': one(booleanFormat, 'true'),
  'backups.recipients': several('list', ageRecipientFormat),
  'log.level': one(enumFormat('debug', 'info', 'warn', 'error'), 'info'),
  state: one(pathFormat('directory')),
  runtime: one(pathFormat('directory')),
} as const;

export type ConfigKey = keyof typeof configKeys;

export type ConfigValues = {
  readonly [Key in ConfigKey]: ReturnType<(typeof configKeys)[Key]['read']>;
};

export function isConfigKey(key: string): key is ConfigKey {
  return Object.hasOwn(configKeys, key);
}

export const configKeyNames: readonly ConfigKey[] = Object.keys(configKeys).filter(isConfigKey);

/** The YAML keys that contain other keys, such as `etcd` and `etcd.tls`. */
export const configSections: ReadonlySet<string> = new Set(
  configKeyNames.flatMap((key) => {
    const parts = key.split('.');
    return parts.slice(1).map((_, index) => parts.slice(0, index + 1).join('.'));
  }),
);

/** Returns the variable that sets a key, such as `MUSTER_MACHINE_TTL` for `machine.ttl`. */
export function environmentVariableOf(key: ConfigKey): string {
  return `MUSTER_${key.toUpperCase().replaceAll('.', '_')}`;
}

/**
 * Suggests a key for an unknown one: a key with the same last word, else one with a similar
 * spelling.
 */
export function suggestConfigKey(unknown: string): string {
  const word = unknown.split('.').at(-1);
  const [first, ...more] = configKeyNames.filter((key) => key.split('.').at(-1) === word);
  if (first !== undefined) return closestWord(unknown, [first, ...more]);
  return closestWord(unknown, ['state', ...configKeyNames, ...configSections]);
}

/** Suggests a variable for an unknown `MUSTER_…` variable, like `suggestConfigKey` for keys. */
export function suggestEnvironmentVariable(unknown: string): string {
  const word = unknown.replace(/^MUSTER_/, '');
  const names = configKeyNames.map(environmentVariableOf);
  const [first, ...more] = names.filter((name) => name.endsWith(`_${word}`));
  if (first !== undefined) return closestWord(unknown, [first, ...more]);
  return closestWord(unknown, ['MUSTER_STATE', ...names]);
}

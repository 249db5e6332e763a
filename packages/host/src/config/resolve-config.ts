import { join, resolve } from 'node:path';
import { configKeys } from './config-keys.ts';
import type { ConfigKey, ConfigValues, ConfigKeySpec } from './config-keys.ts';
import type { Config, EtcdTls } from './config-model.ts';
import { readEnvironmentSettings, readYamlSettings } from './config-sources.ts';
import type { Environment, RawSetting, RawSettings } from './config-sources.ts';
import { maxSocketPathBytes } from './config-values.ts';
import { joinedConfigConflicts } from './member-config.ts';

/** The options on musterd's command line. */
export interface DaemonFlags {
  /** The value of `--config`. If null, musterd reads the default file if that exists. */
  readonly config: string | null;
  readonly dev: boolean;
  readonly user: boolean;
  readonly state: string | null;
  readonly acceptStore: boolean;
}

export interface RawConfigSources {
  readonly flags: DaemonFlags;
  readonly env: Environment;
  /** The configuration file. Null if there is none. */
  readonly file: { readonly path: string; readonly text: string } | null;
  readonly home: string;
}

/**
 * Combines options, variables, file and defaults, in this order of precedence.
 * @returns `config` may be used only if there are no problems
 */
export function resolveConfig(input: RawConfigSources): {
  readonly config: Config;
  readonly problems: readonly string[];
  /** Further problems that apply only if `musterctl init` or `join` has set up the machine. */
  readonly conflicts: readonly string[];
} {
  const { flags, env } = input;
  const file = input.file === null ? empty : readYamlSettings(input.file.path, input.file.text);
  const environment = readEnvironmentSettings(env);
  const settings = new Map([...file.settings, ...environment.settings, ...flagSettings(flags)]);
  const reader = new Reader(settings, [...file.problems, ...environment.problems]);
  const config = readConfig(reader, input);
  reader.problems.push(...findConfigContradictions(config, settings));
  return { config, problems: reader.problems, conflicts: joinedConfigConflicts(settings) };
}

const empty: RawSettings = { settings: new Map(), problems: [] };

function flagSettings({ user, state, dev }: DaemonFlags): ReadonlyMap<ConfigKey, RawSetting> {
  const settings = new Map<ConfigKey, RawSetting>();
  if (user) settings.set('agent.manager', { where: '--user', items: ['user'] });
  if (state !== null) settings.set('state', { where: '--state', items: [resolve(state)] });
  const ofEtcd = ['etcd.endpoints', 'etcd.tls.ca', 'etcd.tls.cert', 'etcd.tls.key'] as const;
  if (dev) for (const key of ofEtcd) settings.set(key, { where: '--dev', items: [] });
  return settings;
}

type KeySpecs = { readonly [Key in ConfigKey]: ConfigKeySpec<ConfigValues[Key]> };

/** Reads the value of each key. A wrong value is reported, and the default takes its place. */
class Reader {
  readonly problems: string[];
  readonly #settings: ReadonlyMap<ConfigKey, RawSetting>;

  constructor(settings: ReadonlyMap<ConfigKey, RawSetting>, problems: string[]) {
    this.#settings = settings;
    this.problems = problems;
  }

  has(key: ConfigKey): boolean {
    return this.#settings.has(key);
  }

  get<Key extends ConfigKey>(key: Key): ConfigValues[Key] {
    const specs: KeySpecs = configKeys;
    const spec = specs[key];
    const setting = this.#settings.get(key);
    const texts = setting?.items ?? (spec.default === null ? [] : [spec.default]);
    return spec.read(texts, (text) => {
      const what = `${key} ${spec.kind === 'text' ? 'is' : 'has'} ${JSON.stringify(text)}`;
      this.problems.push(`${setting?.where}: ${what}; expected ${spec.expected}`);
    });
  }
}

const unlessOff = <T>(value: T | 'off'): T | null => (value === 'off' ? null : value);

function readConfig(reader: Reader, input: RawConfigSources): Config {
  const { dev } = input.flags;
  const manager = reader.get('agent.manager');
  const defaults = defaultDirectories(manager, input);
  const runtime = readRuntime(reader, defaults.runtime);
  const hosts = reader.get('machine.hosts') ?? (manager === 'user' || dev ? 'off' : '/etc/hosts');
  return {
    dev,
    etcd: {
      endpoints: reader.get('etcd.endpoints'),
      prefix: reader.get('etcd.prefix'),
      compactMs: unlessOff(reader.get('etcd.compact')),
      tls: readEtcdTls(reader),
    },
    machine: {
      address: reader.get('machine.address'),
      hosts: unlessOff(hosts),
      metadata: Object.fromEntries(reader.get('machine.metadata')),
      reserve: {
        milliCpus: reader.get('machine.reserve.cpu'),
        memory: reader.get('machine.reserve.memory'),
        disk: reader.get('machine.reserve.disk'),
      },
      tasks: reader.get('machine.tasks'),
      ttlSeconds: reader.get('machine.ttl'),
    },
    agent: {
      enabled: reader.get('agent.enabled'),
      pollMs: reader.get('agent.poll'),
      awaySeconds: reader.get('agent.away'),
      offlineMs: unlessOff(reader.get('agent.offline')),
      manager,
    },
    backups: {
      enabled: reader.get('backups.enabled'),
      recipients: reader.get('backups.recipients'),
    },
    scheduler: { enabled: reader.get('scheduler.enabled') },
    api: readApi(reader, runtime),
    updates: { needed: reader.get('updates.needed'), reboot: reader.get('updates.reboot') },
    log: { level: reader.get('log.level') },
    state: reader.get('state') ?? defaults.state,
    runtime,
  };
}

function defaultDirectories(
  manager: 'system' | 'user',
  { env, home }: RawConfigSources,
): { readonly state: string; readonly runtime: string | null } {
  if (manager === 'system') return { state: '/var/lib/muster', runtime: '/run/muster' };
  const runtime = env['XDG_RUNTIME_DIR'];
  return {
    state: join(env['XDG_STATE_HOME'] || join(home, '.local/state'), 'muster'),
    runtime: runtime ? join(runtime, 'muster') : null,
  };
}

function readRuntime(reader: Reader, fallback: string | null): string {
  const runtime = reader.get('runtime') ?? fallback;
  if (runtime !== null) return runtime;
  const why = 'with the user manager it is below XDG_RUNTIME_DIR, which is not set';
  reader.problems.push(`runtime has no default: ${why}; set runtime or MUSTER_RUNTIME`);
  return '/';
}

function readEtcdTls(reader: Reader): EtcdTls | null {
  const ca = reader.get('etcd.tls.ca');
  const cert = reader.get('etcd.tls.cert');
  const key = reader.get('etcd.tls.key');
  if (ca === null && cert === null && key === null) return null;
  if (ca === null) reader.problems.push('etcd.tls.ca is not set, but other keys of etcd.tls are');
  if ((cert === null) !== (key === null)) {
    reader.problems.push('etcd.tls.cert and etcd.tls.key belong together, but only one is set');
  }
  return { ca: ca ?? '', client: cert === null || key === null ? null : { cert, key } };
}

function readApi(reader: Reader, runtime: string): Config['api'] {
  const path = join(runtime, 'muster.sock');
  const listen = reader.has('api.listen')
    ? reader.get('api.listen')
    : [{ type: 'unix' as const, path }];
  const insecure = reader.get('api.insecure');
  const tokenLimit = reader.get('api.tokenlimit');
  const ca = reader.get('api.tls.ca');
  const cert = reader.get('api.tls.cert');
  const key = reader.get('api.tls.key');
  const tls = ca !== null && cert !== null && key !== null ? { ca, cert, key } : null;
  const missing = Object.entries({ ca, cert, key }).filter(([, value]) => value === null);
  if (tls === null && missing.length < 3) {
    const names = missing.map(([name]) => `api.tls.${name}`).join(' and ');
    reader.problems.push(`${names} is not set, but other keys of api.tls are`);
  }
  return { listen, insecure, tls, tokenLimit };
}

/** Finds values that are valid by themselves but contradict each other. */
function findConfigContradictions(
  config: Config,
  settings: ReadonlyMap<ConfigKey, RawSetting>,
): readonly string[] {
  const problems: string[] = [];
  const report = (key: ConfigKey, problem: string): void => {
    const where = settings.get(key)?.where;
    problems.push(where === undefined ? problem : `${where}: ${problem}`);
  };
  const { etcd, api } = config;
  const wantsTls = etcd.endpoints.filter((endpoint) => endpoint.startsWith('https:'));
  const [withoutTls] = etcd.endpoints.filter((endpoint) => !endpoint.startsWith('https:'));
  if (wantsTls.length > 0 && withoutTls !== undefined) {
    report('etcd.endpoints', 'etcd.endpoints has both https and other addresses; use one kind');
  } else if (wantsTls.length > 0 && etcd.tls === null) {
    report('etcd.endpoints', `etcd.endpoints has "${wantsTls[0]}"; set etcd.tls.ca for it`);
  } else if (withoutTls !== undefined && etcd.tls !== null) {
    report('etcd.tls.ca', `etcd.tls is set, but etcd.endpoints has "${withoutTls}" without https`);
  }
  const tcp = api.listen.find((address) => address.type === 'tcp');
  const hasTls = api.tls !== null || settings.has('api.tls.ca');
  if (tcp !== undefined && !api.insecure && !hasTls) {
    const remedy =
      'set api.tls.ca, api.tls.cert and api.tls.key, or api.insecure: true to obey whoever can connect';
    report('api.listen', `api.listen has a TCP address (port ${tcp.port}) without TLS: ${remedy}`);
  }
  if (api.insecure && api.tls !== null) {
    report('api.insecure', 'api.insecure is true, but api.tls is set; remove one of the two');
  }
  for (const address of api.listen) {
    if (address.type === 'unix' && Buffer.byteLength(address.path) > maxSocketPathBytes) {
      const limit = `a unix socket's path has at most ${maxSocketPathBytes} bytes`;
      problems.push(`runtime is too long for ${address.path}: ${limit}`);
    }
  }
  return problems;
}

import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { MusterError, TextEncodingError, errorCodeOrText } from '@muster/core/runtime/errors';
import { decodeLeniently, decodeText } from '@muster/core/text/decode-text';
import type { ConfigKey } from './config-keys.ts';
import type { Config } from './config-model.ts';
import { isDamagedInCommentsOnly } from './config-sources.ts';
import type { Environment } from './config-sources.ts';
import { configWithMembership } from './member-config.ts';
import {
  leaveInProgressMessage,
  readMembership,
  pendingRestorePath,
  restoreInterruptedMessage,
} from './membership.ts';
import { currentListenAddress } from './own-address.ts';
import { readFileWithSizeLimit } from '../runtime/read-file.ts';
import { resolveConfig } from './resolve-config.ts';
import type { RawConfigSources } from './resolve-config.ts';

/** The configuration cannot be used. The message has a line for each problem. */
export class ConfigError extends MusterError {
  readonly code = 'config';
  readonly problems: readonly string[];

  constructor(problems: readonly string[], options?: { cause?: unknown }) {
    super(problems.join('\n'), options);
    this.problems = problems;
  }
}

interface LoadedConfig {
  readonly config: Config;
  /** The path of the configuration file that was read. Null if there is none. */
  readonly file: string | null;
  /**
   * A warning about a value with characters that could not be decoded, or null. This is not an
   * error, because earlier versions started with such a file.
   */
  readonly misread: string | null;
}

/**
 * Reads the configuration. The precedence is: command line, environment, file, defaults.
 * `membership.json` adds etcd, certificates and the TCP address.
 * @throws {ConfigError} with all problems
 */
export async function loadConfig(input: Omit<RawConfigSources, 'file'>): Promise<LoadedConfig> {
  const { file, misread, conflicts, problems, config: own } = await readSources(input);
  const membership = await readMembership(own.state);
  const all = [...problems];
  let config = own;
  if (existsSync(pendingRestorePath(own.state))) all.push(restoreInterruptedMessage);
  else if (typeof membership === 'string') all.push(membership);
  else if (membership?.leaving !== undefined) all.push(leaveInProgressMessage);
  else if (membership !== null) {
    all.push(...conflicts);
    config = configWithMembership(own, membership, await currentListenAddress(membership));
  }
  all.push(...(await unreadableFiles(config)));
  if (all.length > 0) throw new ConfigError(misread === null ? all : [misread, ...all]);
  return { config, file, misread };
}

const noFlags = { config: null, dev: false, user: false, state: null, acceptStore: false };

/** Reads the configuration as musterd.service does. @throws {ConfigError} */
export async function loadSystemConfig(env: Environment): Promise<Config> {
  return (await loadConfig({ flags: noFlags, env, home: '/root' })).config;
}

/**
 * Reads the system's configuration without applying `membership.json`. Settings that conflict with
 * `musterctl init` or `join` are returned as problems.
 */
export async function loadConfigWithoutMembership(
  env: Environment,
): Promise<{ config: Config; problems: readonly string[] }> {
  const { config, problems, conflicts } = await readSources({ flags: noFlags, env, home: '/root' });
  return { config, problems: conflicts.length > 0 ? conflicts : problems };
}

async function readSources(
  input: Omit<RawConfigSources, 'file'>,
): Promise<LoadedConfig & ReturnType<typeof resolveConfig>> {
  const { flags, env, home } = input;
  const fallback = flags.user
    ? join(env['XDG_CONFIG_HOME'] || join(home, '.config'), 'muster/musterd.yaml')
    : '/etc/muster/musterd.yaml';
  const path = flags.config === null ? fallback : resolve(flags.config);
  const read = await readConfigFile(path, flags.config !== null);
  const file = read === null ? null : { path, text: read.text };
  const misread = read?.misread ?? null;
  return { ...resolveConfig({ flags, env, file, home }), file: file?.path ?? null, misread };
}

type DecodedConfig = Pick<LoadedConfig, 'misread'> & { readonly text: string };

/** Returns null if there is no file and `--config` names none. */
async function readConfigFile(path: string, required: boolean): Promise<DecodedConfig | null> {
  const bytes = await readFileWithSizeLimit(path).catch((cause: unknown) => {
    const code = errorCodeOrText(cause);
    if (code === 'ENOENT' && !required) return null;
    throw new ConfigError([`cannot read the configuration file ${path} (${code})`], { cause });
  });
  return bytes && decodeConfig(path, bytes);
}

/** @throws {ConfigError} for UTF-16 without a byte-order mark, or NUL bytes outside comments */
function decodeConfig(path: string, bytes: Uint8Array): DecodedConfig {
  try {
    return { text: unifyLineEnds(decodeText(bytes)), misread: null };
  } catch (error) {
    if (!(error instanceof TextEncodingError)) throw error;
    const misread = `${path}:${error.line}: ${error.reason}`;
    const text = unifyLineEnds(decodeLeniently(bytes));
    if (isDamagedInCommentsOnly(text)) return { text, misread: null };
    if (text.includes('\0')) throw new ConfigError([misread], { cause: error });
    return { text, misread };
  }
}

/**
 * Converts line ends to LF. A lone CR ends a line only if the file has no LF at all, because
 * earlier versions accepted it within comments.
 */
function unifyLineEnds(text: string): string {
  return text.includes('\n') ? text.replace(/\r\r?\n/g, '\n') : text.replaceAll('\r', '\n');
}

async function unreadableFiles(config: Config): Promise<readonly string[]> {
  const { etcd, api } = config;
  const files: readonly (readonly [ConfigKey, string | undefined])[] = [
    ['etcd.tls.ca', etcd.tls?.ca],
    ['etcd.tls.cert', etcd.tls?.client?.cert],
    ['etcd.tls.key', etcd.tls?.client?.key],
    ['api.tls.ca', api.tls?.ca],
    ['api.tls.cert', api.tls?.cert],
    ['api.tls.key', api.tls?.key],
  ];
  const problems: string[] = [];
  for (const [key, path] of files) {
    if (path === undefined || path === '') continue;
    const code = await readFileWithSizeLimit(path).then(() => null, errorCodeOrText);
    if (code !== null) problems.push(`${key} names ${path}, which cannot be read (${code})`);
  }
  return problems;
}

import { isIP } from 'node:net';
import { isAbsolute, normalize } from 'node:path';
import { canonicalSize, parseByteAmount, parseMilliCpus } from '@muster/core/text/quantities';
import type { ResourceAmount } from '@muster/core/text/quantities';

/**
 * Parses one type of configuration value. `parse` returns null for an invalid text. `expected`
 * completes the error message "expected …".
 */
export interface ValueFormat<T> {
  readonly expected: string;
  readonly parse: (text: string) => T | null;
}

/** The size of `sun_path`, without its final NUL byte. See unix(7). */
export const maxSocketPathBytes = 107;

/** Where the API listens. */
export type ListenAddress =
  | { readonly type: 'unix'; readonly path: string }
  | { readonly type: 'tcp'; readonly host: string; readonly port: number };

export const booleanFormat: ValueFormat<boolean> = {
  expected: 'true or false',
  parse: (text) => (text === 'true' ? true : text === 'false' ? false : null),
};

export function pathFormat(kind: 'file' | 'directory'): ValueFormat<string> {
  return {
    expected: `the absolute path of a ${kind}`,
    parse: (text) => (isAbsolute(text) && !text.includes('\0') ? normalize(text) : null),
  };
}

export const shellCommandFormat: ValueFormat<string> = {
  expected: 'a command for /bin/sh',
  // An empty command would succeed, which for `updates.needed` means that a reboot is needed.
  parse: (text) => (text.trim() === '' || text.includes('\0') ? null : text),
};

export const ageRecipientFormat: ValueFormat<string> = {
  expected: 'public keys of age, which begin with age1; "age-keygen -y KEYFILE" prints one',
  parse: (text) => (/^age1[a-z\d]{58,}$/.test(text) ? text : null),
};

export const ipAddressFormat: ValueFormat<string> = {
  expected: 'an IP address',
  parse: (text) => (isIP(text) === 0 ? null : text),
};

export const keyPrefixFormat: ValueFormat<string> = {
  expected: 'a path that begins with / and does not end with it, such as /muster',
  parse: (text) => (/^(\/[A-Za-z0-9_.-]+)+$/.test(text) ? text : null),
};

/** Parses an amount of CPU into thousandths of a CPU. */
export const cpuCountFormat: ValueFormat<number> = {
  expected: 'a number of CPUs or a percentage of one, such as 0.5 or 50%',
  parse: parseMilliCpus,
};

export function byteAmountFormat(examples: string): ValueFormat<ResourceAmount> {
  return {
    expected: `an amount or a percentage, such as ${examples}`,
    parse: (text) => parseByteAmount(canonicalSize(text)),
  };
}

export function enumFormat<const Word extends string>(
  ...words: readonly Word[]
): ValueFormat<Word> {
  const last = words.at(-1) ?? '';
  return {
    expected: `${words.slice(0, -1).join(', ')} or ${last}`,
    parse: (text) => words.find((word) => word === text) ?? null,
  };
}

/** Parses a decimal integer from `min` to `max`, inclusive. */
export function integerFormat(min: number, max: number): ValueFormat<number> {
  return {
    expected: `a whole number from ${min} to ${max}`,
    parse: (text) => {
      const number = /^\d{1,9}$/.test(text) ? Number(text) : Number.NaN;
      return number >= min && number <= max ? number : null;
    },
  };
}

interface DurationLimits {
  readonly min: string;
  readonly max: string;
  readonly example: string;
}

/** Parses a duration from `min` to `max`, inclusive, into milliseconds. */
export function durationFormat({ min, max, example }: DurationLimits): ValueFormat<number> {
  const [minMs, maxMs] = [parseDuration(min) ?? 0, parseDuration(max) ?? 0];
  return {
    expected: `a duration from ${min} to ${max}, such as ${example}`,
    parse: (text) => {
      const ms = parseDuration(text);
      return ms === null || ms < minMs || ms > maxMs ? null : ms;
    },
  };
}

/** Parses a duration into whole seconds, which is the unit of etcd's lease TTLs. */
export function wholeSecondsFormat({ min, max, example }: DurationLimits): ValueFormat<number> {
  const { parse } = durationFormat({ min, max, example });
  return {
    expected: `a duration of whole seconds from ${min} to ${max}, such as ${example}`,
    parse: (text) => {
      const ms = parse(text);
      return ms === null || ms % 1000 !== 0 ? null : ms / 1000;
    },
  };
}

export function formatOrOff<T>({ expected, parse }: ValueFormat<T>): ValueFormat<T | 'off'> {
  return { expected: `off or ${expected}`, parse: (text) => (text === 'off' ? text : parse(text)) };
}

/** Parses the URL of an etcd member, and drops a trailing slash as the registry requires. */
export const etcdEndpointFormat: ValueFormat<string> = {
  expected: 'addresses of the form http://HOST:PORT, https://HOST:PORT or unix:/PATH',
  parse: (text) => {
    if (text.startsWith('unix:')) return isSocketPath(text.slice('unix:'.length)) ? text : null;
    const [, scheme, host = '', port] = /^(https?:\/\/)(.+):(\d{1,5})\/?$/.exec(text) ?? [];
    return isHost(host) && isPort(Number(port)) ? `${scheme}${host}:${Number(port)}` : null;
  },
};

export const listenAddressFormat: ValueFormat<ListenAddress> = {
  expected: `addresses of the form unix:/PATH (at most ${maxSocketPathBytes} bytes) or tcp:HOST:PORT`,
  parse: (text) => {
    if (text.startsWith('unix:')) {
      const path = text.slice('unix:'.length);
      return isSocketPath(path) ? { type: 'unix', path } : null;
    }
    const [, host = '', port] = /^tcp:(.+):(\d{1,5})$/.exec(text) ?? [];
    if (!isHost(host) || !isPort(Number(port))) return null;
    return { type: 'tcp', host: host.replace(/^\[(.*)\]$/, '$1'), port: Number(port) };
  },
};

export const metadataEntryFormat: ValueFormat<readonly [name: string, value: string]> = {
  expected:
    'NAME=VALUE with a name of letters, digits, _ . - and a value that is not empty and has no control characters',
  parse: (text) => {
    // \p{C} covers every character that an environment file cannot contain.
    const [, name, value = ''] = /^([A-Za-z0-9_.-]+)=([^\p{C}]+)$/u.exec(text) ?? [];
    return name === undefined ? null : [name, value];
  },
};

function isSocketPath(path: string): boolean {
  return isAbsolute(path) && Buffer.byteLength(path) <= maxSocketPathBytes && !path.includes('\0');
}

function isPort(port: number): boolean {
  return port >= 1 && port <= 65_535;
}

function isHost(host: string): boolean {
  const bracketed = /^\[(.*)\]$/.exec(host);
  return bracketed === null
    ? /^[A-Za-z0-9]([A-Za-z0-9.-]*[A-Za-z0-9])?$/.test(host)
    : isIP(bracketed[1] ?? '') === 6;
}

const unitMs: ReadonlyMap<string, number> = new Map([
  ['ms', 1],
  ['s', 1000],
  ['m', 60_000],
  ['h', 3_600_000],
]);

/** Parses `500ms`, `8s`, `10m` or `1h`. Returns milliseconds, or null for any other form. */
function parseDuration(text: string): number | null {
  const [, digits = '', unit = ''] = /^(\d{1,9})([a-z]+)$/.exec(text) ?? [];
  const factor = unitMs.get(unit);
  return factor === undefined ? null : Number(digits) * factor;
}

import { quadletTypeIn } from '../quadlet/stored-text.ts';
import { formatTimeSpan, parseTimeSpan } from '../text/time-span.ts';
import { lastOption } from '../unit-file/parser.ts';
import type { UnitFile } from '../unit-file/parser.ts';
import { expandSpecifiers, parseUnitName } from '../unit-file/unit-name.ts';
import { fleetSection } from './option-values.ts';
import type { PortClaim } from './ports.ts';
import { isOneshot } from './service-type.ts';

/** A TCP port of the unit's own machine. */
interface Listener {
  readonly port: number;
  /** The only address on which the unit listens. null: the one on which clients reach the machine. */
  readonly address: string | null;
}

/** The question that `Check=` asks a copy. */
export type Probe =
  | ({
      readonly type: 'http';
      readonly isTls: boolean;
      /** The Host header. It never says where the probe connects to. */
      readonly host: string | null;
      /** With its query, and ready to be sent. */
      readonly path: string;
    } & Listener)
  | ({ readonly type: 'tcp' } & Listener)
  /** `command` is in the syntax of `ExecStart=`, with its specifiers. */
  | { readonly type: 'exec'; readonly command: string }
  | { readonly type: 'container' };

/** `Check=` with its times. */
export interface Check {
  readonly probe: Probe;
  readonly intervalMs: number;
  readonly timeoutMs: number;
  /** How long an active copy may take to pass. */
  readonly startMs: number;
  /** How long a copy is unhealthy before the leader restarts it. null: it never does. */
  readonly restartMs: number | null;
}

const timeOptions = [
  'CheckIntervalSec',
  'CheckTimeoutSec',
  'CheckStartSec',
  'CheckRestartSec',
] as const;

export const checkOptions = ['Check', ...timeOptions] as const;

/** A longer time would rather be a mistake. */
const maxSpanMs = 3_600_000;

/**
 * Returns a reader of the time spans in `[X-Fleet]`. It answers null if an option is absent or
 * invalid, and adds the reason to `problems`.
 */
export function spanReader(valueOf: (option: string) => string | null, problems: string[]) {
  return (option: string, leastMs = 0): number | null => {
    const value = valueOf(option);
    if (value === null) return null;
    const ms = parseTimeSpan(value);
    if (ms !== null && ms >= leastMs && ms <= maxSpanMs) return ms;
    const limit =
      (ms ?? 0) < leastMs
        ? `is too short; the least is ${formatTimeSpan(leastMs)}`
        : `is too long; the most is ${formatTimeSpan(maxSpanMs)}`;
    const fault = ms === null ? 'is not a time span, such as 5s or 1min' : limit;
    problems.push(`${option}=${value} ${fault}`);
    return null;
  };
}

interface Source {
  readonly file: UnitFile;
  readonly name: string;
  readonly ports: readonly PortClaim[];
}

/** @param valueOf - returns the last value of an option, or null without the option */
export function readCheck(
  source: Source,
  valueOf: (option: string) => string | null,
): { check: Check | null; problems: string[]; warnings: string[] } {
  const problems: string[] = [];
  const span = spanReader(valueOf, problems);
  // A command keeps its quotes and specifiers, which `valueOf` would resolve.
  const text = valueOf('Check') === null ? null : lastOption(source.file, fleetSection, 'Check');
  if (text === null || text === 'none') {
    const idle = text === null ? timeOptions.filter((option) => valueOf(option) !== null) : [];
    const warnings = idle.map((option) => `${option}= has no effect without Check=`);
    return { check: null, problems, warnings };
  }
  const probe = readProbe(text, source);
  if (typeof probe === 'string') problems.push(`Check=${text} ${probe}`);
  const usualMs = typeof probe === 'object' && probe?.type === 'exec' ? 10_000 : 2_000;
  const isNever = /^(?:never|infinity)$/.test(valueOf('CheckRestartSec') ?? '');
  const times = {
    intervalMs: span('CheckIntervalSec', 500) ?? usualMs,
    timeoutMs: span('CheckTimeoutSec', 100) ?? usualMs,
    startMs: span('CheckStartSec', 1_000) ?? 30_000,
    restartMs: isNever ? null : span('CheckRestartSec', 1_000),
  };
  const check = probe === null || typeof probe === 'string' ? null : { probe, ...times };
  return { check, problems, warnings: [] };
}

const examples =
  'Check=/up, Check=http://:8080/up, Check=tcp, Check=exec pg_isready -q, Check=container or Check=none';

/** @returns a text: what is wrong, as a phrase. null: only the instances of this template can tell. */
function readProbe(text: string, source: Source): Probe | string | null {
  const { file, name } = source;
  const quadletType = quadletTypeIn(file);
  if (!name.endsWith('.service') || (quadletType ?? 'container') !== 'container')
    return 'is only for a service or a container: move it there';
  if (isOneshot(file)) return 'is for a service that stays up, and a oneshot ends: remove it';
  if (text === 'container') {
    return quadletType === null
      ? 'is only for a .container file; a service takes, for example, Check=/up'
      : { type: 'container' };
  }
  if (/^exec(?:\s|$)/.test(text)) {
    const command = text.slice('exec'.length).trim();
    if (quadletType !== null)
      return 'would run outside the container: write HealthCmd= in [Container], and Check=container';
    return command === ''
      ? 'names no command; an example is Check=exec pg_isready -q'
      : { type: 'exec', command };
  }
  return readNetworkProbe(expandSpecifiers(text, name), source);
}

function readNetworkProbe(text: string, source: Source): Probe | string | null {
  const tcp = /^tcp(?::(\S+))?$/.exec(text);
  if (tcp !== null) {
    const listener = readListener(tcp[1], source, 'Check=tcp:5432');
    return listener === null || typeof listener === 'string'
      ? listener
      : { type: 'tcp', ...listener };
  }
  const url = /^(?:(https?):\/\/([\w.-]*)(?::([^/]*))?)?(\/.*)?$/.exec(text);
  if (url === null || text === '') return `is not a check; examples are ${examples}`;
  const [, scheme, host = '', digits, path = '/'] = url;
  if (/[^!-~]|#/.test(path))
    return 'has a space, a # or a character outside ASCII in its path: encode it, as in Check=/a%%20b';
  const listener = readListener(digits, source, 'Check=http://:8080/up');
  if (listener === null || typeof listener === 'string') return listener;
  const isTls = scheme === 'https';
  return { type: 'http', isTls, host: host === '' ? null : host, path, ...listener };
}

/** @param digits - undefined: the check names no port, and takes the unit's first one */
function readListener(
  digits: string | undefined,
  { file, name, ports }: Source,
  example: string,
): Listener | string | null {
  const claims = ports.filter(({ protocol }) => protocol === 'tcp');
  const dependsOnInstance = (option: string, section: string): boolean =>
    parseUnitName(name).isTemplate &&
    file.options.some((o) => o.section === section && o.name === option && /%[iI]/.test(o.value));
  if (digits === undefined) {
    const [first] = claims;
    if (first !== undefined) return listenerOf(first.port, claims);
    if (dependsOnInstance('Ports', fleetSection) || dependsOnInstance('PublishPort', 'Container'))
      return null;
    return `needs a port, and the unit names no TCP port: add Ports=8080, or write ${example}`;
  }
  const port = /^\d{1,5}$/.test(digits) ? Number(digits) : 0;
  if (port >= 1 && port <= 65_535) return listenerOf(port, claims);
  if (dependsOnInstance('Check', fleetSection)) return null;
  return `has no port from 1 to 65535 after its colon; an example is ${example}`;
}

function listenerOf(port: number, claims: readonly PortClaim[]): Listener {
  const address = claims.find((claim) => claim.port === port)?.address ?? null;
  return { port, address: address === '0.0.0.0' ? null : address };
}

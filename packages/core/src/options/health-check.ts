import type { Probe, ProbeTarget } from '../model/check-state.ts';
import { autoPort } from '../model/route.ts';
import { lastOptionUnquoted, quadletTypeIn, splitEmbedded } from '../quadlet/stored-text.ts';
import { formatTimeSpan, parseTimeSpan } from '../text/time-span.ts';
import { hasAutoPort } from '../unit-file/auto-port.ts';
import type { UnitFileFindings } from '../unit-file/findings.ts';
import { lastOption, optionValues } from '../unit-file/parser.ts';
import type { UnitFile } from '../unit-file/parser.ts';
import { expandSpecifiers, parseUnitName } from '../unit-file/unit-name.ts';
import { reachablePorts } from './network-name.ts';
import { lastFleetLine } from './option-values.ts';
import { isIpAddress } from './ports.ts';
import type { PortClaim } from './ports.ts';
import { readResources } from './resources.ts';
import { isOneshot } from './service-type.ts';

/** A health check: the probe of `Check=`, with its intervals and timeouts. */
export interface HealthCheck {
  readonly probe: Probe;
  readonly intervalMs: number;
  /** The file sets `CheckIntervalSec=`, so even a failed probe is not retried sooner. */
  readonly isIntervalGiven?: true;
  readonly timeoutMs: number;
  /** How long a copy may take to pass its first probe after becoming active. */
  readonly startMs: number;
  /** How long a copy may be unhealthy before the leader restarts it. Null means never. */
  readonly restartMs: number | null;
}

const timeOptions = [
  'CheckIntervalSec',
  'CheckTimeoutSec',
  'CheckStartSec',
  'CheckRestartSec',
] as const;

export const healthCheckOptionNames = ['Check', ...timeOptions] as const;

/** The limit of the time spans. A longer one is probably a mistake. */
const maxSpanMs = 3_600_000;

/**
 * Returns a parser for the time spans in `[X-Fleet]`. The parser returns null if an option is
 * absent or invalid, and adds the reason to `problems`.
 */
export function timeSpanOptionReader(
  valueOf: (option: string) => string | null,
  problems: string[],
) {
  return (option: string, leastMs = 0): number | null => {
    const value = valueOf(option);
    if (value === null) return null;
    const ms = parseTimeSpan(value);
    if (ms !== null && ms >= leastMs && ms <= maxSpanMs) return ms;
    const limit =
      (ms ?? 0) < leastMs
        ? `is too short; the least is ${option}=${formatTimeSpan(leastMs)}`
        : `is too long; the most is ${option}=${formatTimeSpan(maxSpanMs)}`;
    const fault = ms === null ? 'is not a time span, such as 5s or 1min' : limit;
    problems.push(`${option}=${value} ${fault}`);
    return null;
  };
}

interface Source {
  readonly file: UnitFile;
  readonly name: string;
  readonly ports: readonly PortClaim[];
  /** The default value of `Check=`, which a route implies. */
  readonly implied?: string | undefined;
}

/** Parses `Check=` and its time options. `valueOf` returns an option's last value, or null. */
export function readHealthCheck(
  source: Source,
  valueOf: (option: string) => string | null,
): UnitFileFindings & { check: HealthCheck | null } {
  const problems: string[] = [];
  const span = timeSpanOptionReader(valueOf, problems);
  // A command keeps its quotes and specifiers, which `valueOf` would resolve.
  const written = lastFleetLine(source.file, 'Check');
  const text = written ?? source.implied ?? null;
  if (text === null || text === 'none') {
    const idle = text === null ? timeOptions.filter((option) => valueOf(option) !== null) : [];
    const warnings = idle.map((option) => `${option}= has no effect without Check=`);
    return { check: null, problems, warnings };
  }
  const probe = readProbe(text, source);
  if (typeof probe === 'string' && written !== null) problems.push(`Check=${text} ${probe}`);
  const usualMs = typeof probe === 'object' && probe.type === 'exec' ? 10_000 : 2_000;
  const isNever = /^(?:never|infinity)$/.test(valueOf('CheckRestartSec') ?? '');
  const intervalMs = span('CheckIntervalSec', 500);
  const times = {
    intervalMs: intervalMs ?? usualMs,
    ...(intervalMs !== null && { isIntervalGiven: true as const }),
    timeoutMs: span('CheckTimeoutSec', 100) ?? usualMs,
    startMs: span('CheckStartSec', 1_000) ?? 30_000,
    restartMs: isNever ? null : span('CheckRestartSec', 1_000),
  };
  if (typeof probe === 'string') return { check: null, problems, warnings: [] };
  const warnings =
    probe.type === 'container'
      ? containerWarnings(source.file, times.startMs, valueOf)
      : hostWarnings(probe, text);
  return { check: { probe, ...times }, problems, warnings };
}

/** Whether the unit has a network name and could have a health check, but has none configured. */
export function lacksHealthCheck(file: UnitFile, name: string): boolean {
  const ports = reachablePorts(name, readResources(file, name).resources);
  const isSilent = ['Check', 'Route'].every((option) => lastFleetLine(file, option) === null);
  return ports.length > 0 && isSilent && typeProblem(file, name) === null;
}

/** Whether the unit is a template whose ports depend on the instance (`%i`). */
export function portsDependOnInstance({ options }: UnitFile, name: string): boolean {
  const ofPorts = options.filter(
    (o) => o.value.includes('%i') && /^(?:Ports|PublishPort|Listen\w+)$/.test(o.name),
  );
  return ofPorts.length > 0 && parseUnitName(name).isTemplate;
}

/** Returns the ports that a container's pod publishes, or null if the unit is not in a pod. */
export function enclosingPodPorts(file: UnitFile, name: string): readonly PortClaim[] | null {
  const pod = splitEmbedded(file).embedded.get(lastOptionUnquoted(file, 'Container', 'Pod'));
  return pod === undefined ? null : (readResources(pod, name).resources?.ports ?? []);
}

const examples =
  'Check=/up, Check=http://:8080/up, Check=tcp, Check=exec pg_isready -q, Check=container or Check=none';

/** Parses the value of `Check=`. On error, returns the problem as a phrase with an example. */
function readProbe(text: string, source: Source): Probe | string {
  const { file, name } = source;
  const unfit = typeProblem(file, name);
  if (unfit !== null) return unfit;
  if (text === 'container') return containerProblem(file) ?? { type: 'container' };
  if (/^exec(?:\s|$)/.test(text)) {
    const command = text.slice('exec'.length).trim();
    if (quadletTypeIn(file) !== null)
      return 'would run outside the container: write HealthCmd= in [Container], and Check=container';
    return commandProblem(command) ?? { type: 'exec', command };
  }
  // A template is never probed, but is parsed like an instance to report mistakes early.
  const instance = parseUnitName(name).isTemplate ? name.replace('@.', '@1.') : name;
  return readNetworkProbe(expandSpecifiers(text, instance), source);
}

function typeProblem(file: UnitFile, name: string): string | null {
  if (!name.endsWith('.service') || (quadletTypeIn(file) ?? 'container') !== 'container')
    return 'is only for a service or a container: move it there, as in Check=http://:8080/up';
  if (isOneshot(file))
    return 'is for a service that stays up, and a oneshot ends: remove it, or write Check=none';
  return null;
}

/** Finds commands that systemd refuses, and those that would pass whatever the service does. */
function commandProblem(command: string): string | null {
  const example = 'an example is Check=exec pg_isready -q';
  const bare = command.replace(/\\.|"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'/g, '_');
  const [, prefixes = '', program = ''] = /^["']?([-@:+!]*)([^\s"']*)/.exec(command) ?? [];
  if (program === '') return `names no command; ${example}`;
  if (prefixes.includes('-')) return `would always pass, because of its "-"; ${example}`;
  if (/^\$|^[^/%].*\//.test(program))
    return `needs the name of a program or its full path; ${example}`;
  if (/["']/.test(bare)) return `has a quote that is not closed; ${example}`;
  return /\s(?:\|\|?|&&|\d?>\S*)(?:\s|$)/.test(bare)
    ? `runs without a shell; an example with one is Check=exec sh -c 'redis-cli ping | grep PONG'`
    : null;
}

/** Validates `Check=container`. Without `HealthCmd=`, the image may still define a command. */
function containerProblem(file: UnitFile): string | null {
  if (quadletTypeIn(file) === null)
    return 'is only for a .container file; a service takes, for example, Check=/up';
  const user = lastOption(file, 'Service', 'User') ?? '';
  if (!/^(?:root|0|)$/.test(user))
    return `cannot see the containers of User=${user} in [Service]: ask a published port, as in Check=/up`;
  const command = lastOptionUnquoted(file, 'Container', 'HealthCmd');
  const hasOther =
    lastOptionUnquoted(file, 'Container', 'Image') !== '' ||
    optionValues(file, 'Container', 'PodmanArgs').some((args) => args.includes('--health-cmd'));
  return command === 'none' || (command === '' && !hasOther)
    ? 'needs a command in [Container], such as HealthCmd=pg_isready -q'
    : null;
}

function containerWarnings(
  file: UnitFile,
  startMs: number,
  valueOf: (option: string) => string | null,
): string[] {
  const warnings = (['Interval', 'Timeout'] as const)
    .filter((what) => valueOf(`Check${what}Sec`) !== null)
    .map(
      (what) =>
        `Check${what}Sec= has no effect, because podman runs this check: write Health${what}= in [Container]`,
    );
  const interval = lastOptionUnquoted(file, 'Container', 'HealthInterval') || '30s';
  const isAskedInTime =
    (parseTimeSpan(interval) ?? 0) < startMs ||
    lastOptionUnquoted(file, 'Container', 'HealthCmd') === '' ||
    lastOptionUnquoted(file, 'Container', 'HealthStartupCmd') !== '' ||
    lastOptionUnquoted(file, 'Container', 'Notify') === 'healthy';
  if (isAskedInTime) return warnings;
  return [
    ...warnings,
    `Check=container may not pass within CheckStartSec=, because podman asks only every ${interval}: write HealthInterval=2s in [Container]`,
  ];
}

function hostWarnings(probe: Probe, text: string): string[] {
  if (probe.type !== 'http' || probe.host === null || probe.address !== null) return [];
  if (!isIpAddress(probe.host.replace(/^\[(.*)\]$/, '$1'))) return [];
  return [
    `Check=${text} sends ${probe.host} only as the Host header, and connects to the machine's address: if the unit listens only there, write Ports=${probe.host}:${probe.port}`,
  ];
}

function readNetworkProbe(text: string, source: Source): Probe | string {
  const tcp = /^tcp(?::(\S*))?$/.exec(text);
  if (tcp !== null) {
    const listener = readListener(tcp[1], source, (port) =>
      port === autoPort ? 'Check=tcp' : `Check=tcp:${port}`,
    );
    return typeof listener === 'string' ? listener : { type: 'tcp', ...listener };
  }
  const url = /^(?:(https?):\/\/(\[[\da-fA-F:.]+\]|[\w.-]*)(?::([^/]*))?)?(\/.*)?$/.exec(text);
  if (url === null || text === '') return `is not a check; examples are ${examples}`;
  const [, scheme, host = '', digits, path = '/'] = url;
  if (/[^!-~]|#|%(?![\da-f]{2})/i.test(path))
    return 'has a space, a #, a lone % or a character outside ASCII in its path: encode it, as in Check=/a%20b';
  const listener = readListener(digits, source, (port) =>
    port === autoPort ? 'Check=/up' : `Check=http://:${port}/up`,
  );
  if (typeof listener === 'string') return listener;
  const isTls = scheme === 'https';
  return { type: 'http', isTls, host: host === '' ? null : host, path, ...listener };
}

/** Finds the port to probe. If `digits` is undefined, that is the unit's first TCP port. */
function readListener(
  digits: string | undefined,
  { file, name, ports }: Source,
  example: (port: number) => string,
): ProbeTarget | string {
  const ofPod = enclosingPodPorts(file, name);
  const claims = [...ports, ...(ofPod ?? [])].filter(({ protocol }) => protocol === 'tcp');
  const [first] = claims;
  const isAuto = hasAutoPort(file);
  const usual = example(isAuto ? autoPort : (first?.port ?? 8080));
  const isOpen = portsDependOnInstance(file, name);
  if (digits === undefined) {
    if (isAuto) return { port: autoPort, address: null };
    // The first port of a pod may be that of another container.
    if (ofPod !== null) return `needs the port that its pod publishes for it, as in ${usual}`;
    if (isOpen) return { port: 0, address: null };
    if (first !== undefined) return listenerOf(first);
    const option = quadletTypeIn(file) === null ? 'Ports=8080' : 'PublishPort=8080:80';
    return `needs a port, and the unit names no TCP port: add ${option}, or write ${usual}`;
  }
  const port = /^\d{1,5}$/.test(digits) ? Number(digits) : 0;
  if (port < 1 || port > 65_535)
    return `has no port from 1 to 65535 after its colon; an example is ${usual}`;
  const claim = claims.find((each) => each.port === port);
  if (claim !== undefined) return listenerOf(claim);
  // A probe of the container's inner port could reach another unit, and pass by mistake.
  const publishes =
    claims.some(({ option }) => option.startsWith('PublishPort=')) ||
    (isAuto && lastOptionUnquoted(file, 'Container', 'PublishPort') !== '');
  return publishes && !parseUnitName(name).isTemplate
    ? `asks port ${port} of the machine, which the container does not publish; an example is ${usual}`
    : { port, address: null };
}

function listenerOf({ port, address }: PortClaim): ProbeTarget {
  return { port, address: address === '0.0.0.0' ? null : address };
}

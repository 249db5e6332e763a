import { directorySpecifiers, pathBelow } from '../files/paths.ts';
import { readFileSources } from '../files/sources.ts';
import { ownBundlePrefix, readBundleLine } from '../files/bundle-lines.ts';
import { autoPort } from '../model/route.ts';
import { readHealthCheck } from '../options/health-check.ts';
import { fleetSection, lastFleetLine } from '../options/option-values.ts';
import { parsePorts } from '../options/ports.ts';
import { readResources } from '../options/resources.ts';
import { closestWordWithin } from '../text/suggestions.ts';
import type { UnitFile, UnitOption } from '../unit-file/parser.ts';
import { expandSpecifiers, parseUnitName } from '../unit-file/unit-name.ts';
import { isPositiveIntegerUpTo, parseStrictBytes, parseStrictMilliCpus } from './amounts.ts';
import {
  hasProjectPrefix,
  isProjectOwnedName,
  isProjectUnitName,
  projectNamePrefix,
  projectServiceName,
} from './ownership.ts';
import type { ConfinementViolation } from './refusal.ts';
import {
  formatPortSpan,
  unitOwnedDirectories,
  spansCoverPorts,
  splitAtSpacesAndTabs,
} from './sandbox.ts';
import type { SandboxLimits } from './sandbox.ts';

/** The part of `ProjectLimits` that concerns a single text. */
export interface PerUnitLimits extends SandboxLimits {
  /** The hosts that `Route=` may name. If null, they are unknown, and any host passes. */
  readonly hosts: readonly string[] | null;
}

/** The unit names in the revision. If null, any name with the project's prefix passes. */
export type RevisionUnitNames = Pick<ReadonlySet<string>, 'has'> | null;

/** Returns the information about the unit and its project that the rules need for each line. */
export function allowListContextOf(
  name: string,
  file: UnitFile,
  limits: PerUnitLimits,
  units: RevisionUnitNames,
) {
  const { isTemplate } = parseUnitName(name);
  // A template never runs, so it is checked as instance 1. Real instances are checked separately.
  const instance = isTemplate ? name.replace('@.', '@1.') : name;
  const expand = (text: string): string => expandSpecifiers(text, instance);
  const { sources } = readFileSources(file);
  const destinations = new Set(sources.flatMap((each) => each.destination ?? []));
  return {
    ...limits,
    prefix: projectNamePrefix(limits.project),
    revision: units,
    instance,
    expand,
    /** Whether the text depends on the instance, and so cannot be checked for a template. */
    isOpen: (text: string): boolean => isTemplate && /%[inN]/.test(text),
    directories: new Set(unitOwnedDirectories(instance, file)),
    destinations: Map.groupBy([...destinations], expand),
    environmentSources: sources.flatMap((s) => (s.option === 'EnvironmentFile' ? s.source : [])),
    strayCheck: isTemplate ? null : strayCheck(name, file),
  };
}

export type AllowListContext = ReturnType<typeof allowListContextOf>;

/** Validates a non-empty value without line breaks. Returns the violation, or null if it passes. */
export interface Rule {
  (value: string, context: AllowListContext): ConfinementViolation | null;
  /** The values that pass, for the manual. Other rules are described in scripts/reference. */
  readonly allows?: 'any' | readonly string[] | { readonly least: number; readonly most: number };
}

function allowing(allows: NonNullable<Rule['allows']>, rule: Rule): Rule {
  return Object.assign(rule, { allows });
}

const any = allowing('any', () => null);

function oneOf(...values: readonly string[]): Rule {
  const phrase = `is not allowed in a sandboxed project: write one of ${values.join(', ')}`;
  return allowing(values, (value) => (values.includes(value) ? null : ['confined-value', phrase]));
}

const noReservation: Rule = (value) =>
  value === '0'
    ? null
    : [
        'confined-option',
        'can only be 0 in a sandboxed project: write CPUQuota=, which is also reserved',
      ];

const command: Rule = (value, { expand }) => {
  // systemd removes quotes and escapes before it looks for "+" and "!", which give root.
  const [program = ''] = splitAtSpacesAndTabs(value);
  if (!/^-?[\w./][\w./-]*$/.test(expand(program))) {
    return [
      'confined-command',
      'has to begin with a plain program in a sandboxed project: write its name or path without quotes or specifiers, and with no prefix but "-"',
    ];
  }
  // Runs and checks expand specifiers first, and an empty instance could leave a bare ";".
  if (!/[ \t](?:%[iI])*;/.test(value)) return null;
  return [
    'confined-command',
    'has a ";" after a space, which could begin a command outside the sandbox: remove the space, or write one line for each command',
  ];
};

/** Allows only units of the same revision, and the host units in `others`. */
function dependency(...others: readonly string[]): Rule {
  return (value, { project, revision, expand, isOpen }) => {
    const isKnown = (word: string): boolean =>
      isProjectUnitName(project, expand(word)) &&
      (isOpen(word) || (revision?.has(expand(word)) ?? true));
    if (splitAtSpacesAndTabs(value).every((word) => others.includes(word) || isKnown(word)))
      return null;
    const own = projectServiceName(project);
    // A machine without this unit of the project may have one of its own with that name.
    if (!others.includes(own) && splitAtSpacesAndTabs(expand(value)).includes(own))
      return ['confined-dependency', `cannot name ${own}: rename that unit to ${project}-NAME`];
    const allowed = ['units that are applied with this one', ...others].join(', ');
    return [
      'confined-dependency',
      `names a unit that ${project} does not have: name only ${allowed}`,
    ];
  };
}

/** Like `dependency`, but refuses templates, whose implicit instances would bypass the quota. */
function started(...others: readonly string[]): Rule {
  return (value, context) =>
    context.expand(value).includes('@.')
      ? ['confined-dependency', 'would start an instance outside the quota: name the instance']
      : dependency(...others)(value, context);
}

const after: Rule = (value, context) =>
  dependency(...network, ...ownService(context))(value, context);

/** Returns the service that has the project's name, if the revision has it. */
function ownService({ project, revision }: AllowListContext): string[] {
  return [projectServiceName(project)].filter((name) => revision?.has(name) ?? true);
}

const patterns: Rule = (value, context) =>
  splitAtSpacesAndTabs(context.expand(value)).every(
    (w) =>
      ownService(context).includes(w) ||
      (hasProjectPrefix(context.project, w) && /^[a-z0-9.@*?[\]^-]+$/.test(w)),
  )
    ? null
    : [
        'confined-dependency',
        `could match units of others: begin each name or pattern with ${context.prefix}, and use no quotes or backslashes`,
      ];

const directories: Rule = (value, { project, prefix, expand }) =>
  splitAtSpacesAndTabs(value)
    .map(expand)
    .every((name) => name === project || isProjectOwnedName(project, name))
    ? null
    : [
        'confined-directory',
        `is not a directory of ${project}: write ${project}, or a name such as ${prefix}data, with that prefix and only a-z, 0-9, "-" and "."`,
      ];

const workingDirectory: Rule = (value, context) => {
  const path = expandConfinedPath(value.replace(/^-/, ''), context).replace(/\/$/, '');
  // systemd enters the directory as the unit's user and in its sandbox, so a link gains nothing.
  const isInside = (top: string): boolean =>
    /^(?:\.?\w[\w.@-]*(?:\/|$))*$/.test(pathBelow(top, path) ?? '/');
  if ([...context.directories, ...context.destinations.keys()].some(isInside)) return null;
  return [
    'confined-directory',
    `is not a directory of this unit: name a destination of Files=, or for example /var/lib/${context.prefix}data with StateDirectory=${context.prefix}data`,
  ];
};

function expandConfinedPath(path: string, { expand }: AllowListContext): string {
  return expand(path.replace(/^%[CLSt](?=\/)/, (top) => directorySpecifiers[top] ?? top));
}

function isOwnCredentialPath(path: string, context: AllowListContext): boolean {
  const name = pathBelow('/run/credstore', expandConfinedPath(path, context));
  return name !== null && isProjectOwnedName(context.project, name);
}

const credential: Rule = (value, context) => {
  const { project, prefix, expand } = context;
  const [id = '', source = id, ...rest] = value.split(':');
  const isOwn = isProjectOwnedName(project, expand(source)) || isOwnCredentialPath(source, context);
  if (isOwn && rest.length === 0 && /^\w[\w.@-]*$/.test(expand(id))) return null;
  return [
    'confined-credential',
    `is not a secret of ${project}: write LoadCredential=${prefix}NAME or LoadCredential=ID:${prefix}NAME, with only a-z, 0-9, "-" and "." in the name`,
  ];
};

function isPlainRelativePath(path: string): boolean {
  return /^[\w.][\w./-]*$/.test(path);
}

const environmentFile: Rule = (value, context) => {
  const path = value.replace(/^-/, '');
  if (expandConfinedPath(path, context) === '/run/muster/machine.env') return null;
  // A relative path is a source of its own. The root of a bundle is never a link.
  if (isOwnCredentialPath(path, context) || isPlainRelativePath(path)) return null;
  return [
    'confined-credential',
    `would be read by root: name a file beside the unit file such as app.env, a secret as /run/credstore/${context.prefix}NAME, or /run/muster/machine.env`,
  ];
};

function amount(passes: (value: string) => boolean, what: string): Rule {
  const phrase = `is not an amount that a sandboxed project may have: write ${what}`;
  return (value) => (passes(value) ? null : ['confined-amount', phrase]);
}

/** Allows a number that can only put the unit behind others. */
function upTo(most: number): Rule {
  const phrase = `is not allowed in a sandboxed project: write a number from 0 to ${most}`;
  return allowing({ least: 0, most }, (value) =>
    value === '0' || isPositiveIntegerUpTo(value, most) ? null : ['confined-value', phrase],
  );
}

const memory = amount((v) => parseStrictBytes(v) !== null, 'a size from 1M up, such as 512M');
const cpu = amount((v) => parseStrictMilliCpus(v) !== null, 'a whole percentage, such as 50%');
export const maxTasks = 4096;
export const maxOpenFiles = 65_536;
const tasks = amount((v) => isPositiveIntegerUpTo(v, maxTasks), `a number from 1 to ${maxTasks}`);
const openFiles = amount((value) => {
  const [soft = '', hard = soft, ...rest] = value.split(':');
  if (rest.length > 0) return false;
  return isPositiveIntegerUpTo(hard, maxOpenFiles) && isPositiveIntegerUpTo(soft, Number(hard));
}, `a number from 1 to ${maxOpenFiles}, or SOFT:HARD`);

/** Only local addresses pass, as health probes run outside the sandbox and could reach any host. */
const localPort = /^(?:(?:0\.0\.0\.0|127\.0\.0\.1|\[::1?\]):)?[1-9]\d*(?:-\d+)?(?:\/(?:tcp|udp))?$/;

function isOwnPort(word: string, context: AllowListContext): boolean {
  const text = context.expand(word);
  if (!localPort.test(text)) return false;
  if (context.isOpen(word)) return true;
  const range = parsePorts(text);
  return range !== null && spansCoverPorts(context.ports, range.port, range.last);
}

function portFault({ project, ports: spans }: AllowListContext): ConfinementViolation {
  const remedy =
    spans.length === 0
      ? `ask an admin for some, with musterctl limits set ${project} --ports`
      : `write one of ${spans.map(formatPortSpan).join(', ')}, with no address but 127.0.0.1 or [::1]`;
  return ['confined-port', `is not a port of ${project}: ${remedy}`];
}

const ports: Rule = (value, context) => {
  if (context.instance.endsWith('.timer'))
    return [
      'confined-port',
      'is not for a timer, which listens on nothing: move it to the service',
    ];
  const isOwn = (word: string): boolean =>
    word === 'auto' ? context.ports.length > 0 : isOwnPort(word, context);
  return splitAtSpacesAndTabs(value.replaceAll(',', ' ')).every(isOwn) ? null : portFault(context);
};

const listen: Rule = (value, context) =>
  isOwnPort(value, context) && !/[/-]/.test(context.expand(value)) ? null : portFault(context);

/** Returns the effective `Check=` value if it probes a port that the unit does not declare. */
function strayCheck(name: string, file: UnitFile): string | null {
  const claims = readResources(file, name).resources?.ports ?? [];
  const probe = readHealthCheck({ file, name, ports: claims }, () => null).check?.probe;
  if (probe === undefined || !('port' in probe) || probe.port === autoPort) return null;
  return claims.some(({ port }) => port === probe.port) ? null : lastFleetLine(file, 'Check');
}

function fleetLine(name: string, value: string): UnitFile {
  return { options: [{ section: fleetSection, name, value }] };
}

const check: Rule = (value, context) => {
  const text = lastFleetLine(fleetLine('Check', value), 'Check') ?? '';
  if (/^exec(?:\s|$)/.test(text)) {
    const line = text.slice('exec'.length).trim();
    // A trailing backslash would join the next line to the command once the quotes are removed.
    if (!line.endsWith('\\')) return command(line, context);
    return ['confined-command', 'ends in a backslash: remove it, or quote the last word'];
  }
  if (text !== context.strayCheck) return null;
  return ['confined-port', 'asks a port that the unit does not name: add that port to Ports='];
};

/** Checks the host of a route. `readRouteLines` already refuses ports that the unit lacks. */
const route: Rule = (value, { project, hosts, expand, isOpen }) => {
  const [, host] = /^(?:http:\/\/)?((?:\*\.)?[\w.%-]+)(?:[/ \t]|$)/.exec(value) ?? [];
  if (host === undefined)
    return ['confined-host', 'has to begin with a plain host: write it like Route=example.com/api'];
  if (hosts === null || isOpen(host) || hosts.includes(expand(host))) return null;
  const ask = `ask an admin for it, with musterctl limits set ${project} --hosts`;
  const remedy = hosts.length === 0 ? ask : `write one of ${hosts.join(', ')}, or ${ask}`;
  return ['confined-host', `is not for a host of ${project}: ${remedy}`];
};

const redirectedHosts: Rule = (value, context) => {
  const hosts = splitAtSpacesAndTabs(value);
  if (hosts.some((host) => !/^[\w.%-]+$/.test(host)))
    return ['confined-host', 'takes only plain hosts, as in RouteRedirectFrom=www.example.com'];
  return hosts.map((host) => route(host, context)).find((fault) => fault !== null) ?? null;
};

const routePasswords: Rule = (value, { project, prefix, expand }) => {
  if (isProjectOwnedName(project, expand(value))) return null;
  return [
    'confined-credential',
    `is not a secret of ${project}: write RouteAuth=${prefix}NAME, with only a-z, 0-9, "-" and "." in the name`,
  ];
};

const generatedSecret: Rule = (value, { project, prefix }) => {
  if (isProjectOwnedName(project, splitAtSpacesAndTabs(value)[0] ?? '')) return null;
  const remedy = `write GenerateSecret=${prefix}NAME`;
  return ['confined-credential', `is not a secret of ${project}: ${remedy}`];
};

/** Destinations must be in the sandbox's private /srv, or systemd would create them on the host. */
function destinationFault(
  written: string,
  { project, expand, destinations }: AllowListContext,
): ConfinementViolation | null {
  const path = expand(written);
  if (path.length > 255 || !/^\/srv(?:\/\.?\w[\w.@-]*)+$/.test(path)) {
    return [
      'confined-files',
      `needs a plain destination below /srv in a sandboxed project: write it like Files=../dist:/srv/${project}`,
    ];
  }
  // Nested destinations are refused, as a symlink in the outer one could redirect the inner mount.
  const above = [...path.matchAll(/\//g)].map(({ index }) => path.slice(0, index));
  const outer =
    above.find((other) => destinations.has(other)) ??
    destinations.get(path)?.find((other) => other !== written);
  if (outer === undefined) return null;
  return ['confined-files', `lies in the destination ${outer}: choose one beside it`];
}

const files: Rule = (value, context) => {
  const [source] = readFileSources(fleetLine('Files', value)).sources;
  return destinationFault(source?.destination ?? '', context);
};

const bundle: Rule = (value, context) => {
  const place = readBundleLine(value.replace(`:${ownBundlePrefix}`, ':'))?.place ?? '';
  if (context.environmentSources.includes(place)) return null;
  return destinationFault(place.replace(/:arch=[\w-]+$/, ''), context);
};

/*
 * Unlisted options are refused. A sandbox alone is not enough, because systemd acts as root
 * for a unit: it reads files, creates directories and starts other units. Every name is written
 * out, so that a new option of systemd or of muster stays refused until somebody has reviewed it.
 */

const network = ['network.target', 'network-online.target', 'nss-lookup.target'];

const table: Readonly<Record<string, readonly (readonly [names: string, rule: Rule])[]>> = {
  Unit: [
    ['Description Documentation StartLimitIntervalSec StartLimitBurst', any],
    ['After', after],
    ['Before PartOf', dependency()],
    ['Wants', started(...network)],
    ['Requires BindsTo OnFailure', started()],
  ],
  Service: [
    ['Environment UnsetEnvironment SetCredential UMask SyslogIdentifier IOAccounting', any],
    ['Restart RestartSec RestartSteps RestartMaxDelaySec RestartMode', any],
    ['RestartPreventExitStatus RestartForceExitStatus RestartKillSignal', any],
    ['TimeoutSec TimeoutStartSec TimeoutStopSec TimeoutAbortSec', any],
    ['RuntimeMaxSec WatchdogSec RemainAfterExit SuccessExitStatus', any],
    ['NotifyAccess KillSignal OOMPolicy', any],
    ['ExecCondition ExecStartPre ExecStart ExecStartPost', command],
    ['ExecReload ExecStop ExecStopPost', command],
    ['Type', oneOf('simple', 'exec', 'forking', 'oneshot', 'notify', 'notify-reload')],
    ['KillMode', oneOf('control-group', 'mixed')],
    // `RuntimeDirectory=` is left out: it could fill /run, which stops systemd's reloads and
    // musterd.
    ['StateDirectory CacheDirectory LogsDirectory', directories],
    [
      'StateDirectoryMode CacheDirectoryMode LogsDirectoryMode',
      oneOf('0700', '0750', '0755', '700', '750', '755'),
    ],
    ['WorkingDirectory', workingDirectory],
    ['LoadCredential', credential],
    ['EnvironmentFile', environmentFile],
    // Percentages are refused, as the scheduler would reserve them whatever `MemoryMax=` says.
    ['MemoryMax MemoryHigh', memory],
    ['CPUQuota', cpu],
    ['TasksMax', tasks],
    ['LimitNOFILE', openFiles],
    ['StandardOutput StandardError', oneOf('journal', 'null', 'inherit')],
    ['Nice', upTo(19)],
    ['OOMScoreAdjust', upTo(1000)],
    ['CPUSchedulingPolicy', oneOf('other', 'batch', 'idle')],
    ['IOSchedulingClass', oneOf('idle')],
    // The default of these options is their loosest setting.
    ['MemoryDenyWriteExecute ProcSubset', any],
  ],
  Timer: [
    ['OnActiveSec OnBootSec OnStartupSec OnUnitActiveSec OnUnitInactiveSec', any],
    ['OnCalendar Persistent AccuracySec RandomizedDelaySec', any],
    ['Unit', started()],
  ],
  Socket: [
    ['ListenStream ListenDatagram', listen],
    ['Backlog', any],
    ['Service', started()],
  ],
  'X-Fleet': [
    ['MachineMetadata PreferMetadata AvoidMetadata Spread Sticky Once OnPartition', any],
    ['LeaveData ShareData', any],
    ['Reschedule RescheduleLimit', any],
    ['RescheduleDelaySec RescheduleMaxDelaySec RescheduleResetSec', any],
    ['MaxUnavailable MinReadySec DrainSec Rollback CanarySec', any],
    ['CheckIntervalSec CheckTimeoutSec CheckStartSec CheckRestartSec', any],
    ['MachineOf Conflicts AvoidUnits SpreadUnits', patterns],
    ['Ports', ports],
    ['PublicPorts DiskMax', any],
    ['CPUReservation', noReservation],
    ['Check', check],
    ['Route', route],
    ['RouteRedirectFrom', redirectedHosts],
    ['RouteAuth', routePasswords],
    ['RouteAllow RouteAffinity RouteProtocol RouteTimeoutSec RouteReuse RouteErrorLimit', any],
    ['RouteAlert RouteOnly', any],
    ['Files', files],
    ['Assets', any],
    ['GenerateSecret', generatedSecret],
    // Both commands run in the sandbox. `checkBackupOptions` checks the values that reach root's job.
    ['Backup BackupStop BackupCommand RestoreCommand BackupExclude', any],
  ],
  'X-Files': [['Tree', bundle]],
};

/** The rule for each option that confined units may use, by section and then by option. */
export const confinementAllowList: ReadonlyMap<string, ReadonlyMap<string, Rule>> = new Map(
  Object.entries(table).map(([section, rows]) => [
    section,
    new Map(rows.flatMap(([names, rule]) => names.split(' ').map((name) => [name, rule]))),
  ]),
);

/** The sections that a confined unit may have, by unit type. */
export const confinedSections: ReadonlyMap<string, readonly string[]> = new Map([
  ['service', ['Unit', 'Service', 'X-Fleet', 'X-Files']],
  ['target', ['Unit', 'X-Fleet']],
  ['timer', ['Unit', 'Timer', 'X-Fleet']],
  ['socket', ['Unit', 'Socket', 'X-Fleet']],
]);

/** The advice for refused options. This table affects only messages, not what is allowed. */
const remedies: readonly (readonly [names: RegExp, remedy: string])[] = [
  [/^(?:User|Group|SupplementaryGroups|DynamicUser)$/, 'remove it; the project has its own user'],
  [/Capabilit/, 'remove it, and use Route= in place of a port below 1024'],
  [/^PIDFile$/, 'keep the program in the foreground, with Type=exec'],
  [/^(?:ReadWrite|Bind)Paths$/, 'keep data in StateDirectory='],
  [/^(?:BindReadOnlyPaths|Root\w+|ConfigurationDirectory)$/, 'bring files with Files='],
  [/^RuntimeDirectory/, 'use /tmp, or CacheDirectory= for what checks and runs have to see'],
  [/Credential/, 'write LoadCredential='],
  [/^PassEnvironment$/, 'write Environment='],
  [/^(?:Condition|Assert)/, 'test it with ExecCondition='],
  [/^Memory(?:Reservation|Min|Low|Limit)$/, 'write MemoryMax=, which is also reserved'],
  [/^CPU(?:Weight|Shares)$/, 'write CPUQuota=, which is also reserved'],
  [/^Global$/, 'write a template, and give it a number of instances in muster.yaml'],
  [/Machine(?:Boot)?ID$/, 'choose machines with MachineMetadata=, or write Sticky=yes'],
  [/^X-Con(?:dition|flicts)/, 'write MachineOf=, MachineMetadata= or Conflicts='],
  [
    /^(?:Proxy|Certificates|TrustedProxies|ProxyProtocol)$/,
    'write Route=, and leave the proxy to an admin',
  ],
  [/^StandardInput$/, 'let the command open the file'],
  [/^Accept$/, 'remove it, and let one service accept all connections'],
];

/** Says what to write in place of an option that is not allowed. */
export function remedyForOption(
  { section, name }: UnitOption,
  sections: readonly string[],
): string {
  const home = sections.find((each) => confinementAllowList.get(each)?.has(name));
  if (home !== undefined) return `write it in [${home}]`;
  const known = remedies.find(([names]) => names.test(name));
  if (known !== undefined) return known[1];
  const near = closestWordWithin(name, confinementAllowList.get(section)?.keys() ?? [], 1);
  return near === null || near === name ? 'remove it' : `remove it, or write ${near}=`;
}

import * as rules from './value-rules.ts';
import { closestWithin } from '../text/suggestions.ts';
import type { UnitOption } from '../unit-file/parser.ts';
import type { OptionValueRule } from './value-rules.ts';

/*
 * Unlisted options are refused. A sandbox alone is not enough, because systemd acts as root
 * for a unit: it reads files, creates directories and starts other units. Every name is written
 * out, so that a new option of systemd or of muster stays refused until somebody has reviewed it.
 */

const network = ['network.target', 'network-online.target', 'nss-lookup.target'];

const table: Readonly<
  Record<string, readonly (readonly [names: string, rule: OptionValueRule])[]>
> = {
  Unit: [
    ['Description Documentation StartLimitIntervalSec StartLimitBurst', rules.any],
    ['After', rules.dependency(...network)],
    ['Before PartOf', rules.dependency()],
    ['Wants', rules.started(...network)],
    ['Requires BindsTo OnFailure', rules.started()],
  ],
  Service: [
    ['Environment UnsetEnvironment SetCredential UMask SyslogIdentifier IOAccounting', rules.any],
    ['Restart RestartSec RestartSteps RestartMaxDelaySec RestartMode', rules.any],
    ['RestartPreventExitStatus RestartForceExitStatus RestartKillSignal', rules.any],
    ['TimeoutSec TimeoutStartSec TimeoutStopSec TimeoutAbortSec', rules.any],
    ['RuntimeMaxSec WatchdogSec RemainAfterExit SuccessExitStatus', rules.any],
    ['NotifyAccess KillSignal OOMPolicy', rules.any],
    ['ExecCondition ExecStartPre ExecStart ExecStartPost', rules.command],
    ['ExecReload ExecStop ExecStopPost', rules.command],
    ['Type', rules.oneOf('simple', 'exec', 'forking', 'oneshot', 'notify', 'notify-reload')],
    ['KillMode', rules.oneOf('control-group', 'mixed')],
    // `RuntimeDirectory=` is left out: it could fill /run, which stops systemd's reloads and
    // musterd.
    ['StateDirectory CacheDirectory LogsDirectory', rules.directories],
    [
      'StateDirectoryMode CacheDirectoryMode LogsDirectoryMode',
      rules.oneOf('0700', '0750', '0755', '700', '750', '755'),
    ],
    ['WorkingDirectory', rules.workingDirectory],
    ['LoadCredential', rules.credential],
    ['EnvironmentFile', rules.environmentFile],
    // Percentages are refused, as the scheduler would reserve them whatever `MemoryMax=` says.
    ['MemoryMax MemoryHigh', rules.memory],
    ['CPUQuota', rules.cpu],
    ['TasksMax', rules.tasks],
    ['LimitNOFILE', rules.openFiles],
  ],
  Timer: [
    ['OnActiveSec OnBootSec OnStartupSec OnUnitActiveSec OnUnitInactiveSec', rules.any],
    ['OnCalendar Persistent AccuracySec RandomizedDelaySec', rules.any],
    ['Unit', rules.started()],
  ],
  Socket: [
    ['ListenStream ListenDatagram', rules.listen],
    ['Backlog', rules.any],
    ['Service', rules.started()],
  ],
  'X-Fleet': [
    ['MachineMetadata PreferMetadata AvoidMetadata Spread Sticky Once OnPartition', rules.any],
    ['Reschedule RescheduleLimit', rules.any],
    ['RescheduleDelaySec RescheduleMaxDelaySec RescheduleResetSec', rules.any],
    ['MaxUnavailable MinReadySec DrainSec Rollback CanarySec', rules.any],
    ['CheckIntervalSec CheckTimeoutSec CheckStartSec CheckRestartSec', rules.any],
    ['MachineOf Conflicts AvoidUnits SpreadUnits', rules.patterns],
    ['Ports', rules.ports],
    ['Check', rules.check],
    ['Route', rules.route],
    ['Files', rules.files],
  ],
  'X-Files': [['Tree', rules.tree]],
};

/** The rule for each option that confined units may use, by section and then by option. */
export const confinedOptionAllowList: ReadonlyMap<
  string,
  ReadonlyMap<string, OptionValueRule>
> = new Map(
  Object.entries(table).map(([section, rows]) => [
    section,
    new Map(rows.flatMap(([names, rule]) => names.split(' ').map((name) => [name, rule]))),
  ]),
);

/** The sections that a confined unit may have, by unit type. */
export const confinedSectionAllowList: ReadonlyMap<string, readonly string[]> = new Map([
  ['service', ['Unit', 'Service', 'X-Fleet', 'X-Files']],
  ['timer', ['Unit', 'Timer', 'X-Fleet']],
  ['socket', ['Unit', 'Socket', 'X-Fleet']],
]);

/** The advice for refused options. This table affects only messages, not what is allowed. */
const remedies: readonly (readonly [names: RegExp, remedy: string])[] = [
  [/^(?:User|Group|SupplementaryGroups|DynamicUser)$/, 'remove it; the project has its own user'],
  [/Capabilit/, 'remove it, and use Route= in place of a port below 1024'],
  [/^Standard(?:Output|Error)$/, 'remove it; the output goes to the journal'],
  [/^PIDFile$/, 'keep the program in the foreground, with Type=exec'],
  [/^(?:ReadWrite|Bind)Paths$/, 'keep data in StateDirectory='],
  [/^(?:BindReadOnlyPaths|Root\w+|ConfigurationDirectory)$/, 'bring files with Files='],
  [/^RuntimeDirectory/, 'use /tmp, or CacheDirectory= for what checks and runs have to see'],
  [/Credential/, 'write LoadCredential='],
  [/^PassEnvironment$/, 'write Environment='],
  [/^(?:Condition|Assert)/, 'test it with ExecCondition='],
  [/^Memory(?:Reservation|Min|Low|Limit)$/, 'write MemoryMax=, which is also reserved'],
  [/^CPU(?:Reservation|Weight|Shares)$|^Nice$/, 'write CPUQuota=, which is also reserved'],
  [/^Global$/, 'write a template, and give it a number of instances in muster.yaml'],
  [/Machine(?:Boot)?ID$/, 'choose machines with MachineMetadata=, or write Sticky=yes'],
  [/^X-Con(?:dition|flicts)/, 'write MachineOf=, MachineMetadata= or Conflicts='],
  [/^(?:Proxy|Certificates)$/, 'write Route=, and leave the proxy to an admin'],
  [/^Accept$/, 'remove it, and let one service accept all connections'],
];

/** Says what to write in place of an option that is not allowed. */
export function remedyForRefusedOption(
  { section, name }: UnitOption,
  sections: readonly string[],
): string {
  const home = sections.find((each) => confinedOptionAllowList.get(each)?.has(name));
  if (home !== undefined) return `write it in [${home}]`;
  const known = remedies.find(([names]) => names.test(name));
  if (known !== undefined) return known[1];
  const near = closestWithin(name, confinedOptionAllowList.get(section)?.keys() ?? [], 1);
  return near === null || near === name ? 'remove it' : `remove it, or write ${near}=`;
}

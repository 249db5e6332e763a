import { readBundleRequirements } from '../files/file-needs.ts';
import type { BundleArchitectures } from '../files/file-needs.ts';
import type { OnPartition } from '../model/assignment.ts';
import { isRouteOnly } from '../model/route.ts';
import { laterQuadletFeatures } from '../quadlet/podman-version.ts';
import type { PodmanRequirements } from '../quadlet/podman-version.ts';
import { joinedPodAndNetworkUnits, podUnitOf, quadletTypeIn } from '../quadlet/stored-text.ts';
import { firstFewSentences } from '../text/first-few.ts';
import { compileGlob, escapeGlob } from '../text/glob.ts';
import { closestWordWithin, closestWord } from '../text/suggestions.ts';
import type { UnitFileFindings } from '../unit-file/findings.ts';
import type { UnitFile, UnitOption } from '../unit-file/parser.ts';
import { reservedNameProblem } from '../unit-file/reserved-names.ts';
import { parseUnitName, withDefaultSuffix } from '../unit-file/unit-name.ts';
import { availabilityOptionNames, availabilityWarnings, readAvailability } from './availability.ts';
import type { AvailabilityPolicy } from './availability.ts';
import { backupOptionNames } from './backup.ts';
import { healthCheckOptionNames, portsDependOnInstance, readHealthCheck } from './health-check.ts';
import type { HealthCheck } from './health-check.ts';
import { matchesMachineOf, parseMachineOf } from './machine-of.ts';
import { readMetadataConditions } from './metadata.ts';
import type { MetadataConditions } from './metadata-expression.ts';
import { reachablePorts } from './network-name.ts';
import { readOnPartition } from './on-partition.ts';
import {
  fleetSection,
  fleetOptionValues,
  isMisspeltFleetSection,
  lastFleetValue,
  misplacedOptionWarnings,
  misspeltFleetSections,
  readUnitListOption,
  lastUnsplitFleetValue,
  unique,
} from './option-values.ts';
import { malformedPatternWarnings, preferenceOptionNames, readPreferences } from './preferences.ts';
import type { Preferences } from './preferences.ts';
import { publicPortProblems } from './public-ports.ts';
import { readDrainAndRollback, drainAndRollbackOptions } from './replacement.ts';
import type { DrainAndRollbackPolicy } from './replacement.ts';
import { readReschedule, rescheduleOptionNames } from './reschedule.ts';
import type { ReschedulePolicy } from './reschedule.ts';
import { readResources, resourceOptionNames } from './resources.ts';
import type { UnitResources } from './resources.ts';
import { checkImpliedByRoute, readRouting, routingOptionNames } from './routing.ts';
import type { UnitRouting } from './routing.ts';
import { isInactiveWhenDone, isOneshot, readOnceOption } from './service-type.ts';
import { readStickyOption } from './sticky.ts';
import { readStrategy } from './strategy.ts';
import { separatingUnitConflicts } from './unit-conflicts.ts';

/** What a unit file says about the machines that can run the unit. Specifiers are expanded. */
export interface Requirements
  extends MetadataConditions, PodmanRequirements, BundleArchitectures, UnitRouting {
  /** `MachineID=`: a machine-id, or its first 8 digits. Null allows any machine. */
  readonly machineId: string | null;
  /**
   * `MachineOf=`: names and globs of units. The unit has to be on the same machine as all of them.
   */
  readonly machineOf: readonly string[];
  /**
   * `Conflicts=`: globs of units that must not be on the same machine. This includes names from
   * `[Unit]`, also of units that the cluster does not have, unless the two have to stay together.
   */
  readonly conflicts: readonly string[];
  /** `Replaces=`: globs of units that have to leave the machine where this one is placed. */
  readonly replaces: readonly string[];
  /** `Global=`: the unit runs on every machine that meets the other requirements. */
  readonly isGlobal: boolean;
  /**
   * The unit stays on the machine that has its data: it says `Sticky=yes`, or it keeps data there
   * and does not say `Sticky=no`. Never true for a global unit.
   */
  readonly isSticky: boolean;
  /** The value of `Sticky=`, if the file has that line. */
  readonly stickyOption?: boolean;
  /** `Once=`: the unit is a job that runs once in the cluster for each content. */
  readonly isOnce: boolean;
  /** Null if a failed unit stays on its machine, as it always does if no other is allowed. */
  readonly reschedule: ReschedulePolicy | null;
  /** Set for an explicit `Reschedule=never`, which also holds for 203/EXEC after a failover. */
  readonly neverReschedules?: true;
  readonly onPartition: OnPartition;
  readonly availability: AvailabilityPolicy;
  /** The health check. Without one, muster knows only whether the unit is active. */
  readonly check: HealthCheck | null;
  readonly replacement: DrainAndRollbackPolicy;
  /** Set for `Strategy=blue-green`: surge copies serve while the instances get a new file. */
  readonly isBlueGreen?: true;
  readonly preferences: Preferences | null;
  /** Null if the unit reserves nothing. */
  readonly resources: UnitResources | null;
}

interface ParsedRequirements extends UnitFileFindings {
  readonly requirements: Requirements;
  /**
   * The `problems` that do not keep a stored unit from being placed. An older version may have
   * accepted the unit without knowing the option, so the scheduler ignores the invalid value.
   */
  readonly disregarded: readonly string[];
}

/**
 * Reads the requirements of the unit `name` from `[X-Fleet]` and from the dependencies in `[Unit]`.
 */
export function parseRequirements(file: UnitFile, name: string): ParsedRequirements {
  const metadata = readMetadataConditions(
    'MachineMetadata',
    ['X-ConditionMachineMetadata', 'MachineMetadata'].flatMap((o) =>
      fleetOptionValues(file, name, o),
    ),
  );
  const machineIds = readMachineIds(file, name);
  // Most units do not have these options. This lookup is faster than searching the file for each.
  const given = new Set(file.options.map((option) => option.name));
  const valueOf = (option: string): string | null =>
    given.has(option) ? lastUnsplitFleetValue(file, name, option) : null;
  const { reschedule, ...rescheduleFindings } = readReschedule(valueOf);
  const { resources, ...reserving } = readResources(file, name);
  const hasNetworkName = reachablePorts(name, resources).length > 0;
  const isGlobal = isTruthy(lastFleetValue(file, name, 'Global'));
  const { routing, ...routed } = readRouting({ file, name, resources }, isGlobal);
  const isRouted = (routing.routes ?? routing.proxy) !== undefined;
  const availability = readAvailability(valueOf, hasNetworkName || isRouted);
  const machineId = machineIds[0] ?? null;
  const fleetConflicts = readUnitListOption(file, name, fleetSection, ['X-Conflicts', 'Conflicts']);
  const unitConflicts = separatingUnitConflicts(file, name);
  const partition = readOnPartition(lastFleetValue(file, name, 'OnPartition'), name);
  const isFixed = isGlobal || machineId !== null;
  const needsQuadlet = name.endsWith('.service') && quadletTypeIn(file) !== null;
  const machineOf = unique([
    ...readUnitListOption(file, name, fleetSection, ['X-ConditionMachineOf', 'MachineOf']),
    ...(needsQuadlet && !isFixed ? joinedPodAndNetworkUnits(file) : []),
  ]);
  const peers = machineOf.slice(0, maxNames).map(parseMachineOf);
  const isOfPeers = (unit: string): boolean => peers.some((peer) => matchesMachineOf(peer, unit));
  const { preferences, ...preferenceFindings } = readPreferences(file, name, isFixed);
  const sticky = readStickyOption(valueOf('Sticky'), { file, name, isGlobal });
  const { isSticky, stickyOption } = sticky;
  const reschedules = reschedule !== null;
  const { isOnce, ...once } = readOnceOption(file, name, { isGlobal, reschedules });
  const ports = resources?.ports ?? [];
  const implied = checkImpliedByRoute(routing);
  const { check, ...checking } = readHealthCheck({ file, name, ports, implied }, valueOf);
  const isJob = name.endsWith('.service') && isOneshot(file);
  const ownsData = isSticky || partition.onPartition === 'stop';
  const hasToStopFirst = isFixed || ownsData || parseUnitName(name).type !== 'service';
  const { replacement, ...replacing } = readDrainAndRollback(valueOf, {
    hasCheck: check !== null,
    isRouted,
    isRouteOnly: isRouteOnly(routing) && !isGlobal,
    ownsData,
    isService: name.endsWith('.service') && !isJob,
    isOneshot: isJob,
    endsWhenDone: isJob && isInactiveWhenDone(file),
    mayHaveName: hasNetworkName || portsDependOnInstance(file, name),
    minReadyMs: availability.availability.minReadyMs,
  });
  const traits = { file, name, isGlobal, isSticky, resources, onPartition: partition.onPartition };
  const strategy = readStrategy(valueOf('Strategy'), traits);
  const newer = [reserving, availability, sticky, once, routed, checking, replacing, strategy];
  const disregarded = newer.flatMap(({ problems }) => problems);
  if (given.has('PublicPorts')) disregarded.push(...publicPortProblems(file, name));
  const requirements: Requirements = {
    machineId,
    metadata: metadata.metadata,
    metadataTests: metadata.metadataTests,
    machineOf,
    conflicts: unique([
      ...fleetConflicts,
      ...unitConflicts.filter((unit) => !isOfPeers(unit)).map(escapeGlob),
    ]),
    replaces: readUnitListOption(file, name, fleetSection, ['Replaces']),
    isGlobal,
    isSticky,
    ...(stickyOption !== null && { stickyOption }),
    isOnce,
    reschedule: isFixed || isSticky || isOnce ? null : reschedule,
    ...(valueOf('Reschedule') === 'never' && { neverReschedules: true }),
    onPartition: partition.onPartition,
    availability: availability.availability,
    check,
    replacement,
    ...(strategy.isBlueGreen && { isBlueGreen: true }),
    preferences,
    resources,
    ...(given.has('Tree') ? readBundleRequirements(file) : {}),
    ...routing,
    needsQuadlet,
    ...(needsQuadlet && laterQuadletFeatures(file)),
  };
  return {
    requirements,
    problems: [
      ...contradictions({ ...requirements, conflicts: fleetConflicts }),
      ...metadata.problems,
      ...tooManyNames(requirements),
      ...rescheduleFindings.problems,
      ...partition.problems,
      ...preferenceFindings.problems,
      ...disregarded,
      ...(machineOf.includes(name) ? [`MachineOf=${name} names the unit itself`] : []),
    ],
    disregarded,
    warnings: [
      ...unknownOptionWarnings(file),
      ...machineIdWarnings(machineIds, name),
      ...globalWarnings(lastFleetValue(file, name, 'Global')),
      ...metadata.warnings,
      ...rescheduleFindings.warnings,
      ...(reschedules ? rescheduleWarnings(requirements) : []),
      ...machineOfWarnings(requirements, name),
      ...globWarnings(requirements),
      ...replacesWarnings(requirements, name),
      ...availabilityWarnings(requirements.availability, hasToStopFirst),
      ...preferenceFindings.warnings,
      ...reserving.warnings,
      ...sticky.warnings,
      ...routed.warnings,
      ...checking.warnings,
      ...replacing.warnings,
      ...unitConflicts.filter(isOfPeers).map(conflictingPeerWarning),
      // In a pod, it depends on the other unit's file, so `companionWarnings` decides.
      ...(isGlobal || podUnitOf(file, name) ? [] : dependencyWarnings(file, name, isOfPeers)),
    ],
  };
}

export const fleetOptions = [
  'MachineID',
  'MachineOf',
  'MachineMetadata',
  'Conflicts',
  'Replaces',
  'Global',
  'Sticky',
  'LeaveData',
  'ShareData',
  ...backupOptionNames,
  'Once',
  'Files',
  'Assets',
  'GenerateSecret',
  ...rescheduleOptionNames,
  'OnPartition',
  ...availabilityOptionNames,
  ...healthCheckOptionNames,
  ...drainAndRollbackOptions,
  'Strategy',
  ...preferenceOptionNames,
  ...resourceOptionNames,
  'PublicPorts',
  'PinnedImage',
  ...routingOptionNames,
] as const;

const legacyOptions: readonly string[] = [
  'X-ConditionMachineID',
  'X-ConditionMachineBootID',
  'X-ConditionMachineOf',
  'X-ConditionMachineMetadata',
  'X-Conflicts',
];

/** Returns the values of `MachineID=`, or else of its legacy names. Only the first one counts. */
function readMachineIds(file: UnitFile, name: string): string[] {
  for (const option of ['MachineID', 'X-ConditionMachineID', 'X-ConditionMachineBootID']) {
    const values = fleetOptionValues(file, name, option);
    if (values.length > 0) return unique(values);
  }
  return [];
}

function isTruthy(value: string | null): boolean {
  return value !== null && /^(?:true|yes|1|on|t)$/i.test(value);
}

/** Finds contradictions in the same order as fleet, so that the first message is the same. */
function contradictions(required: Requirements): string[] {
  const { machineId, conflicts, replaces, isGlobal } = required;
  // The list is truncated to bound the cost. `tooManyNames` refuses longer lists anyway.
  const machineOf = required.machineOf.slice(0, maxNames);
  const problems: string[] = [];
  for (const [kind, patterns] of Object.entries({ conflict: conflicts, replace: replaces })) {
    const globs = patterns.slice(0, maxNames).map(compileGlob);
    for (const peer of machineOf) {
      for (const glob of globs) {
        if (!glob.matches(peer)) continue;
        const clash = `peer ${JSON.stringify(peer)} matches ${kind} ${JSON.stringify(glob.pattern)}`;
        problems.push(`unresolvable requirements: ${clash}`);
      }
    }
  }
  const has = {
    MachineID: machineId !== null,
    Global: isGlobal,
    Conflicts: conflicts.length > 0,
    Peers: machineOf.length > 0,
    Replaces: replaces.length > 0,
  };
  for (const [one, other] of exclusive) {
    if (has[one] && has[other]) problems.push(`${one} cannot be used with ${other}`);
  }
  return problems;
}

/** The lists are limited, because the scheduler compares them with the units of each machine. */
export const maxNames = 256;

function tooManyNames({ machineOf, conflicts, replaces }: Requirements): string[] {
  const lists = { MachineOf: machineOf, Conflicts: conflicts, Replaces: replaces };
  return Object.entries(lists)
    .filter(([, names]) => names.length > maxNames)
    .map(([option, names]) => `${option} names ${names.length} units; the maximum is ${maxNames}`);
}

/** Pairs of options that exclude each other, in fleet's wording. `Peers` means MachineOf=. */
const exclusive = [
  ['MachineID', 'Peers'],
  ['MachineID', 'Conflicts'],
  ['MachineID', 'Global'],
  ['MachineID', 'Replaces'],
  ['Global', 'Peers'],
  ['Global', 'Replaces'],
  ['Conflicts', 'Replaces'],
] as const;

/** Warns of unknown options in `[X-Fleet]`, a misspelt section name, and misplaced options. */
export function unknownOptionWarnings(file: UnitFile): string[] {
  const names = file.options.filter((o) => o.section === fleetSection).map((o) => o.name);
  const unknown = unique(names)
    .filter((option) => !fleetOptions.some((known) => known === option))
    .filter((option) => !legacyOptions.includes(option));
  return [
    ...misspeltFleetSections(file),
    ...misplacedOptionWarnings(file),
    ...firstFewSentences(
      unknown,
      (option) =>
        `${option} in [${fleetSection}] is not known and has no effect; the nearest known option is ${closestWord(option, fleetOptions)}`,
    ),
  ];
}

/** Returns those warnings of `unknownOptionWarnings` that are evidently about a typing error. */
export function misspeltOptionWarnings(file: UnitFile): string[] {
  const isTypo = ({ section, name }: UnitOption): boolean =>
    section === fleetSection
      ? !name.startsWith('X-') &&
        closestWordWithin(name, fleetOptions, name.length > 4 ? 2 : 1) !== null
      : isMisspeltFleetSection(section);
  return unknownOptionWarnings({ options: file.options.filter(isTypo) });
}

function machineIdWarnings(ids: readonly string[], name: string): string[] {
  const [id, ...others] = ids;
  if (id === undefined || parseUnitName(name).isTemplate) return [];
  const warnings = others.length === 0 ? [] : [`only the first MachineID counts: ${id}`];
  if (!/^[0-9a-f]{8}(?:[0-9a-f]{24})?$/.test(id)) {
    warnings.push(`MachineID=${id} is neither a machine-id (32 hex digits) nor its first 8 digits`);
  }
  return warnings;
}

function globalWarnings(value: string | null): string[] {
  if (value === null || isTruthy(value) || /^(?:false|no|0|off|f)$/i.test(value)) return [];
  return [`Global=${value} is neither yes nor no and counts as no`];
}

function rescheduleWarnings({ isGlobal, isSticky, machineId }: Requirements): string[] {
  if (isGlobal) return ['Reschedule=on-failure has no effect on a global unit'];
  if (isSticky)
    return ['Reschedule=on-failure has no effect on a stateful unit, unless it says Sticky=no'];
  if (machineId === null) return [];
  return [
    `Reschedule=on-failure has no effect with MachineID=${machineId}, which allows no other machine`,
  ];
}

function machineOfWarnings({ machineOf }: Requirements, name: string): string[] {
  if (parseUnitName(name).isTemplate) return [];
  return machineOf.flatMap((peer) => {
    if (parseMachineOf(peer).type !== 'name') return [];
    if (parseUnitName(peer).isTemplate)
      return `MachineOf=${peer} names a template, which never runs`;
    const typed = withDefaultSuffix(peer);
    return typed === peer ? [] : `MachineOf=${peer} has no type: ${typed} may be meant`;
  });
}

function globWarnings({ machineOf, conflicts, replaces }: Requirements): string[] {
  const peers = machineOf.filter((peer) => parseMachineOf(peer).type === 'glob');
  return malformedPatternWarnings([...conflicts, ...replaces, ...peers]);
}

function replacesWarnings({ replaces }: Requirements, name: string): string[] {
  return replaces
    .filter((pattern) => compileGlob(pattern).matches(name))
    .map(
      (pattern) =>
        `Replaces=${pattern} matches ${name} itself: among units that replace each other it has no effect`,
    );
}

function conflictingPeerWarning(peer: string): string {
  return `${peer} is in MachineOf and in Conflicts of [Unit]: it is placed on the same machine, where systemd lets only one of the two run`;
}

/** Units that usually belong to the host. Dependencies on them need no warning. */
const hostUnits =
  /\.(?:target|slice|mount|automount|device|swap|scope)$|^(?:docker|containerd|podman)\./;

/** @param isOfPeers - whether the other unit is certainly on the same machine */
export function dependencyWarnings(
  file: UnitFile,
  name: string,
  isOfPeers: (unit: string) => boolean,
): string[] {
  return ['Requires', 'BindsTo'].flatMap((option) => {
    const loose = readUnitListOption(file, name, 'Unit', [option])
      .filter((unit) => !isOfPeers(unit) && unit !== name)
      .filter((unit) => !hostUnits.test(unit) && reservedNameProblem(unit) === null);
    return firstFewSentences(
      loose,
      (unit) =>
        `${option}=${unit} without MachineOf=${unit}: if it is a unit of the cluster it may be on another machine`,
    );
  });
}

import { podUnitOf } from '../quadlet/stored-text.ts';
import { firstFewSentences } from '../text/first-few.ts';
import { isSystemdTrue, lastOption, optionValues } from '../unit-file/parser.ts';
import type { UnitFile } from '../unit-file/parser.ts';
import { reservedNameProblem } from '../unit-file/reserved-names.ts';
import {
  expandSpecifiers,
  templateOrName,
  parseUnitName,
  templateOf,
} from '../unit-file/unit-name.ts';
import { isNamedByMachineOf } from './machine-of.ts';
import { fleetSection, readUnitListOption, unique } from './option-values.ts';
import { dependencyWarnings, parseRequirements } from './requirements.ts';

/** Another unit that is in the cluster, or that is checked in the same command. */
export interface CompanionUnit {
  readonly file: UnitFile;
  /** The unit is loaded or launched, so its file is on a machine. */
  readonly isWanted: boolean;
  /** Both units come from the files of one project, so its muster.yaml decides their states. */
  readonly isOfSameProject?: boolean;
}

type FindUnit = (unit: string) => CompanionUnit | null;

/**
 * A unit that systemd starts because of another one: the service of a timer, or a unit in
 * OnFailure=. systemd finds it only if it is on the same machine.
 */
interface Companion {
  /** Null if systemd chooses the name, as for each connection to a socket with Accept=yes. */
  readonly unit: string | null;
  /** The template, if the companion is an instance. */
  readonly template: string | null;
  /** `trigger` if a timer, path or socket starts the companion, and `handler` as for OnFailure=. */
  readonly kind: 'trigger' | 'handler';
  /** The line of the unit file that names the companion. */
  readonly option: string;
}

/** Returns the units that `companionWarnings` will pass to `find`. */
export function companionUnitNames(file: UnitFile, name: string): string[] {
  const names = companionsOf(file, name).flatMap(({ unit, template }) => [unit, template]);
  const pod = podUnitOf(file, name);
  const required = pod
    ? [pod, ...readUnitListOption(file, name, 'Unit', ['Requires', 'BindsTo'])]
    : [];
  return unique([...names.filter((each) => each !== null), ...required]);
}

/**
 * Warns if a companion of this unit may be missing on its machine. Without the warning, muster
 * would accept the unit, and it would never work.
 * @param find - returns null if the unit is not known
 */
export function companionWarnings(file: UnitFile, name: string, find: FindUnit): string[] {
  return [startedUnitWarnings, podDependencyWarnings, partitionWarnings].flatMap((warnings) =>
    warnings(file, name, find),
  );
}

/** A project needs this warning only for timers and paths, because it adds the other lines. */
function partitionWarnings(file: UnitFile, name: string, find: FindUnit): string[] {
  const policyOf = (own?: UnitFile) => own && lastOption(own, fleetSection, 'OnPartition');
  const [pod, started] = [podUnitOf(file, name), triggeredUnit(file, name)];
  if (pod !== null && policyOf(file) === null && policyOf(find(pod)?.file) === 'stop')
    return [`OnPartition=stop of ${pod} does not kill this container: add it here as well`];
  if (started === null || policyOf(file) !== 'stop' || policyOf(find(started)?.file)) return [];
  return [`OnPartition=stop does not apply to ${started}: give that OnPartition=stop or keep`];
}

/** The members of a pod share its machine, so they need no `MachineOf=` for each other. */
function podDependencyWarnings(file: UnitFile, name: string, find: FindUnit): string[] {
  const pod = podUnitOf(file, name);
  if (pod === null) return [];
  const { machineOf, isGlobal } = parseRequirements(file, name).requirements;
  if (isGlobal) return [];
  return dependencyWarnings(file, name, (unit) => {
    if (unit === pod || isNamedByMachineOf(machineOf, unit)) return true;
    const other = find(unit);
    return other !== null && podUnitOf(other.file, unit) === pod;
  });
}

function startedUnitWarnings(file: UnitFile, name: string, find: FindUnit): string[] {
  const companions = companionsOf(file, name);
  if (companions.length === 0) return [];
  const { machineOf, isGlobal, machineId } = parseRequirements(file, name).requirements;
  /** Whether the other unit is certainly on this unit's machine. */
  const isBeside = (unit: string | null): boolean => {
    const known = unit === null ? null : find(unit);
    if (unit === null || known === null || !known.isWanted) return false;
    const other = parseRequirements(known.file, unit).requirements;
    // MachineID= can be the whole machine-id, or only its first 8 digits.
    const isPinnedAlike =
      machineId !== null && other.machineId?.slice(0, 8) === machineId.slice(0, 8);
    const hasSamePeer = other.machineOf.some(
      (peer) => peer.endsWith('-together.target') && machineOf.includes(peer),
    );
    return (
      other.isGlobal || isPinnedAlike || hasSamePeer || isNamedByMachineOf(other.machineOf, name)
    );
  };
  const missing = companions.filter(({ unit, template }) => {
    const isFollowed = unit !== null && isNamedByMachineOf(machineOf, unit);
    return !isFollowed && !isBeside(unit) && !isBeside(template);
  });
  return firstFewSentences(missing, (companion) => {
    const { unit, template, kind, option } = companion;
    if (kind === 'trigger' && !isGlobal)
      return `${option} starts ${unit}, which has to be on the same machine: add MachineOf=${unit} to [X-Fleet], and load ${unit} as well`;
    const needed = template ?? unit ?? '';
    const remedy =
      find(needed)?.isOfSameProject === true
        ? remedyInProject(companion, name, isGlobal)
        : `add Global=true to its [X-Fleet], and load it with "musterctl load ${needed}"`;
    return `${option} needs ${needed} on the same machine: ${remedy}`;
  });
}

function remedyInProject({ unit, template }: Companion, name: string, isGlobal: boolean): string {
  const together = '"together: yes" to muster.yaml';
  const everywhere =
    template === null
      ? `Global=yes to [X-Fleet] of ${unit}`
      : `Global=yes to [X-Fleet] of ${template} and "${template}: loaded" under "units:" in muster.yaml`;
  // MachineOf= can name neither a global unit nor the instances of Accept=yes.
  if (isGlobal || unit === null) return `add ${everywhere}`;
  // One file cannot follow several units.
  if (template !== null || name.includes('@')) return `add ${together}, or ${everywhere}`;
  return `add MachineOf=${name} to [X-Fleet] of ${unit}, or ${together}`;
}

/** Returns the unit that a timer, path unit or socket starts, or null for other unit types. */
export function triggeredUnit(file: UnitFile, name: string): string | null {
  const started = triggeredCompanion(file, name);
  return started === null ? null : (started.unit ?? started.template);
}

/**
 * Finds triggers of, and dependencies on, a `Once=yes` job that cannot work with such a job.
 * @param isOnce - returns null if the unit is not known
 */
export function onceJobMisuses(
  file: UnitFile,
  name: string,
  isOnce: (unit: string) => boolean | null,
): string[] {
  const isJob = (unit: string): boolean => isOnce(unit) ?? isOnce(templateOrName(unit)) ?? false;
  const started = triggeredUnit(file, name);
  return [
    ...(started !== null && isJob(started)
      ? [`${name} starts ${started}, which has Once=yes and never runs again: remove that option`]
      : []),
    ...['BindsTo', 'Requisite'].flatMap((option) =>
      firstFewSentences(
        readUnitListOption(file, name, 'Unit', [option]).filter(isJob),
        (job) =>
          `${option}=${job} of ${name} needs an active unit, and a job with Once=yes is inactive after a reboot: use Requires=`,
      ),
    ),
  ];
}

function companionsOf(file: UnitFile, name: string): Companion[] {
  const handlers = ['OnFailure', 'OnSuccess'].flatMap((option) =>
    readUnitListOption(file, name, 'Unit', [option])
      .filter((unit) => !isOfHost(unit) && unit !== name)
      .map((unit): Companion => {
        return { unit, template: templateOf(unit), kind: 'handler', option: `${option}=${unit}` };
      }),
  );
  const started = triggeredCompanion(file, name);
  return started === null ? handlers : [...handlers, started];
}

const triggers: ReadonlyMap<string, readonly [section: string, option: string]> = new Map([
  ['timer', ['Timer', 'Unit']],
  ['path', ['Path', 'Unit']],
  ['socket', ['Socket', 'Service']],
]);

/** Whether the unit is a timer, a path unit or a socket, which exist to start another unit. */
export function isTriggerUnit(name: string): boolean {
  return triggers.has(name.slice(name.lastIndexOf('.') + 1));
}

/** Returns the unit that a timer, path or socket starts, unless it usually belongs to the host. */
export function triggeredCompanion(file: UnitFile, name: string): Companion | null {
  const started = startedUnit(file, name);
  return started?.unit != null && isOfHost(started.unit) ? null : started;
}

/** Returns the unit that a timer, path, socket or automount starts, whatever its type. */
export function nameOfTriggeredUnit(file: UnitFile, name: string): string | null {
  if (name.endsWith('.automount')) return name.replace(/automount$/, 'mount');
  return startedUnit(file, name)?.unit ?? null;
}

function startedUnit(file: UnitFile, name: string): Companion | null {
  const { prefix, stem, type, isTemplate } = parseUnitName(name);
  const [section, option] = triggers.get(type) ?? [];
  if (section === undefined || option === undefined) return null;
  if (type === 'socket' && isSystemdTrue(lastOption(file, section, 'Accept'))) {
    const template = `${prefix}@.service`;
    return { unit: null, template, kind: 'handler', option: 'Accept=yes' };
  }
  // systemd ignores every Unit= but the first.
  const named = optionValues(file, section, option).at(type === 'socket' ? -1 : 0) ?? null;
  // For a template the warning suggests a line like `MachineOf=job@%i.service`.
  const same = `${isTemplate ? `${prefix}@%i` : stem}.service`;
  const unit = named === null ? same : expandSpecifiers(named, name);
  const template = templateOf(unit);
  const by = named === null ? `the ${type} in [${section}]` : `${option}=${unit}`;
  return { unit, template, kind: 'trigger', option: by };
}

/**
 * Returns whether the unit usually belongs to the host, or has a name that only the host can
 * expand.
 */
function isOfHost(unit: string): boolean {
  const isPlain = !templateOf(unit)?.includes('%') && !/%(?!i)/.test(unit);
  return !isPlain || /\.(?:target|slice|mount)$/.test(unit) || reservedNameProblem(unit) !== null;
}

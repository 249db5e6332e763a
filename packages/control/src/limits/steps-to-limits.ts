import { confineUnit } from '@muster/core/confinement/confine-unit';
import {
  formatPortSpan,
  mergePortSpans,
  spansCoverPorts,
  unitOwnedDirectories,
} from '@muster/core/confinement/sandbox';
import { backupSecretOf } from '@muster/core/data/backup-job';
import { isGeneratedBackupSecret } from '@muster/core/data/backup-secret';
import { currentFactsOf, currentFileOf } from '@muster/core/data/directories';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { ProjectLimits } from '@muster/core/model/limits';
import { formatBytes } from '@muster/core/text/quantities';
import { isSystemdTrue, lastOption } from '@muster/core/unit-file/parser';
import { parseUnitName } from '@muster/core/unit-file/unit-name';
import { projectQuotaUsage } from './quota.ts';

/** Tells an admin how a project that runs without limits gets these, and keeps its data. Pure. */
export function describeStepsToLimits(snapshot: ClusterSnapshot, limits: ProjectLimits): string {
  const { project } = limits;
  const units = [...snapshot.units.values()]
    .filter((unit) => unit.project?.name === project && !parseUnitName(unit.name).isTemplate)
    .map(({ name }) => name)
    .sort();
  const secret = snapshot.credentials.get(backupSecretOf({ project }));
  const backedUp = secret ? units.filter((unit) => currentFactsOf(snapshot, unit).backup) : [];
  const { flags, memoryBytes } = needsOf(snapshot, limits, units);

  const steps = [
    flags && `The units need more than these limits give. Repeat this command with: ${flags}`,
    'Correct the errors that this finds: musterctl lint --confined DIRECTORY',
    `Make sure that the machines have room for ${formatBytes(memoryBytes, 'up')} of memory, which the units will reserve, or give them a lower MemoryMax=.`,
    ...backedUp.map((unit) => `Take a backup: musterctl data backup ${unit}`),
    `Stop any sync of the project, and remove its units: musterctl destroy --project ${project}`,
    secret &&
      !isGeneratedBackupSecret(secret) &&
      `Make sure that you have a copy of ${secret.name} for its snapshots. New ones go to the cluster's storage.`,
    secret && `Keep the storage's keys from deployers: musterctl secret remove ${secret.name}`,
    'Repeat this command, which then sets the limits.',
    ...new Set(units.flatMap((unit) => handOverSteps(snapshot, project, unit))),
    'Start the project again: musterctl apply DIRECTORY',
    `If it had a sync, add --as-deployer ${project} to it, or a commit still gets root. Then start its timer, because an apply leaves that stopped.`,
  ].filter((step) => typeof step === 'string' && step !== '');

  return [
    `project ${project} exists, and its units are not sandboxed. These steps keep its secrets and the data of its stateful units, but it is down from the destroy to the apply:`,
    ...steps.map((step, index) => `  ${index + 1}. ${step}`),
  ].join('\n');
}

/**
 * Returns the flags that these limits lack, and the memory of the confined units.
 * A database has to keep its port, because the secret of its clients names it.
 */
function needsOf(
  snapshot: ClusterSnapshot,
  limits: ProjectLimits,
  units: readonly string[],
): { flags: string; memoryBytes: number } {
  const facts = units.map((unit) => currentFactsOf(snapshot, unit));
  const newPorts = facts
    .flatMap(({ requirements }) => requirements.resources?.ports ?? [])
    .filter(({ port }) => !spansCoverPorts(limits.ports, port, port))
    .map(({ port }) => ({ first: port, last: port }));
  const ports = mergePortSpans([...limits.ports, ...newPorts]);
  const routed = facts.flatMap(({ routing }) => routing.routes ?? []).map(({ host }) => host);
  const hosts = [...new Set([...limits.hosts, ...routed])];

  const files = units.map((name) => {
    const text = snapshot.files.get(snapshot.units.get(name)?.hash ?? '') ?? '';
    return { name, text: confineUnit(name, text, { ...limits, ports, hosts }, null).text ?? text };
  });
  const used = projectQuotaUsage(snapshot, limits.project, files);
  const lacksRange =
    limits.ports.length === 0 && facts.some((each) => each.requirements.resources?.hasAutoPort);
  const spans = [...(lacksRange ? ['FIRST-LAST'] : []), ...ports.map(formatPortSpan)];

  const flags = [
    used.memoryBytes > limits.memoryBytes && `--memory ${formatBytes(used.memoryBytes, 'up')}`,
    used.milliCpus > limits.milliCpus && `--cpus ${used.milliCpus / 1000}`,
    used.units > limits.units && `--units ${used.units}`,
    (lacksRange || newPorts.length > 0) && `--ports ${spans.join(',')}`,
    hosts.length > limits.hosts.length && `--hosts ${hosts.join(',').replace(/.*\*.*/, "'$&'")}`,
  ].filter((flag) => flag !== false);
  return { flags: flags.join(' '), memoryBytes: used.memoryBytes };
}

/** A machine gives the project only directories that cannot be those of the host. */
function handOverSteps(snapshot: ClusterSnapshot, project: string, unit: string): string[] {
  const file = currentFileOf(snapshot, unit);
  const isDynamic = isSystemdTrue(lastOption(file, 'Service', 'DynamicUser'));
  const pin = snapshot.pins.get(unit);
  const [id = ''] = pin ? [pin.machine] : (snapshot.assignments.get(unit)?.keys() ?? []);
  const machine = snapshot.machines.get(id)?.hostname ?? `the machine of ${unit}`;

  return unitOwnedDirectories(unit, file).flatMap((path) => {
    const [, top, name] = /^(\/var\/\w+)\/([\w.@-]+)$/.exec(path) ?? [];
    if (name === undefined) return [];
    const own = `${top}/private/${name}`;
    const commands = [
      ...(isDynamic ? [] : [`mkdir -p -m 700 ${top}/private`, `mv -T ${path} ${own}`]),
      ...(name === project && !pin ? [`mv -T ${own} ${own}.old`, `cp -a ${own}.old ${own}`] : []),
    ];
    return commands.length === 0 ? [] : `As root on ${machine}: ${commands.join(' && ')}`;
  });
}

import { localDataMounts } from '@muster/core/options/sticky';
import { isSystemdTrue, lastOption, optionValues } from '@muster/core/unit-file/parser';
import type { UnitFile } from '@muster/core/unit-file/parser';
import { addEnvironment, addSecretFiles } from './environment.ts';
import { addImage } from './images.ts';
import type { BuildMode, ImageBuild } from './images.ts';
import { addDependencies, addSupervision } from './lifecycle.ts';
import type { ComposeProject } from './load-project.ts';
import { addImageVolumes, addMount, readMounts } from './mounts.ts';
import { addNetworks, addPorts } from './networking.ts';
import { classifyRelativePaths } from './relative-paths.ts';
import { replicaCount, replicaStems } from './replicas.ts';
import { addServiceKeys } from './service-keys.ts';
import { UnitBuilder } from './unit-builder.ts';

export interface Translation {
  readonly project: ComposeProject;
  /** The Quadlet files and the project's target, by file name. */
  readonly files: ReadonlyMap<string, UnitBuilder>;
  readonly builds: readonly ImageBuild[];
  /** Whether each relative path of a mount is a volume. */
  readonly paths: ReadonlyMap<string, boolean>;
  /** The volumes and paths on the machine that the services write to. */
  readonly data: readonly string[];
}

/** All services follow this unit, so a project keeps its machine whichever services come and go. */
export function composeTargetName(project: string): string {
  return `${project}-compose.target`;
}

/** Translates a project to unit files. Problems go to its findings, and leave the files incomplete. */
export function translateProject(project: ComposeProject, mode: BuildMode): Translation {
  const { findings, top } = project;
  const target = new UnitBuilder(project, composeTargetName(project.name), top);
  const files = new Map([[target.name, target]]);
  const builds: ImageBuild[] = [];
  const units = [...project.services]
    .filter(([, service]) => replicaCount(service) > 0)
    .map(([name, service]) => new UnitBuilder(project, name, service));
  const mounts = units.map((unit) => findings.attempt(() => readMounts(unit)) ?? []);
  const deployed = project.cluster.deployed?.get(target.name) ?? { options: [] };
  const paths = classifyRelativePaths(
    project,
    mounts.flat(),
    optionValues(deployed, 'X-Compose', 'VolumePath'),
  );
  for (const [index, unit] of units.entries()) {
    const { name, definition } = unit;
    unit.add(definition, 'Unit', { Description: `Compose service ${name}` });
    const steps = [
      () => builds.push(...[addImage(unit, mode) ?? []].flat()),
      () => addNetworks(unit, files),
      () => findings.each(mounts[index] ?? [], (m) => addMount(unit, m, paths.get(m.source))),
      () => addImageVolumes(unit, mounts[index] ?? []),
      () => addEnvironment(unit),
      () => addSecretFiles(unit, 'secrets'),
      () => addSecretFiles(unit, 'configs'),
      () => addServiceKeys(unit, definition),
      () => addPorts(unit),
      () => addSupervision(unit),
      () => addDependencies(unit),
      () => unit.addHiddenTexts(),
    ];
    findings.each(steps, (step) => step());
    unit.add(definition, 'X-Fleet', { MachineOf: target.name });
    if (localDataMounts(unit, '').length > 0) unit.addDefault(definition, 'Sticky', 'yes');
    // With this line, the machine refuses an image that has a VOLUME without a mount.
    unit.add(definition, 'X-Compose', {
      Service: name,
      ...(unit.hasNewDefaults && { Defaults: 2 }),
    });
    const stem = `${project.name}-${name}`;
    if (replicaCount(definition) > 1) files.set(`${stem}@.container`, unit);
    for (const each of replicaStems(stem, definition)) files.set(`${each}.container`, unit);
  }
  target.add(top, 'Unit', { Description: 'Keeps the services of a Compose project together' });
  if (units.some((unit) => isSystemdTrue(lastOption(unit, 'X-Fleet', 'Sticky'))))
    target.add(top, 'X-Fleet', { Sticky: 'yes' });
  const data = [...files]
    .flatMap(([file, unit]) => (file.includes('@.') ? [] : localDataMounts(unit, file)))
    .map(({ source }) => source);
  // `findLosses` reads these lines at the next apply.
  const notes = [
    ...data.map((source) => ['Data', source]),
    ...[...project.inputs].flatMap(([name, exists]) => (exists ? [['Input', name]] : [])),
    ...[...paths].map(([path, isVolume]) => [isVolume ? 'VolumePath' : 'ShippedPath', path]),
  ].sort((a, b) => (a.join() < b.join() ? -1 : 1));
  findings.each(notes, ([key = '', value = '']) => target.add(top, 'X-Compose', { [key]: value }));
  return { project, files, builds, paths, data };
}

/** Says which values and data of the deployed version a project would lose, each with a remedy. */
export function findLosses(target: UnitFile, { project, paths, data }: Translation): string[] {
  const noted = (key: string): string[] => optionValues(target, 'X-Compose', key);
  const added = data.find((each) => !noted('Data').includes(each));
  // Without any data, the project could leave the machine that has the old ones.
  const isSuspect = added !== undefined || data.length === 0;
  const instead = added === undefined ? '' : `, and ${added} is new`;
  return [
    ...noted('Input')
      .filter((each) => project.inputs.get(each) === false)
      .map((input) => `the last apply had ${input}, which is missing or empty here: provide it`),
    ...noted('VolumePath')
      .filter((each) => paths.get(each) === false)
      .map((path) => `${path} is a volume, and shipped files would hide its data: remove :ro`),
    ...noted('ShippedPath')
      .filter((each) => paths.get(each) === true)
      .map((path) => `${path} is shipped, and would become an empty volume: add :ro`),
    ...noted('Data')
      .filter((each) => isSuspect && !data.includes(each))
      .map(
        (source) =>
          `no service writes to ${source} any more${instead}: restore its mount or profile`,
      ),
  ];
}

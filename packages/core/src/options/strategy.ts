import { optionValues } from '../unit-file/parser.ts';
import type { UnitFile } from '../unit-file/parser.ts';
import { surgeNameOf } from '../unit-file/surge-name.ts';
import { checkUnitName } from '../unit-file/unit-name.ts';
import { fleetSection } from './option-values.ts';
import type { UnitResources } from './resources.ts';
import { localDataMounts } from './sticky.ts';

/** The properties of a unit that decide whether two of its versions can run side by side. */
interface SurgeTraits {
  readonly isGlobal: boolean;
  readonly isSticky: boolean;
  readonly onPartition: string;
  readonly resources: UnitResources | null;
}

/** Parses `Strategy=`. With a problem, the unit is updated by a rolling update. */
export function readStrategy(
  value: string | null,
  unit: SurgeTraits & { readonly file: UnitFile; readonly name: string },
): { readonly isBlueGreen: boolean; readonly problems: readonly string[] } {
  if (value === null || value === 'rolling') return { isBlueGreen: false, problems: [] };
  if (value !== 'blue-green') {
    const problems = [`Strategy=${value} is neither rolling nor blue-green`];
    return { isBlueGreen: false, problems };
  }
  const obstacle = blueGreenObstacle(unit.file, unit.name, unit);
  if (obstacle === null) return { isBlueGreen: true, problems: [] };
  return { isBlueGreen: false, problems: [`Strategy=blue-green ${obstacle}`] };
}

/** Returns why a unit cannot have `Strategy=blue-green`, as a phrase with a remedy, or null. */
export function blueGreenObstacle(
  file: UnitFile,
  name: string,
  { isGlobal, isSticky, onPartition, resources }: SurgeTraits,
): string | null {
  const twice = 'runs two versions on one machine';
  if (optionValues(file, fleetSection, 'Route').length === 0)
    return 'switches the requests of a route: add Route=, or remove it';
  const [fixed] = resources?.ports ?? [];
  if (fixed !== undefined)
    return `${twice}, which cannot share ${fixed.option}: use only Ports=auto, and listen on $PORT`;
  if (resources?.hasAutoPort !== true) return `${twice}: add Ports=auto, and listen on $PORT`;
  if (isGlobal) return 'is not for a global unit: use instances of a template, or remove it';
  if (onPartition === 'stop') return `${twice}, which OnPartition=stop forbids: remove one of them`;
  const data = localDataMounts(file, name)[0]?.option ?? (isSticky ? 'Sticky=yes' : null);
  if (data !== null)
    return `${twice}, and both would write the data of ${data}: keep the data in another unit, or remove it`;
  if (namesContainerByArgument(file))
    return `${twice}, which cannot share the container name of --name: use ContainerName= in a .container file`;
  return checkUnitName(surgeNameOf(name)) === null ? null : 'needs a shorter unit name';
}

/** Such a unit usually removes the container of that name first, which would be the old version. */
function namesContainerByArgument(file: UnitFile): boolean {
  const commands = ['ExecStartPre', 'ExecStart']
    .flatMap((option) => optionValues(file, 'Service', option))
    .filter((command) => /\b(?:docker|podman)\s/.test(command));
  const all = [...commands, ...optionValues(file, 'Container', 'PodmanArgs')];
  return all.some((words) => /--name[=\s]/.test(words));
}

import { expandNameSpecifiers } from '../files/paths.ts';
import { lastOption, optionValues } from '../unit-file/parser.ts';
import type { UnitFile } from '../unit-file/parser.ts';
import { surgeNameOf } from '../unit-file/surge-name.ts';
import { checkUnitName } from '../unit-file/unit-name.ts';
import { fleetSection, splitWords } from './option-values.ts';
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
  const obstacle =
    value === 'blue-green'
      ? blueGreenObstacle(unit.file, unit.name, unit)
      : 'is neither rolling nor blue-green';
  if (obstacle === null) return { isBlueGreen: true, problems: [] };
  return { isBlueGreen: false, problems: [`Strategy=${value} ${obstacle}`] };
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
  const shared = sharedContainerHandle(file) ?? sharedPidFile(file, name);
  if (shared !== null) return `${twice}, which cannot share ${shared}`;
  return checkUnitName(surgeNameOf(name)) === null ? null : 'needs a shorter unit name';
}

/** Returns what would let one version stop or remove the other's container, with a remedy. */
function sharedContainerHandle(file: UnitFile): string | null {
  const commands = ['ExecStartPre', 'ExecStart']
    .flatMap((option) => optionValues(file, 'Service', option))
    .filter((command) => /\b(?:docker|podman)(?:-compose)?\s/.test(command));
  const all = [...commands, ...optionValues(file, 'Container', 'PodmanArgs')].join('\n');
  if (/--name[=\s]/.test(all))
    return 'the container name of --name: use ContainerName= in a .container file';
  if (/--(?:cidfile|pod-id-file)[=\s]/.test(all))
    return 'the ID file of --cidfile or --pod-id-file: use a .container file without it';
  const isCompose = commands.some((command) => /(?:\s|docker-|podman-)compose\s/.test(command));
  return isCompose ? 'a Compose project: use a .container file' : null;
}

/** A surge copy has its own PID file only in a runtime directory, because those are renamed. */
function sharedPidFile(file: UnitFile, name: string): string | null {
  const written = lastOption(file, 'Service', 'PIDFile') ?? '';
  if (written === '') return null;
  const path = /^(?:\/var\/run|\/run|%t)\/(.+)/.exec(expandNameSpecifiers(name, written))?.[1];
  const isOwn = optionValues(file, 'Service', 'RuntimeDirectory')
    .flatMap((value) => splitWords(expandNameSpecifiers(name, value)))
    .some((word) => path?.startsWith(`${word.replace(/:.*/, '')}/`) === true);
  return isOwn ? null : `PIDFile=${written}: write a full path in a RuntimeDirectory=`;
}

import { lastOption, optionValues, serializeUnitFile } from '../unit-file/parser.ts';
import type { UnitFile, UnitOption } from '../unit-file/parser.ts';
import { rewriteAutoPortPublish } from './auto-port.ts';
import { quadletFileName, quadletServiceName } from './file-names.ts';
import { resolveImagePins } from './pinned-images.ts';
import {
  followQuadletRefs,
  lastOptionUnquoted,
  quadletTypeIn,
  splitEmbedded,
} from './stored-text.ts';

/** Returns the possible paths of podman's generator. As in systemd, the first existing one wins. */
export function quadletGeneratorPaths(manager: 'system' | 'user'): string[] {
  return ['/run', '/etc', '/usr/local/lib', '/usr/lib'].map(
    (root) => `${root}/systemd/${manager}-generators/podman-${manager}-generator`,
  );
}

/** Returns the generator's input files by name. The map is empty unless the unit is a Quadlet. */
export function quadletGeneratorInput(file: UnitFile, unit: string): Map<string, string> {
  const type = quadletTypeIn(file);
  const ownName = type === null ? null : quadletFileName(unit, type);
  if (ownName === null) return new Map();
  const { own, embedded } = splitEmbedded(resolveImagePins(file));
  const files = followQuadletRefs(own, (name) => embedded.get(name));
  files.set(ownName, {
    options: [...rewriteAutoPortPublish(own), ...addedOptions(own), ...instanceName(own, unit)],
  });
  return new Map(
    [...files].flatMap(([name, each]) =>
      each === undefined ? [] : [[name, replaceQuadletNames(serializeUnitFile(each))] as const],
    ),
  );
}

/**
 * Names an instance's container as podman 5.2 does. Earlier versions generate names with `@` or
 * `/`, and then refuse them. Names with an escape like `\x2d` are skipped, as 5.0 and 5.1 undo it.
 */
function instanceName(file: UnitFile, unit: string): UnitOption[] {
  const isNamed = lastOption(file, 'Container', 'ContainerName') !== null;
  if (quadletTypeIn(file) !== 'container' || isNamed) return [];
  if (!unit.includes('@') || unit.includes('\\')) return [];
  return [{ section: 'Container', name: 'ContainerName', value: 'systemd-%p_%i' }];
}

function addedOptions(file: UnitFile): UnitOption[] {
  const type = quadletTypeIn(file);
  if (type === 'container' && lastOptionUnquoted(file, 'X-Fleet', 'OnPartition') === 'stop') {
    return [{ section: 'Container', name: 'PodmanArgs', value: '--env=MUSTER_EPOCH' }];
  }
  const hasExitPolicy =
    lastOption(file, 'Pod', 'ExitPolicy') !== null ||
    optionValues(file, 'Pod', 'PodmanArgs').some((value) => value.includes('--exit-policy'));
  // A launched pod would otherwise end whenever its only container is restarted.
  return type === 'pod' && !hasExitPolicy
    ? [{ section: 'Pod', name: 'PodmanArgs', value: '--exit-policy=continue' }]
    : [];
}

/**
 * Rewrites `After=db.container` as `After=db.service`. The generator cannot do that, because it
 * does not get the files of other units.
 */
export function replaceQuadletNames(text: string): string {
  return text.replace(
    /^((?:After|Before|Requires|Requisite|Wants|BindsTo|PartOf|Upholds|Conflicts|OnFailure|OnSuccess|Propagates(?:Stop|Reload)To|(?:Stop|Reload)PropagatedFrom)=)((?:\\\n|.)*)/gm,
    (_, option: string, names: string) =>
      option + names.replace(/\S+/g, (name) => quadletServiceName(name) ?? name),
  );
}

/**
 * Extracts the generator's error message for the first file that it refused, or returns null.
 * @param directory - the input directory, which is removed from the message
 */
export function quadletGeneratorError(errorOutput: string, directory: string): string | null {
  const line = errorOutput
    .split('\n')
    .map((each) => each.replace(/^quadlet-generator\[\d+\]: /, '').trim())
    .find((each) => each !== '' && !each.startsWith('Warning:'));
  if (line === undefined) return null;
  const hasPath = line.includes(`${directory}/`);
  return (hasPath ? line.replace(/^converting "[^"]*": /, '') : line)
    .replaceAll(`${directory}/`, '')
    .slice(0, 500);
}

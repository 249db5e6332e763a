import { tryParseUnitFile } from '../unit-file/parser.ts';
import type { UnitOption } from '../unit-file/parser.ts';
import { allowListContextOf, expandConfinedPath } from './allow-list.ts';
import { readConfinedMark } from './mark.ts';
import { projectServiceName } from './ownership.ts';
import { splitAtSpacesAndTabs } from './sandbox.ts';

const laterOptions = new Set([
  'StandardOutput',
  'StandardError',
  'Nice',
  'OOMScoreAdjust',
  'CPUSchedulingPolicy',
  'IOSchedulingClass',
  'MemoryDenyWriteExecute',
  'ProcSubset',
]);

/**
 * Returns the part of a confined unit that the first rules did not allow, or null. Agents check each
 * text against their own rules, so an agent before record version 15 would refuse to start the unit.
 */
export function laterConfinedLine(unit: string, text: string): string | null {
  const project = readConfinedMark(text)?.project;
  const file = project === undefined ? null : tryParseUnitFile(text);
  if (project === undefined || file === null) return null;
  const own = projectServiceName(project);
  if (unit === own) return "its project's name";
  const limits = { project, ports: [], denyAddresses: [], hosts: null };
  const context = allowListContextOf(unit, file, limits, null);
  const isLater = ({ name, value }: UnitOption): boolean => {
    if (value === '') return laterOptions.has(name);
    const words = splitAtSpacesAndTabs(context.expand(value));
    if (/^(?:State|Cache|Logs)Directory$/.test(name)) return words.includes(project);
    if (/^(?:After|MachineOf|Conflicts|(?:Avoid|Spread)Units)$/.test(name))
      return words.includes(own);
    const path = expandConfinedPath(value.replace(/^-/, ''), context).replace(/\/$/, '');
    if (name === 'WorkingDirectory')
      return !context.directories.has(path) && !context.destinations.has(path);
    return name === 'EnvironmentFile' ? !path.startsWith('/') : laterOptions.has(name);
  };
  const found = file.options.find(isLater);
  return found === undefined ? null : `${found.name}=${found.value}`;
}

import type { UnitOption } from '../unit-file/parser.ts';
import { isProjectOwnedName } from './ownership.ts';

/** A service gets these if it has no line of that name, so that one file works with and without limits. */
export const defaultAmounts = { MemoryMax: '512M', CPUQuota: '25%' };

export function missingDefaultAmounts(options: readonly UnitOption[]): UnitOption[] {
  return Object.entries(defaultAmounts)
    .map(([name, value]) => ({ section: 'Service', name, value }))
    .filter(({ name }) => !options.some((each) => isServiceOption(each, name)));
}

/** If the default `CPUQuota=` were reserved, four idle services would fill a machine with one CPU. */
export function defaultReservations(options: readonly UnitOption[]): UnitOption[] {
  if (options.some((option) => isServiceOption(option, 'CPUQuota'))) return [];
  return [{ section: 'X-Fleet', name: 'CPUReservation', value: '0' }];
}

function isServiceOption(option: UnitOption, name: string): boolean {
  return option.section === 'Service' && option.name === name;
}

/**
 * systemd opens the file of `StandardInput=` as root, and would follow a link that the project has put
 * there. If the file is in a state directory of the project, this lets the service open it inside
 * its sandbox instead. A `ConditionPathExists=` of that file moves there too.
 * The result still has to pass the allow-list, which refuses all other uses of both options.
 */
export function openInputInSandbox<T extends UnitOption>(
  project: string,
  lines: readonly T[],
): readonly T[] {
  const input = lines.find((line) => isServiceOption(line, 'StandardInput'));
  const [, path, directory = ''] =
    /^file:(\/var\/lib\/([^/]+)(?:\/\w[\w.-]*)+)$/.exec(input?.value ?? '') ?? [];
  if (input === undefined || path === undefined || !isProjectOwnedName(project, directory))
    return lines;

  // The data are those of another unit, so they do not make this one stateful.
  const hasOwnData = lines.some(({ name }) => name === 'StateDirectory' || name === 'Sticky');
  const notSticky = { ...input, section: 'X-Fleet', name: 'Sticky', value: 'no' };

  return [...lines, ...(hasOwnData ? [] : [notSticky])].map((line) => {
    const { section, name, value } = line;
    if (line === input) return { ...line, name: 'StateDirectory', value: directory };
    if (section === 'Unit' && name === 'ConditionPathExists' && value === path)
      return { ...line, section: 'Service', name: 'ExecCondition', value: `test -e ${path}` };
    if (!isServiceOption(line, 'ExecStart')) return line;

    const shell = `sh -c 'exec "$$@" <${path}' sh `;
    return { ...line, value: value.replace(/^-?(?=[\w./])/, (prefix) => prefix + shell) };
  });
}

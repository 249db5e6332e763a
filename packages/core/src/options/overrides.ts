import { isDeepStrictEqual } from 'node:util';
import { splitArguments } from '../quadlet/images.ts';
import type { UnitFile, UnitOption } from '../unit-file/parser.ts';

/** A further line of these options adds to the earlier ones. Only an empty one replaces them. */
const listOption =
  /^(?:Exec|Condition|Assert|Listen|On[A-Z]|Path[A-Z]|(?:Load|Set|Import)Credential|IPAddress|SocketBind|SystemCall(?:Filter|Log)|IO\w+(?:Max|DeviceWeight)$|(?:State|Runtime|Cache|Logs|Configuration)Directory$|\w+Paths$|(?:EnvironmentFile|(?:Pass|Unset)Environment|SupplementaryGroups|DeviceAllow|Sockets|AmbientCapabilities|TemporaryFileSystem|\w+ExitStatus)$)/;

/** A drop-in cannot take dependencies away, and these other options do not affect the run. */
const harmlessOption =
  /^(?:Wants|Requi|BindsTo|PartOf|Upholds|Conflicts|Before|After|On(?:Failure|Success)$|Propagates|\w+PropagatedFrom|Description|Documentation)/;

/** Returns the settings of a unit file that a drop-in replaces, like `Environment=LEVEL`. */
export function overriddenSettings(file: UnitFile, dropIn: UnitFile): string[] {
  const replaced = new Set(
    dropIn.options
      .filter(({ name, value }) => value === '' || !listOption.test(name))
      .flatMap((option) => settingsOf(option).map(([setting]) => setting)),
  );
  return [...valuesBySetting(file).keys()].filter(
    (setting) => replaced.has(setting) || replaced.has(setting.replace(/=.+/s, '=')),
  );
}

/** Returns the settings whose change from `before` to `after` would not take effect. */
export function defeatedSettings(before: UnitFile, after: UnitFile, dropIn: UnitFile): string[] {
  const [old, wanted, forced] = [before, after, dropIn].map(valuesBySetting);
  const both = { options: [...before.options, ...after.options] };
  return overriddenSettings(both, dropIn).filter((setting) =>
    [old, forced].every((other) => !isDeepStrictEqual(other?.get(setting), wanted?.get(setting))),
  );
}

function valuesBySetting({ options }: UnitFile): Map<string, string[]> {
  const values = new Map<string, string[]>();
  for (const [setting, value] of options.flatMap(settingsOf)) {
    const isList = listOption.test(setting);
    const earlier = isList ? (values.get(setting) ?? []) : [];
    values.set(setting, isList && value === '' ? [] : [...earlier, value]);
  }
  return values;
}

/** Each variable of `Environment=` is a setting of its own. */
function settingsOf({ section, name, value }: UnitOption): [setting: string, value: string][] {
  // podman turns all these options into the command line.
  if (section === 'Container') return [['ExecStart=', `${name}=${value}`]];
  if (/^(?:X-|Install$)/.test(section) || harmlessOption.test(name)) return [];
  if (name !== 'Environment' || value === '') return [[`${name}=`, value]];
  return splitArguments(value).map((word) => [`Environment=${word.replace(/=.*/s, '')}`, word]);
}

import { isFileOfEnvironment } from '@muster/core/projects/environment-variables';
import { quadletTypeIn, unquote } from '@muster/core/quadlet/stored-text';
import { lastOption, parseUnitFile } from '@muster/core/unit-file/parser';
import type { UnitFile } from '@muster/core/unit-file/parser';
import { expandSpecifiers, parseUnitName } from '@muster/core/unit-file/unit-name';

/**
 * Parses a Quadlet unit. A container or pod of an environment gets its name in production as an
 * alias, but only in the environment's own networks, where production has no clients. The alias is
 * not in the stored file, whose change would restart the unit.
 */
export function withEnvironmentAliases(unit: string, text: string): UnitFile {
  const file = parseUnitFile(text);
  if (!isFileOfEnvironment(unit, text)) return file;
  const prefix = unit.slice(0, unit.indexOf('-') + 1);
  const section = quadletTypeIn(file) === 'pod' ? 'Pod' : 'Container';
  const { stem } = parseUnitName(unit);
  const usual = section === 'Pod' ? stem.replace(/-pod$/, '') : stem.replace('@', '_');
  const name = lastOption(file, section, `${section}Name`) ?? `systemd-${usual}`;
  const alias = `alias=${expandSpecifiers(unquote(name), unit).replace(new RegExp(`(?<=^|^systemd-)${prefix}`), '')}`;
  const options = file.options.map((option) => {
    if (option.section !== section || option.name !== 'Network') return option;
    const [network = '', ...settings] = unquote(option.value).split(/[:,]/);
    const created = lastOption(file, `X-File ${network} Network`, 'NetworkName') ?? network;
    const isOwn = unquote(created).startsWith(prefix) && !network.endsWith('.container');
    if (!isOwn || settings.includes(alias)) return option;
    return {
      ...option,
      value: `${unquote(option.value)}${settings.length > 0 ? ',' : ':'}${alias}`,
    };
  });
  return { options };
}

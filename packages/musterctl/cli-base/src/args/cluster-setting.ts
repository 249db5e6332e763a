import { clusterSettingEntries } from '@muster/core/model/cluster-settings';
import type { SettingValues } from '@muster/core/model/cluster-settings';
import { UsageError } from './errors.ts';

/** Each setting as `KEY=VALUE`: all its values, or the placeholder of a list's item. */
const pairs = clusterSettingEntries.flatMap(([name, setting]) =>
  ('item' in setting ? [setting.item] : setting.values).map((value) => `${name}=${value}`),
);

/** Describes the argument of `cluster set`. */
export function settingUsage(): string {
  const forms = clusterSettingEntries.map(([name, setting]) =>
    'item' in setting ? `${name}=${setting.item},…` : `${name}=${setting.values.join('|')}`,
  );
  return `${forms.slice(0, -1).join(', ')} or ${forms.at(-1)}`;
}

/** Parses the argument of `cluster set`. @throws {UsageError} */
export function parseSetting(pair: string): SettingValues {
  const [name, setting] = clusterSettingEntries.find(([key]) => pair.startsWith(`${key}=`)) ?? [];
  if (name === undefined || setting === undefined || ('values' in setting && !pairs.includes(pair)))
    throw new UsageError(`"${pair}" is none of ${pairs.join(', ')}`);

  const value = pair.slice(name.length + 1);
  if ('values' in setting) return { [name]: value };

  const items = [...new Set(value.match(/[^\s,]+/g))];
  const { itemSyntax } = setting;
  const wrong = itemSyntax && items.find((item) => !item.match(itemSyntax.pattern));
  if (wrong !== undefined) throw new UsageError(`${JSON.stringify(wrong)} ${itemSyntax?.fault}`);
  return { [name]: items };
}

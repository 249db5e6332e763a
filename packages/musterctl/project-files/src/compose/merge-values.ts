import { isNull, textOf } from './values.ts';
import type { ComposeValue } from './values.ts';

const assignmentList =
  /^\/services\/[^/]+\/(?:environment|(?:build\/)?labels|sysctls|build\/args)$/;
const nameList = /^\/services\/[^/]+\/(?:depends_on|networks)$/;
const scalarOrList = /^\/services\/[^/]+\/(?:env_file|dns|dns_search|tmpfs)$/;
const replacedList = /^\/services\/[^/]+\/(?:command|entrypoint|healthcheck\/test|x-muster\/.*)$/;

/** Gives a value that has several spellings the one in which it can be merged. */
function normalize(value: ComposeValue, where: string): ComposeValue {
  const { path, line, items, text } = value;
  if (text !== undefined && scalarOrList.test(where)) return { path, line, items: [value] };
  if (text !== undefined && /^\/services\/[^/]+\/build$/.test(where))
    return { path, line, entries: new Map([['context', value]]) };
  if (items === undefined || !(assignmentList.test(where) || nameList.test(where))) return value;
  const entries = items.map((item): [string, ComposeValue] => {
    const [, key = '', rest] = /^([^=]*)(?:=(.*))?$/s.exec(item.text ?? textOf(item)) ?? [];
    const place = { path: item.path, line: item.line };
    return [key, (rest ?? item.problem) === undefined ? place : { ...item, text: rest ?? '' }];
  });
  return { path, line, entries: new Map(entries) };
}

/**
 * Merges the value of a later file into that of the earlier ones.
 * @param where - the keys that lead to the value, as in `/services/web`
 */
export function mergeValues(
  earlier: ComposeValue | undefined,
  written: ComposeValue,
  where: string,
): ComposeValue {
  const base = written.tag === '!override' || replacedList.test(where) ? undefined : earlier;
  const later = normalize(written, where);
  if (isNull(later)) return base !== undefined && base.text === undefined ? base : later;
  if (later.items !== undefined)
    return { ...later, items: [...(base?.items ?? []), ...later.items] };
  if (later.entries === undefined) return later;
  const entries = new Map<string, ComposeValue>(base?.entries);
  for (const [key, value] of later.entries) {
    if (value.tag === '!reset') entries.delete(key);
    else entries.set(key, mergeValues(entries.get(key), value, `${where}/${key}`));
  }
  const { path, line } = base ?? later;
  return { path, line, entries };
}

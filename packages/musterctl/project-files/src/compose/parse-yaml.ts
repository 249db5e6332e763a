import * as yaml from 'yaml';
import { yamlAliasTargets, yamlLimitProblem } from '@muster/core/text/yaml-limits';
import { entriesOf, refuse } from './values.ts';
import type { ComposeValue } from './values.ts';

const maxWords = 150_000;
const maxDepth = 100;
const maxExpandedLength = 16 * 1024 ** 2;

type Place = Pick<ComposeValue, 'path' | 'line'>;

/**
 * Parses a Compose file, and resolves its anchors and merge keys.
 * @param expand - replaces the variables of a scalar
 * @throws {ComposeError}
 */
export function parseComposeYaml(
  { path, text }: { readonly path: string; readonly text: string },
  expand: (text: string) => Partial<ComposeValue>,
): ComposeValue {
  const excess = yamlLimitProblem(yaml, text, maxWords);
  if (excess !== null) refuse({ path, line: 1 }, excess);
  const lineCounter = new yaml.LineCounter();
  const options = { schema: 'failsafe', uniqueKeys: false, prettyErrors: false, lineCounter };
  const document = yaml.parseDocument(text, options);
  const placeAt = (offset = 0): Place => ({ path, line: lineCounter.linePos(offset).line || 1 });
  const placeOf = (node: unknown): Place => placeAt(yaml.isNode(node) ? node.range?.[0] : 0);
  for (const { code, pos, message } of document.errors) {
    const reason = code === 'MULTIPLE_DOCS' ? 'a second document begins' : message;
    refuse(placeAt(pos[0]), `it is not valid YAML: ${reason}`);
  }
  const aliases = yamlAliasTargets<yaml.Document, yaml.Node>(yaml, document);
  let [count, length] = [0, 0];

  const convert = (written: unknown, place: Place, keys: readonly string[]): ComposeValue => {
    if (++count > maxWords || keys.length > maxDepth || length > maxExpandedLength)
      refuse(place, 'its anchors and variables make it too large, or an anchor contains itself');
    const node = aliases.get(written) ?? written;
    if (yaml.isAlias(node))
      refuse(place, 'no anchor of this name comes before this line: quote a value with "*"');
    if (!yaml.isNode(node)) return place;
    const { tag } = node;
    const own: ComposeValue = tag === '!reset' || tag === '!override' ? { ...place, tag } : place;
    if (tag !== own.tag && !/:(?:str|map|seq)$/.test(tag ?? ''))
      refuse(place, 'only the tags !reset and !override are supported: quote a value with "!"');
    if (yaml.isMap(node)) return { ...own, entries: convertEntries(node, keys) };
    if (yaml.isSeq(node)) {
      const items = node.items.map((item) => convert(item, placeOf(item), [...keys, '']));
      return { ...own, items };
    }
    if (!yaml.isScalar(node)) return own;
    const source = String(node.value);
    const isPlain = node.type === 'PLAIN' && tag === own.tag;
    if (isPlain && /^(?:|~|null|Null|NULL)$/.test(source)) return own;
    const isTyped = isPlain && !keys.includes('x-muster') && keys.at(-1) !== 'mode';
    const expanded = expand(isTyped ? plainScalarText(source) : source);
    length += source.length + (expanded.text?.length ?? 0);
    return { ...own, ...expanded };
  };

  const convertEntries = (map: yaml.YAMLMap, keys: readonly string[]) => {
    const own = new Map<string, ComposeValue>();
    for (const { key, value } of map.items) {
      const place = placeOf(key);
      if (!yaml.isScalar(key)) refuse(place, 'a key has to be text');
      // The library turns the key `!!merge <<` into a symbol.
      const name = typeof key.value === 'symbol' ? '<<' : String(key.value);
      if (own.has(name)) refuse(place, `${name} is in line ${own.get(name)?.line} already`);
      own.set(name, convert(value, place, [...keys, name]));
    }
    const merged = own.get('<<');
    own.delete('<<');
    const bases = (merged?.items ?? [merged]).toReversed();
    return new Map([...bases.flatMap((base) => [...entriesOf(base)]), ...own]);
  };

  return convert(document.contents, placeAt(), []);
}

/** Compose reads unquoted numbers and booleans as such, so a program gets `1.10` as `1.1`. */
function plainScalarText(source: string): string {
  if (/^(?:True|TRUE|False|FALSE)$/.test(source)) return source.toLowerCase();
  if (!/^[-+.\d][\w.+-]{0,40}$/.test(source)) return source;
  const digits = source.replaceAll('_', '').replace(/^0(?=[0-7]+$)/, '0o');
  if (/^[-+]?\d+$/.test(digits)) return String(BigInt(digits));
  return Number.isFinite(Number(digits)) ? String(Number(digits)) : source;
}

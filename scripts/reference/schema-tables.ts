// Renders JSON schemas as tables of fields.
import { blocks, code, codeList, table } from './server-markdown.ts';

/** The part of JSON Schema that the API uses. */
export interface Schema {
  readonly title?: string;
  readonly description?: string;
  readonly type?: string;
  readonly const?: unknown;
  readonly enum?: readonly string[];
  readonly default?: string | number | boolean;
  readonly minimum?: number;
  readonly maximum?: number;
  readonly maxItems?: number;
  readonly anyOf?: readonly Schema[];
  readonly items?: Schema;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly required?: readonly string[] | undefined;
  readonly patternProperties?: Readonly<Record<string, Schema>>;
}

/** Returns a link to the description of a schema, or undefined to describe it in place. */
export type LinkTo = (schema: Schema) => string | undefined;

/** Describes a body: its fields, or those of each variant if the field `type` tells them apart. */
export function describeSchema(schema: Schema, linkTo: LinkTo = () => undefined): string {
  const fields = (of: Schema): string =>
    table(['field', 'type', 'description'], nestedRows(of, '', linkTo));
  const variants = (schema.anyOf ?? []).map(
    ({ properties: { type, ...properties } = {}, ...rest }) =>
      blocks(
        `**\`"type": "${String(type?.const)}"\`** ${rest.description ?? ''}`.trim(),
        fields({ ...rest, properties }),
      ),
  );
  return blocks(schema.description, ...(variants.length > 0 ? variants : [fields(schema)]));
}

/** Describes the parameters of a request, which are all optional. */
export function describeParameters(parameters: Readonly<Record<string, Schema>>): string {
  const rows = Object.entries(parameters).map(([name, schema]) => [
    code(name),
    typeOf(schema, () => undefined),
    descriptionOf(schema),
  ]);
  return table(['parameter', 'type', 'description'], rows);
}

/** Returns a row for each field within a schema. `path` is that of the schema itself. */
function nestedRows(schema: Schema, path: string, linkTo: LinkTo): string[][] {
  const within = (part: Schema, at: string): string[][] =>
    linkTo(part) === undefined ? nestedRows(part, at, linkTo) : [];
  const field = (name: string, part: Schema, mark = ''): string[][] => {
    const at = path === '' ? name : `${path}.${name}`;
    return [[code(at + mark), typeOf(part, linkTo), descriptionOf(part)], ...within(part, at)];
  };
  const { anyOf = [], items, properties = {}, required = [], patternProperties = {} } = schema;
  return [
    ...mergeRows(anyOf.flatMap((variant) => within(variant, path))),
    ...(items === undefined ? [] : within(items, `${path}[]`)),
    ...Object.entries(properties).flatMap(([name, part]) =>
      field(name, part, required.includes(name) ? '' : '?'),
    ),
    ...Object.values(patternProperties).flatMap((part) =>
      path === '' ? field('KEY', part) : within(part, `${path}.KEY`),
    ),
  ];
}

/** Joins the rows of a field that several variants of a union have. */
function mergeRows(rows: readonly string[][]): string[][] {
  const merged = new Map<string, string[]>();
  for (const [name = '', type = '', text = ''] of rows) {
    const [, before] = merged.get(name) ?? [];
    merged.set(name, [name, before === undefined ? type : `${before}, ${type}`, text]);
  }
  return [...merged.values()];
}

/** The values of a longer enum have a page of their own. */
const maxListedValues = 15;

function typeOf(schema: Schema, linkTo: LinkTo): string {
  const link = linkTo(schema);
  if (link !== undefined) return link;
  const { anyOf, items, maxItems, minimum = 0, maximum = Infinity } = schema;
  const [values] = Object.values(schema.patternProperties ?? {});
  if (anyOf) return [...new Set(anyOf.map((each) => typeOf(each, linkTo)))].join(' or ');
  if (items) return `array of ${typeOf(items, linkTo)}${maxItems ? ` (at most ${maxItems})` : ''}`;
  if (values) return `map of ${typeOf(values, linkTo)}`;
  if (schema.const !== undefined) return code(JSON.stringify(schema.const));
  if (schema.enum && schema.enum.length <= maxListedValues) return codeList(schema.enum);
  if (maximum < 1e15) return `${schema.type} (${minimum} to ${maximum})`;
  return minimum > 0 ? `${schema.type} (at least ${minimum})` : (schema.type ?? 'any');
}

function descriptionOf(schema: Schema): string {
  const text = schema.description ?? (schema.anyOf?.[0] ?? schema.items)?.description ?? '';
  const fallback = schema.default === undefined ? '' : ` Default: ${code(String(schema.default))}.`;
  return (text + fallback).trim();
}

import type { TObject, TSchema } from '@sinclair/typebox';
import { Errors, ValueErrorType } from '@sinclair/typebox/errors';
import type { ValueError } from '@sinclair/typebox/errors';
import { matchesSchema } from '@muster/control/common/matches-schema';
import { fallbackOnError, InvalidInputError } from '@muster/core/runtime/errors';
import { quoted } from '@muster/protocol/schemas/quoted';
import type { BodyOf, ValidationMessages } from '@muster/protocol/schemas/schema';
import type { HttpExchange } from '../http/exchange.ts';
import { readJson } from '../http/request-body.ts';

type Schema = TSchema & ValidationMessages;

/**
 * Validates a body against a schema, and returns it with its type.
 * @param name - what the message calls the body itself
 * @throws {InvalidInputError} for one fault, with the field's path and what belongs there
 */
export function validateBody<S extends TSchema>(
  schema: S,
  body: unknown,
  name = 'body',
): BodyOf<S> {
  if (matchesSchema(schema, body)) return body;
  const error = firstError(Errors(schema, body));
  if (error === null) throw new TypeError('the body does not fit its schema, but has no error');
  throw new InvalidInputError(describe(error, { body, name }));
}

/** Checks the parameters of a URL that the schema names. Others are ignored. */
export function validateQuery<S extends TObject>(schema: S, query: URLSearchParams): BodyOf<S> {
  const names = Object.keys(schema.properties).filter((name) => query.has(name));
  return validateBody(schema, Object.fromEntries(names.map((name) => [name, query.get(name)])));
}

/**
 * A misspelt key causes two errors, because the right key is missing. The message has to name the
 * key that the client sent.
 */
function firstError(errors: Iterable<ValueError>): ValueError | null {
  let missing: ValueError | null = null;
  for (const error of errors) {
    if (error.type === ValueErrorType.ObjectAdditionalProperties) return error;
    if (error.type !== ValueErrorType.ObjectRequiredProperty) return missing ?? error;
    missing ??= error;
  }
  return missing;
}

/** The body whose fields an error message refers to, and the name that it has there. */
interface Root {
  readonly body: unknown;
  readonly name: string;
}

function describe(error: ValueError, root: Root): string {
  const { type, path, value } = error;
  const schema: Schema = error.schema;
  if (type === ValueErrorType.ObjectAdditionalProperties) {
    return describeUnknownKey(path, schema, root);
  }
  const inner = errorOfVariant(error);
  const isInside = inner !== null && (inner.path !== path || schema.fault === undefined);
  if (isInside) return describe(inner, root);
  return `${shownPath(path, root)} ${faultIn(schema, { type, value })}`;
}

function describeUnknownKey(path: string, schema: Schema, root: Root): string {
  const end = path.lastIndexOf('/');
  const key = unescapeKey(path.slice(end + 1));
  if (schema.keyFault !== undefined) return schema.keyFault(key);
  const known = Object.keys(schema['properties']).join(', ');
  const where = shownPath(path.slice(0, end), root);
  return `${where} has the unknown key ${quoted(key)}; known are ${known}`;
}

const wrongType: ReadonlySet<ValueErrorType> = new Set([
  ValueErrorType.Array,
  ValueErrorType.Boolean,
  ValueErrorType.Integer,
  ValueErrorType.Null,
  ValueErrorType.Object,
  ValueErrorType.String,
]);

/** Finds the variant of a union that has the JSON type of the value, and returns its error. */
function errorOfVariant({ errors, path }: ValueError): ValueError | null {
  for (const variant of errors) {
    const error = firstError(variant);
    if (error !== null && (error.path !== path || !wrongType.has(error.type))) return error;
  }
  return null;
}

function faultIn(schema: Schema, { type, value }: Pick<ValueError, 'type' | 'value'>): string {
  const isEmpty =
    type === ValueErrorType.ArrayMinItems || type === ValueErrorType.ObjectMinProperties;
  if (isEmpty && schema.emptyFault !== undefined) return schema.emptyFault();
  if (type === ValueErrorType.ArrayMaxItems) return `has more than ${schema['maxItems']} items`;
  if (schema.fault !== undefined) return schema.fault(value);
  if (schema['anyOf'] !== undefined) return faultIn(schema['anyOf'][0], { type, value });
  if (schema['enum'] !== undefined) return `must be one of ${schema['enum'].join(', ')}`;
  const expected: Readonly<Record<string, string>> = {
    array: 'an array',
    boolean: 'true or false',
    integer: `a whole number, ${schema['minimum']} or more`,
    object: 'an object',
  };
  return `must be ${expected[schema['type']] ?? 'a string'}`;
}

/** Turns the JSON pointer `/units/3/name` into `units[3].name`. */
function shownPath(pointer: string, { body, name }: Root): string {
  if (pointer === '') return name;
  let path = '';
  let parent = body;
  for (const key of pointer.split('/').slice(1).map(unescapeKey)) {
    path += Array.isArray(parent) ? `[${key}]` : `${path === '' ? '' : '.'}${key}`;
    parent = Object(parent)[key];
  }
  return path;
}

function unescapeKey(key: string): string {
  return key.replaceAll('~1', '/').replaceAll('~0', '~');
}

/** Reads the JSON body of a request, and validates it as `validateBody` does. */
export async function readValidJson<S extends TSchema>(
  exchange: HttpExchange,
  schema: S,
): Promise<BodyOf<S>> {
  return validateBody(schema, await readJson(exchange));
}

/**
 * Reads a JSON body that contains secrets. The usual errors quote parts of a body, so this returns
 * null for any invalid one, and the caller reports it with a fixed message.
 */
export async function readSecretBody<S extends TSchema>(
  exchange: HttpExchange,
  schema: S,
  maxBytes: number,
): Promise<BodyOf<S> | null> {
  const body = await readJson(exchange, maxBytes).catch(fallbackOnError(InvalidInputError, null));
  return matchesSchema(schema, body) ? body : null;
}

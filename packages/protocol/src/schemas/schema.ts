import * as Type from '@sinclair/typebox';
import { maxUnitsPerRequest } from '@muster/core/unit-file/size-limits';

/**
 * The helpers for the schemas of /v1. One schema gives a body its TypeScript type (`bodies.ts`), its
 * validation (`check-body.ts` in the API) and its place in the OpenAPI document.
 */

/** The TypeScript type of a schema, with read-only fields. */
export type BodyOf<S extends Type.TSchema> = ReadonlyDeep<Type.Static<S>>;

type ReadonlyDeep<T> = T extends readonly (infer Item)[]
  ? readonly ReadonlyDeep<Item>[]
  : T extends object
    ? { readonly [Key in keyof T]: ReadonlyDeep<T[Key]> }
    : T;

/**
 * Custom validation messages for a schema. Each text follows the path of the field, as in
 * `machines` `must name at least one machine`. They do not appear in the OpenAPI document, because
 * JSON drops functions.
 */
export interface ValidationMessages {
  /** What is wrong with a value of the wrong type or form. */
  readonly fault?: (value: unknown) => string;
  /** The message for a violation of `minItems` or `minProperties`. */
  readonly emptyFault?: () => string;
  /** For a key that does not match the pattern of a record. A whole sentence. */
  readonly keyFault?: (key: string) => string;
}

Type.TypeRegistry.Set<{ readonly enum: readonly unknown[] }>('Words', (schema, value) =>
  schema.enum.includes(value),
);

/** Creates the schema of a string enum. */
export function enumOf<const Word extends string>(
  values: readonly Word[],
  options: Type.SchemaOptions = {},
): Type.TUnsafe<Word> {
  return Type.Unsafe<Word>({
    ...options,
    [Type.Kind]: 'Words',
    type: 'string',
    enum: [...values],
  });
}

/** Creates the schema of a non-negative safe integer. */
export function uint(options: Type.IntegerOptions = {}): Type.TInteger {
  return Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER, ...options });
}

export function nullable<S extends Type.TSchema>(
  schema: S,
  options: Type.SchemaOptions & ValidationMessages = {},
): Type.TUnion<[S, Type.TNull]> {
  return Type.Union([schema, Type.Null()], options);
}

// Short forms for frequent fields whose only option is their description.
export const optionalString = (description: string) => Type.Optional(Type.String({ description }));
export const optionalBoolean = (description: string) =>
  Type.Optional(Type.Boolean({ description }));
export const optionalTrue = (description: string) =>
  Type.Optional(Type.Literal(true, { description }));
export const optionalUint = (description: string) => Type.Optional(uint({ description }));
export const nullableString = (description: string) => nullable(Type.String(), { description });
export const stringList = (description: string) => Type.Array(Type.String(), { description });
export const optionalList = <S extends Type.TSchema>(items: S, description: string) =>
  Type.Optional(Type.Array(items, { description }));
export const optionalObject = <F extends Type.TProperties>(description: string, fields: F) =>
  Type.Optional(Type.Object(fields, { description }));
export const objectList = <F extends Type.TProperties>(description: string, fields: F) =>
  Type.Array(Type.Object(fields), { description });
export const nullableObject = <F extends Type.TProperties>(description: string, fields: F) =>
  nullable(Type.Object(fields), { description });
export const optionalStringList = (description: string) => Type.Optional(stringList(description));
export const nullableUint = (description: string) => nullable(uint(), { description });
export const nullableNumber = (description: string) => nullable(Type.Number(), { description });

/** The body of a request, or a part of it. Unknown keys are refused, because they are mistakes. */
export function strictObject<Fields extends Type.TProperties>(
  fields: Fields,
  options: Type.ObjectOptions & ValidationMessages = {},
): Type.TObject<Fields> {
  return Type.Object(fields, { ...options, additionalProperties: false });
}

/** An object that the OpenAPI document lists among its components, under this title. */
export function namedObject<Fields extends Type.TProperties>(title: string, fields: Fields) {
  return Type.Object(fields, { title });
}

/** Like `namedObject`, for the body of a request. */
export function namedRequest<Fields extends Type.TProperties>(title: string, fields: Fields) {
  return strictObject(fields, { title });
}

export function boundedRequestArray<S extends Type.TSchema>(
  items: S,
  options: Type.ArrayOptions & ValidationMessages = {},
): Type.TArray<S> {
  return Type.Array(items, { ...options, maxItems: maxUnitsPerRequest });
}

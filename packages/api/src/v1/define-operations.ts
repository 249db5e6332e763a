import type { TSchema } from '@sinclair/typebox';
import type { ControlContext } from '@muster/control/common/context';
import type { ApiEndpoint, JsonEndpoint, ResponseOf } from '@muster/protocol/endpoint-types';
import { endpoints } from '@muster/protocol/schemas/endpoints';
import type { EndpointSchemas } from '@muster/protocol/schemas/endpoints';
import type { HttpExchange, Sent } from '../http/exchange.ts';
import { mapEntries } from './openapi.ts';
import type { Operation, OperationsByPath } from './openapi.ts';

export type Handler<Result> = (exchange: HttpExchange, context: ControlContext) => Result;

/**
 * A handler returns the body, which is sent with the endpoint's first status, or the result of the
 * function with which it has sent the body. The handler of a stream or a text returns nothing.
 */
type ResultOf<E> = E extends JsonEndpoint ? BodyOrSent<BeforeJson<ResponseOf<E>>> : void;
type BodyOrSent<Body> = Body | Sent<Body>;

/** Allows undefined in optional fields, because JSON leaves these out. */
type BeforeJson<T> = T extends object
  ? {
      readonly [Key in keyof T]:
        BeforeJson<T[Key]> | (undefined extends T[Key] ? undefined : never);
    }
  : T;

/** An operation without the parts that the table of endpoints has. */
type Implementation = Omit<Operation, keyof EndpointSchemas | 'responses'>;

type PathOf<E> = E extends `${string} ${infer Path}` ? Path : never;
type MethodOf<E, Path extends string> = E extends `${infer Method} ${Path}` ? Method : never;

type Implementations = {
  readonly [Path in PathOf<ApiEndpoint>]?: {
    readonly [Method in MethodOf<ApiEndpoint, Path>]: Omit<Implementation, 'handle'> & {
      readonly handle: Handler<
        ResultOf<`${Method} ${Path}`> | Promise<ResultOf<`${Method} ${Path}`>>
      >;
    };
  };
};

type KeyOfAny<Union> = Union extends unknown ? keyof Union : never;
type FieldOfAny<Union, Key> = Union extends unknown ? Union[Key & keyof Union] : never;
type Unwrapped<Result> = Result extends Sent<infer Body> ? Body : Result;
type BodyFrom<F> = F extends Handler<infer Result> ? Unwrapped<Awaited<Result>> : never;

/**
 * The paths of the fields that `Actual` has and `Declared` lacks, at any depth and in the results of
 * handlers. TypeScript accepts additional fields in a result, so without this a misspelt optional
 * field would be sent unnoticed.
 */
type UnknownFields<Actual, Declared, At extends string = ''> = Actual extends
  string | number | boolean | null | undefined | void | TSchema
  ? never
  : Actual extends Handler<unknown>
    ? UnknownFields<BodyFrom<Actual>, BodyFrom<Declared>, At>
    : Actual extends readonly (infer Item)[]
      ? UnknownFields<Item, FieldOfAny<Extract<Declared, readonly unknown[]>, number>, At>
      : UnknownKeys<Actual, Extract<Declared, object>, At>;

/** An object that is declared without fields may have any. */
type UnknownKeys<Actual, Declared, At extends string> = [KeyOfAny<Declared>] extends [never]
  ? never
  : {
      [Key in keyof Actual & string]: Key extends KeyOfAny<Declared>
        ? UnknownFields<Actual[Key], FieldOfAny<Declared, Key>, `${At} ${Key}`>
        : [Actual[Key]] extends [undefined]
          ? never
          : `${At} ${Key}`;
    }[keyof Actual & string];

/** Demands a property that no caller has, so that the compiler's message names each field. */
type Refuse<Fields> = { readonly [Field in Fields & string as `unknown field:${Field}`]: never };

/**
 * Joins operations with the schemas that the table of endpoints has for their paths and methods.
 * The compiler checks each handler's result against the schema of its response.
 */
export function defineOperations<const Given extends Implementations>(
  operations: Given & NoInfer<Refuse<UnknownFields<Given, Implementations>>>,
): OperationsByPath;
export function defineOperations(
  operations: Readonly<Record<string, Readonly<Record<string, Implementation>>>>,
): OperationsByPath {
  const table: Readonly<Record<string, EndpointSchemas>> = endpoints;

  return mapEntries(operations, (methods, path) =>
    mapEntries(methods, (implementation, method) => {
      const schemas = table[`${method} ${path}`];
      if (schemas === undefined) throw new TypeError(`${method} ${path} is not an endpoint`);

      const { response, statuses = [200], ...others } = schemas;
      const responses = Object.fromEntries(statuses.map((status) => [status, response]));
      return { ...implementation, ...others, responses };
    }),
  );
}

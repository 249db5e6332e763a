import type { TSchema } from '@sinclair/typebox';
import type { endpoints } from './schemas/endpoints.ts';
import type { BodyOf } from './schemas/schema.ts';

type Endpoints = typeof endpoints;

/** A method and a path, such as `GET /v1/units/{name}`. */
export type ApiEndpoint = keyof Endpoints;

/** The endpoints whose response is one JSON value, and not a stream or a text. */
export type JsonEndpoint = {
  [E in ApiEndpoint]: Endpoints[E] extends { contentType: string } ? never : E;
}[ApiEndpoint];

/** The body of an endpoint's response. For a stream, it is one line or event. */
export type ResponseOf<E extends ApiEndpoint> = BodyOf<Endpoints[E]['response']>;

/** The body of an endpoint's request, or undefined if it takes none. */
export type RequestOf<E extends ApiEndpoint> = Endpoints[E] extends {
  body: infer S extends TSchema;
}
  ? BodyOf<S>
  : undefined;

/** The names in braces in the path of an endpoint. */
export type PathParameterOf<E extends string> = E extends `${string}{${infer Name}}${infer Rest}`
  ? Name | PathParameterOf<Rest>
  : never;

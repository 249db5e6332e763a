import type { TSchema } from '@sinclair/typebox';
import { Check } from '@sinclair/typebox/value';
import type { BodyOf } from '@muster/protocol/schemas/schema';

export function matchesSchema<S extends TSchema>(schema: S, body: unknown): body is BodyOf<S> {
  return Check(schema, body);
}

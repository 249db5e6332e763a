import { namesAnswer, targetsAnswer } from '@muster/protocol/schemas/discovery-schemas';
import { snapshotOperation } from '../v1/openapi.ts';
import type { Operations } from '../v1/openapi.ts';

export const nameOperations = {
  '/v1/names': {
    GET: snapshotOperation(
      'The names of units, and the addresses that they stand for.',
      namesAnswer,
    ),
  },
  '/v1/targets': {
    GET: snapshotOperation(
      "The TCP ports of all copies with a name, for Prometheus' `http_sd_configs`.",
      targetsAnswer,
    ),
  },
} as const satisfies Operations;

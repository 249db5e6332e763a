import {
  namesResponse,
  prometheusTargetsResponse,
} from '@muster/protocol/schemas/discovery-schemas';
import { snapshotOperation } from '../v1/openapi.ts';
import type { Operations } from '../v1/openapi.ts';

export const nameOperations = {
  '/v1/names': {
    GET: snapshotOperation(
      'The names of units, and the addresses that they stand for.',
      namesResponse,
    ),
  },
  '/v1/targets': {
    GET: snapshotOperation(
      "The TCP ports of all copies with a name, for Prometheus' `http_sd_configs`.",
      prometheusTargetsResponse,
    ),
  },
} as const satisfies Operations;

import {
  dnsNamesResponse,
  prometheusTargetsResponse,
} from '@muster/protocol/schemas/discovery-schemas';
import { snapshotGetOperation } from '../v1/openapi.ts';
import type { OperationsByPath } from '../v1/openapi.ts';

export const dnsNameOperations = {
  '/v1/names': {
    GET: snapshotGetOperation(
      'The names of units, and the addresses that they stand for.',
      dnsNamesResponse,
    ),
  },
  '/v1/targets': {
    GET: snapshotGetOperation(
      "The TCP ports of all copies with a name, for Prometheus' `http_sd_configs`.",
      prometheusTargetsResponse,
    ),
  },
} as const satisfies OperationsByPath;

import {
  dnsNamesResponse,
  prometheusTargetsResponse,
} from '@muster/protocol/schemas/discovery-schemas';
import { snapshotGetOperation } from '../v1/openapi.ts';
import type { OperationsByPath } from '../v1/openapi.ts';

export const dnsNameOperations = {
  '/v1/names': {
    GET: snapshotGetOperation(
      'Lists the service discovery names and their addresses.',
      dnsNamesResponse,
    ),
  },
  '/v1/targets': {
    GET: snapshotGetOperation(
      "Lists one target per TCP port of each named instance, for Prometheus' `http_sd_configs`.",
      prometheusTargetsResponse,
    ),
  },
} as const satisfies OperationsByPath;

import { namesAnswer, targetsAnswer } from '@muster/protocol/schemas/discovery-schemas';
import { listQuery } from '@muster/protocol/schemas/queries';
import type { Operations } from '../v1/openapi.ts';

export const nameOperations = {
  '/v1/names': {
    GET: {
      roles: ['reader'],
      summary: 'The names of units, and the addresses that they stand for.',
      query: listQuery,
      answers: { 200: namesAnswer },
    },
  },
  '/v1/targets': {
    GET: {
      roles: ['reader'],
      summary: "The TCP ports of all copies with a name, for Prometheus' `http_sd_configs`.",
      query: listQuery,
      answers: { 200: targetsAnswer },
    },
  },
} as const satisfies Operations;

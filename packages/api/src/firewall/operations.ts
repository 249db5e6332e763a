import { firewallPatch, firewallResponse } from '@muster/protocol/schemas/firewall-schemas';
import { snapshotGetOperation } from '../v1/openapi.ts';
import type { OperationsByPath } from '../v1/openapi.ts';

export const firewallOperations = {
  '/v1/firewall': {
    GET: snapshotGetOperation(
      'Returns the settings of the firewall, the ports of units, and the state of each machine.',
      firewallResponse,
    ),
    PATCH: {
      summary: 'Changes the given settings of the firewall. The machines follow within seconds.',
      body: firewallPatch,
      responses: { 200: firewallResponse },
      errors: ['conflict', 'older-version', 'no-authority', 'store-full'],
    },
  },
} as const satisfies OperationsByPath;

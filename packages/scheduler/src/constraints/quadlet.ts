import { noQuadlet } from '@muster/core';
import { machineConstraint } from './constraint.ts';

/** The unit of a Quadlet file needs podman's generator on its machine. */
export const quadlet = machineConstraint(['needsQuadlet'], ({ needsQuadlet }, { hasQuadlet }) =>
  needsQuadlet && !hasQuadlet ? noQuadlet : null,
);

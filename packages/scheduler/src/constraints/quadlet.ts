import { podmanMismatch } from '@muster/core';
import { machineConstraint } from './constraint.ts';

/** The unit of a Quadlet file needs a podman whose generator knows the types of its files. */
export const quadlet = machineConstraint(
  ['needsQuadlet', 'laterQuadletType'],
  (needs, { podman }) => podmanMismatch(needs, podman),
);

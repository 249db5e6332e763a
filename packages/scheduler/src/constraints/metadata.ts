import { metadataMismatch } from '@muster/core';
import { machineConstraint } from './constraint.ts';

/** `MachineMetadata=` has to match the machine's metadata. */
export const metadata = machineConstraint(['metadata', 'metadataTests'], (requirements, machine) =>
  metadataMismatch(requirements, machine.metadata),
);

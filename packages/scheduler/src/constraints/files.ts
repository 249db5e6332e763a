import { architectureMismatch, unknownFileSupport } from '@muster/core/files';
import { machineConstraint } from './constraint.ts';

/** Each destination of `Files=` needs a line for the machine's architecture. */
export const architecture = machineConstraint(['files'], ({ files }, machine) =>
  architectureMismatch(files, machine.architecture),
);

/** An older musterd cannot read the assignment of a unit with files, and would never run it. */
export const fileSupport = machineConstraint(['files'], ({ files }, machine) =>
  unknownFileSupport(files, machine),
);

import { architectureMismatch, unknownFileSupport } from '@muster/core/files';
import { machineConstraint } from './constraint.ts';

/** Each destination of `Files=` needs a line for the machine's architecture. */
export const architecture = machineConstraint(['files'], ({ files }, machine) =>
  architectureMismatch(files, machine.architecture),
);

/** Rejects a musterd that is too old for `Files=`: it could not parse the assignment. */
export const fileSupport = machineConstraint(['files'], ({ files }, machine) =>
  unknownFileSupport(files, machine),
);

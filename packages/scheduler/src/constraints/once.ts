import { machineConstraint } from './constraint.ts';

/** An older musterd cannot read the assignment of a job with `Once=yes`, and would never run it. */
export const once = machineConstraint(['isOnce'], ({ isOnce }, { knowsOnce }) =>
  isOnce && !knowsOnce ? 'its musterd is too old for Once=yes' : null,
);

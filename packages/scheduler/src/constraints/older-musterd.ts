import { machineConstraint } from './constraint.ts';

/** An older musterd cannot parse an assignment with `Once=yes`, and would never run the job. */
export const once = machineConstraint(['isOnce'], ({ isOnce }, { knowsOnce }) =>
  isOnce && !knowsOnce ? 'its musterd is too old for Once=yes' : null,
);

/** An older musterd would report a copy as up without a health check, and stop it undrained. */
export const checks = machineConstraint(['replacement'], ({ replacement }, { knowsChecks }) => {
  const { newerOption: option } = replacement;
  return option !== undefined && !knowsChecks ? `its musterd is too old for ${option}=` : null;
});

/** An older musterd would not choose a port, configure the proxy, or wait for proxies. */
export const routing = machineConstraint(['routingOption'], ({ routingOption }, { knowsRoutes }) =>
  routingOption !== undefined && !knowsRoutes
    ? `its musterd is too old for ${routingOption}`
    : null,
);

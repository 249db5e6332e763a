import type { Terminal } from '../output/terminal.ts';
import { textReporter } from './text-reporter.ts';
import type { UnitReporter } from './unit-reporter.ts';

/**
 * Prints the same lines as fleetctl, on the same streams. Errors have a reason appended.
 * @param replaces - whether --replace was given
 */
export function fleetctlReporter(terminal: Terminal, replaces: boolean): UnitReporter {
  return {
    ...textReporter(terminal, replaces),
    stored: ({ name, result, isNewContent }, { isOnly }) => {
      if (result === 'conflict') return;
      // Print "inactive" as fleetctl does, which stores a new unit in that state first.
      if (result === 'created' || (isOnly && isNewContent)) terminal.print(`Unit ${name} inactive`);
      else if (replaces && !isNewContent) {
        terminal.print(`Found same Unit(${name}) in Registry, nothing to do`);
      }
    },
    triggered: ({ name, isGlobal }, verb) => {
      // fleetctl counts a unit as destroyed as soon as it is gone from the registry.
      if (verb === 'destroy') terminal.print(`Destroyed ${name}`);
      else terminal.print(`Triggered ${isGlobal ? 'global ' : ''}unit ${name} ${verb}`);
    },
    failed: ({ unit, reason }, until) => {
      terminal.printError(
        `Error waiting for units: unit ${unit} did not report state ${until}: ${reason}`,
      );
    },
    timedOut: (pending, until) => {
      for (const { unit, why } of pending) {
        terminal.printError(
          `Error waiting for units: timed out waiting for unit ${unit} to report state ${until}: ${why}`,
        );
      }
    },
    missing: () => {},
  };
}

import type {
  UnitWriteResultBody,
  WaitProgressLine,
  AwaitedUnitState,
} from '@muster/protocol/bodies';
import { machineLabel, withHostNames } from '../output/machine-label.ts';
import type { Terminal } from '../output/terminal.ts';

type ChangeVerb = 'load' | 'start' | 'stop' | 'unload' | 'restart' | 'destroy';

/** Reports the progress of each unit that a verb changes. */
export interface UnitReporter {
  /** Reports that the unit file was stored. `isOnly` means that nothing else was requested. */
  stored: (unit: UnitWriteResultBody, options: { readonly isOnly: boolean }) => void;
  /** Reports a change that was requested, but that the program does not wait for. */
  triggered: (
    unit: { readonly name: string; readonly isGlobal: boolean },
    verb: ChangeVerb,
  ) => void;
  done: (line: Extract<WaitProgressLine, { type: 'done' }>, until: AwaitedUnitState) => void;
  failed: (line: Extract<WaitProgressLine, { type: 'failed' }>, until: AwaitedUnitState) => void;
  /** Reports the units that have not reached the requested state before the timeout. */
  timedOut: (
    pending: readonly { readonly unit: string; readonly why: string }[],
    until: AwaitedUnitState,
  ) => void;
  /** Reports that the cluster has no unit of this name. A hint replaces the usual sentence. */
  missing: (name: string, hint?: string) => void;
  /** Reports that the verb cannot be applied, because the unit is inactive. */
  inactive: (name: string, verb: ChangeVerb) => void;
  /** Reports that the request for this unit was rejected, and why. */
  refused: (name: string, message: string) => void;
  /** Reports that all units have succeeded. */
  finished: (units: readonly string[], verb: ChangeVerb) => void;
}

/** The past tense for each verb that prints a "Successfully …" summary. */
const doneWords: Readonly<Partial<Record<ChangeVerb, string>>> = {
  stop: 'stopped',
  unload: 'unloaded',
};

/** The maximum number of units that a timeout lists. */
const maxNamed = 20;

/** Prints a line for each unit. @param replaces - whether --replace was given */
export function textReporter(terminal: Terminal, replaces: boolean): UnitReporter {
  return {
    stored: (unit, { isOnly }) => {
      const { name, result, isNewContent } = unit;
      if (result === 'conflict') return;
      if (isOnly) terminal.print(`Unit ${name} ${storedText(unit)}`);
      else if (replaces && result !== 'created' && !isNewContent) {
        terminal.print(`Unit ${name} has this content already`);
      }
    },
    triggered: ({ name }, verb) => terminal.print(`Triggered unit ${name} ${verb}`),
    done: (line, until) => terminal.print(doneText(line, until)),
    failed: ({ unit, machine, reason }, until) => {
      const where = machine === null ? '' : ` on ${machineLabel(machine)}`;
      terminal.printError(`Unit ${unit} did not become ${until}${where}: ${reason}`);
    },
    timedOut: (pending, until) => {
      for (const { unit, why } of pending.slice(0, maxNamed)) {
        terminal.printError(
          `timed out waiting for unit ${unit} to report state ${until}: ${withHostNames(why)}`,
        );
      }
      if (pending.length > maxNamed) {
        terminal.printError(`and for ${pending.length - maxNamed} more`);
      }
    },
    missing: (name, hint) => terminal.printError(hint ?? `Unit ${name} does not exist.`),
    inactive: (name, verb) =>
      terminal.printError(`Unable to ${verb} unit ${name} in state inactive`),
    refused: (_, message) => terminal.printError(message),
    finished: (units, verb) => {
      const done = doneWords[verb];
      if (done === undefined) return;
      terminal.printError(`Successfully ${done} units [${units.join(' ')}].`);
    },
  };
}

function storedText({ result, desiredState }: UnitWriteResultBody): string {
  if (result === 'created') return 'inactive';
  if (result === 'unchanged') return 'unchanged';
  return desiredState === 'launched'
    ? 'replaced; it is launched, and restarted with the new content'
    : 'replaced';
}

/** Formats a line such as `Unit web@1.service launched on 1234abcd.../10.0.0.1`. */
function doneText(
  { unit, machines, note }: Extract<WaitProgressLine, { type: 'done' }>,
  until: AwaitedUnitState,
): string {
  if (until === 'absent') return `Destroyed ${unit}`;
  const [first, ...others] = machines;
  const suffix = note === null ? '' : ` (${note})`;
  if (first === undefined) return `Unit ${unit} ${until}${suffix}`;
  const where =
    others.length > 0 ? `${machines.length} machines` : machineLabel(first.id, first.address);
  return `Unit ${unit} ${until} on ${where}${suffix}`;
}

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

/** The object that `-o json` prints for each unit, on one line. */
interface UnitReport {
  readonly unit: string;
  readonly result:
    | Exclude<UnitWriteResultBody['result'], 'conflict'>
    | 'triggered'
    | Exclude<AwaitedUnitState, 'absent'>
    | 'destroyed'
    | 'failed'
    | 'pending'
    | 'missing'
    | 'refused';
  /** The machines that have the unit now; absent if they are not known. */
  readonly machines?: readonly { readonly id: string; readonly address: string | null }[];
  /** The id of the machine on which the unit failed. */
  readonly machine?: string;
  /** One sentence; absent if there is nothing to explain. */
  readonly reason?: string;
}

/** @param print - receives one report for each unit, whether it succeeds or fails */
export function structuredReporter(print: (report: UnitReport) => void): UnitReporter {
  return {
    stored: ({ name, result }, { isOnly }) => {
      if (isOnly && result !== 'conflict') print({ unit: name, result });
    },
    triggered: ({ name }) => print({ unit: name, result: 'triggered' }),
    done: ({ unit, machines, note }, until) =>
      print({
        unit,
        result: until === 'absent' ? 'destroyed' : until,
        machines,
        ...(note === null ? {} : { reason: note }),
      }),
    failed: ({ unit, machine, reason }) =>
      print({
        unit,
        result: 'failed',
        ...(machine === null ? {} : { machine }),
        reason,
      }),
    timedOut: (pending) => {
      for (const { unit, why } of pending) print({ unit, result: 'pending', reason: why });
    },
    missing: (name, reason) => print({ unit: name, result: 'missing', ...(reason && { reason }) }),
    inactive: (name) => print({ unit: name, result: 'refused', reason: 'it is inactive' }),
    refused: (name, message) => print({ unit: name, result: 'refused', reason: message }),
    finished: () => {},
  };
}

/** Prints the names of units that succeed, and problems as text. */
export function unitNameReporter(terminal: Terminal, text: UnitReporter): UnitReporter {
  const { stored, triggered, done, finished } = structuredReporter(({ unit }) =>
    terminal.print(unit),
  );
  return { ...text, stored, triggered, done, finished };
}

import type { UnitResultBody, WaitTarget } from '@muster/protocol';
import type { Terminal } from '../output/terminal.ts';
import type { UnitReporter } from './unit-reporter.ts';

/** The object that `-o json` prints for each unit, on one line. */
interface UnitReport {
  readonly unit: string;
  readonly result:
    | Exclude<UnitResultBody['result'], 'conflict'>
    | 'triggered'
    | Exclude<WaitTarget, 'absent'>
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
    missing: (name) => print({ unit: name, result: 'missing' }),
    inactive: (name) => print({ unit: name, result: 'refused', reason: 'it is inactive' }),
    refused: (name, message) => print({ unit: name, result: 'refused', reason: message }),
    finished: () => {},
  };
}

/** Prints the names of units that succeed, and problems as text. */
export function unitNameReporter(terminal: Terminal, text: UnitReporter): UnitReporter {
  const names = structuredReporter(({ unit }) => terminal.print(unit));
  return {
    ...text,
    stored: (unit, options) => names.stored(unit, options),
    triggered: (unit, verb) => names.triggered(unit, verb),
    done: (line, until) => names.done(line, until),
    finished: () => {},
  };
}

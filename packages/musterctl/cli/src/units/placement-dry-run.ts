import { summarizeRefusals } from '@muster/core/text/group-reasons';
import type { UnitsDryRunBody } from '@muster/protocol/bodies';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { machineLabeler, withMachineLabels } from '@muster/cli-base/output/machine-label';
import { jsonOrYamlItemPrinter } from '@muster/cli-base/output/print-data';
import { sendUnits } from './submit-units.ts';
import type { LaunchPlan } from './submit-units.ts';

type Planned = UnitsDryRunBody['units'][number];
type Other = UnitsDryRunBody['others'][number];

/**
 * The object that `-o json` prints for each unit, on one line. `leaves` is set only for units that
 * would have to make room, not for those on the command line.
 */
interface PlanReport {
  readonly unit: string;
  readonly result: 'launched' | 'loaded' | 'pending' | 'moved' | 'destroyed';
  /** The ids of the machines where the unit would be. For `moved` units, only the new ones. */
  readonly machines: readonly string[];
  readonly leaves?: readonly string[];
  readonly reason: string;
}

interface PlanRequest extends LaunchPlan {
  /** The names of units that would be destroyed; none if absent. */
  readonly destroy?: readonly string[];
}

/**
 * Prints where units would be placed, and which other units would have to move.
 * @throws {CommandFailedError} if a unit would have no machine, because a real start would fail, too
 */
export async function printPlacementDryRun(
  context: CommandContext,
  { args, desiredState, destroy = [], options }: PlanRequest,
): Promise<void> {
  const client = context.connect();
  const submission = { ...options, args, desiredState };
  const { answer, storedOnly, loadedOnly } = await sendUnits(context, submission, (units) =>
    client.planUnits({ units, destroy }),
  );
  const named = answer.units.filter(({ name }) => !storedOnly.has(name));
  const { others } = answer;
  const stateOf = (name: string) => (loadedOnly.has(name) ? 'loaded' : desiredState);
  const { terminal } = context;
  const { output } = options;
  if (output === 'json' || output === 'yaml') {
    const print: (report: PlanReport) => void = await jsonOrYamlItemPrinter(terminal, output);
    for (const unit of destroy)
      print({ unit, result: 'destroyed', machines: [], reason: 'it is one too many' });
    for (const each of named) print(reportOf(each, stateOf(each.name)));
    for (const { unit, leaves, takes, reason } of others)
      print({ unit, result: 'moved', machines: takes, leaves, reason });
  } else {
    for (const name of destroy) {
      terminal.print(output === 'name' ? name : `Unit ${name} would be destroyed`);
    }
    const machineOf = machineLabeler(await client.machines());
    for (const each of named) {
      const text = withMachineLabels(textOf(each), machineOf);
      if (isPending(each)) terminal.printError(text);
      else terminal.print(output === 'name' ? each.name : text);
    }
    for (const each of output === 'name' ? [] : others) {
      terminal.print(withMachineLabels(otherText(each), machineOf));
    }
  }
  const unplaced = named.filter(isPending).length;
  if (unplaced > 0) {
    throw new CommandFailedError(`${unplaced} of ${named.length} units would be on no machine`);
  }
}

function isPending({ explanation: { status } }: Planned): boolean {
  return status !== 'placed';
}

function whyPending({ reason, machines }: Planned['explanation']): string {
  const refusals = summarizeRefusals(machines.filter(({ verdict }) => verdict === 'refuses'));
  return refusals === '' ? reason : `${reason}: ${refusals}`;
}

function textOf({ name, explanation }: Planned): string {
  const { status, reason, machines } = explanation;
  if (status !== 'placed') return `Unit ${name} would be on no machine: ${whyPending(explanation)}`;
  const taken = machines.filter(({ verdict }) => verdict === 'takes');
  const [first, ...others] = taken.length === 0 ? machines : taken;
  if (first === undefined) return `Unit ${name} would be on no machine: ${reason}`;
  const where = others.length === 0 ? first.machine : `${others.length + 1} machines`;
  if (taken.length === 0) return `Unit ${name} would stay on ${where}`;
  return `Unit ${name} would go to ${where}: ${first.reason}`;
}

/** Describes the move of a unit that the command line does not name. */
function otherText({ unit, leaves, takes, reason }: Other): string {
  const left = leaves.length === 0 ? '' : ` leave ${leaves.join(', ')}`;
  if (takes.length === 0) return `Unit ${unit} would${left}: ${reason}`;
  const gone = left === '' ? ' go to' : `${left} for`;
  return `Unit ${unit} would${gone} ${takes.join(', ')}: ${reason}`;
}

function reportOf({ name, explanation }: Planned, desiredState: 'loaded' | 'launched'): PlanReport {
  const { status, reason, machines } = explanation;
  if (status !== 'placed') {
    return { unit: name, result: 'pending', machines: [], reason: whyPending(explanation) };
  }
  const ids = machines.map(({ machine }) => machine);
  return { unit: name, result: desiredState, machines: ids, reason };
}

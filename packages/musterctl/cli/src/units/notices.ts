import { escapeControls } from '@muster/core/text/printable';
import { templateOrName } from '@muster/core/unit-file/unit-name';
import type { StickyPinsBody, UnitWriteResultBody } from '@muster/protocol/bodies';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { foldInstanceNames, groupInOrder, shortNameList } from '@muster/cli-base/output/fold-names';

interface ChangedUnit {
  readonly name: string;
  readonly result: string;
  readonly project?: string;
}

/** Prints a line for each project whose units a command has changed by hand. */
export function printManualChangeNotice(
  { terminal }: Pick<CommandContext, 'terminal'>,
  units: readonly ChangedUnit[],
): void {
  const changed = units.filter(
    ({ project, result }) =>
      project !== undefined && !['unchanged', 'conflict', 'absent'].includes(result),
  );
  for (const group of groupInOrder(changed, ({ project = '' }) => project)) {
    const names = shortNameList(group.map(({ name }) => name));
    const [belong, them] = group.length === 1 ? ['belongs', 'it'] : ['belong', 'them'];
    terminal.printError(
      `note: ${names} ${belong} to project ${group[0].project}. This change stays until the directory changes ${them}, or \`apply --reset\`.`,
    );
  }
}

/** Prints how a failed rolling update affects the units that were just written. */
export function printFailedChangeNotice(
  { terminal }: Pick<CommandContext, 'terminal'>,
  results: readonly UnitWriteResultBody[],
): void {
  const held = results.filter(
    ({ failedChange, result }) => failedChange !== undefined && result !== 'conflict',
  );
  const launched = held.filter(
    ({ desiredState, isRolling }) => desiredState === 'launched' && isRolling !== true,
  );
  const keyOf = (each: UnitWriteResultBody): string =>
    `${each.failedChange?.name} ${each.getsGoodFile}`;
  for (const group of groupInOrder(launched, keyOf)) {
    const [{ failedChange, getsGoodFile }] = group;
    // A restart with the same file is the usual way to repeat such a job.
    if (failedChange?.isOnce === true && getsGoodFile !== true) continue;
    const names = shortNameList(group.map(({ name }) => name));
    const s = group.length === 1 ? 's' : '';
    const effect =
      getsGoodFile === true
        ? `so ${names} get${s} the last working version`
        : `and ${names} run${s} with the failed file`;
    terminal.printError(`note: the change of ${failedChange?.name} has failed, ${effect}.`);
  }
}

/** Notes which units fall back to their last healthy version because of a move or drain. */
export function printLastHealthyVersionNotice(
  terminal: CommandContext['terminal'],
  { getGoodFile = [] }: { readonly getGoodFile?: readonly string[] },
): void {
  for (const unit of getGoodFile) {
    terminal.printError(
      `note: the change of ${templateOrName(unit)} has failed, so ${unit} gets the last working version on another machine.`,
    );
  }
}

/** Returns the `rolling` field for a wait request, or nothing if musterd may not support it. */
export function rollingWaitField(results: readonly UnitWriteResultBody[]): {
  readonly rolling?: boolean;
} {
  if (results.some(({ isRolling }) => isRolling === true)) return { rolling: true };
  return results.some(({ failedChange }) => failedChange !== undefined) ? { rolling: false } : {};
}

/** Prints the warnings that musterd returned for each unit. */
export function printUnitWarnings(
  { terminal }: CommandContext,
  units: readonly Pick<UnitWriteResultBody, 'name' | 'warnings'>[],
): void {
  for (const { name, warnings } of units)
    for (const warning of warnings) terminal.printError(`warning: ${name}: ${warning}`);
}

/**
 * Names the machines on which these units leave data when they are destroyed.
 * @param pins - the machines of sticky units, or null if they could not be read
 */
export function printLeftoverDataNotice(
  { terminal }: Pick<CommandContext, 'terminal'>,
  pins: StickyPinsBody['homes'] | null,
  units: readonly string[],
): void {
  const names = new Set(units);
  const left =
    pins?.filter(({ unit }) => names.has(unit)) ??
    units.map((unit) => ({ unit, machine: 'the machine', hostname: null }));
  for (const group of groupInOrder(left, ({ machine }) => machine)) {
    const [{ machine, hostname }] = group;
    const list = foldInstanceNames(group.map(({ unit }) => unit)).join(', ');
    const note = `note: any data of ${list} stay on ${hostname ?? machine}, and a unit of the same name returns to them`;
    terminal.printError(escapeControls(note));
  }
}

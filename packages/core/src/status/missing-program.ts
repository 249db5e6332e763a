import type { ClusterSnapshot } from '../interfaces/cluster-view.ts';
import { execFailedExitStatus } from '../model/exit-status.ts';
import type { UnitState } from '../model/unit-state.ts';
import { optionValues, tryParseUnitFile } from '../unit-file/parser.ts';
import { isActive } from './activity.ts';

/** Whether a copy has ended with 203/EXEC, even if systemd is going to try again. */
export function cannotExecuteProgram(state: UnitState): boolean {
  return !isActive(state) && state.exit?.status === execFailedExitStatus;
}

/**
 * Names the program behind a 203/EXEC, without its arguments, which may be secret. systemd reports
 * only the option, so several lines of it give `a or b`. Null if the unit file has no such line.
 */
export function missingProgramOf(
  { files }: Pick<ClusterSnapshot, 'files'>,
  { hash, exit }: UnitState,
): string | null {
  const file = tryParseUnitFile(files.get(hash) ?? null) ?? { options: [] };
  const programs = optionValues(file, 'Service', exit?.option ?? 'ExecStart').flatMap((command) => {
    const [, , quoted, plain] = /^[-@:+!|]*(?:(["'])(.*?)\1|(\S+))/.exec(command) ?? [];
    return quoted ?? plain ?? [];
  });
  return [...new Set(programs)].join(' or ') || null;
}

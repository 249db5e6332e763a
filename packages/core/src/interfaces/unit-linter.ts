import type { SystemdFinding } from '../unit-file/systemd-findings.ts';

/**
 * Checks unit files with systemd, for additional warnings. There are none where systemd is missing.
 */
export interface UnitLinter {
  /**
   * Never rejects, but may take seconds for many files.
   * @param files - the text of each unit file, by unit
   * @returns what systemd would ignore or refuse, by unit; units without findings are omitted
   */
  lint(files: ReadonlyMap<string, string>): Promise<ReadonlyMap<string, readonly SystemdFinding[]>>;
}

import type { SystemdFinding } from '../unit-file/systemd-findings.ts';

/**
 * Checks unit files with systemd, for additional warnings. There are none where systemd is missing.
 */
export interface UnitLinter {
  /**
   * Never rejects. It may take seconds for many files.
   * @param files - unit → text
   * @returns unit → what systemd would ignore or refuse; units without findings are missing
   */
  lint(files: ReadonlyMap<string, string>): Promise<ReadonlyMap<string, readonly SystemdFinding[]>>;
}

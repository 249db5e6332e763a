import { parseUnitName } from '../unit-file/unit-name.ts';

/* The web UI imports this file, so it must need nothing from Node. */

export function backupUnitsOf(unit: string): { readonly job: string; readonly timer: string } {
  const stem = `${parseUnitName(unit).stem.replace('@', '-')}-backup`;
  return { job: `${stem}.service`, timer: `${stem}.timer` };
}

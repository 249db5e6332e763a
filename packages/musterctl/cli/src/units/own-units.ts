import { readFileSync } from 'node:fs';
import { tryOrNull } from '@muster/core/runtime/errors';
import { isUnitType, parseUnitName } from '@muster/core/unit-file/unit-name';

/**
 * Returns the systemd units that this process runs in. The program must not wait for them: a unit
 * whose `ExecStopPost=` runs `musterctl destroy` on itself ends only after musterctl.
 */
export function unitsOfThisProcess(): ReadonlySet<string> {
  // Without cgroups there is no systemd unit that could be waiting for this process.
  return tryOrNull(() => parseCgroupUnits(readFileSync('/proc/self/cgroup', 'utf8'))) ?? new Set();
}

/** Extracts unit names from /proc/PID/cgroup, whose lines are `ID:CONTROLLERS:PATH`. */
export function parseCgroupUnits(text: string): ReadonlySet<string> {
  const parts = text.split('\n').flatMap((line) => line.split(':').slice(2).join(':').split('/'));
  // systemd escapes cgroup names with a leading `_` if they could clash with kernel files.
  const names = parts.map((part) => part.replace(/^_/, ''));
  return new Set(names.filter((name) => isUnitType(parseUnitName(name).type)));
}

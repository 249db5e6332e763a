import { isDeepStrictEqual } from 'node:util';
import { hasAutoPort } from './auto-port.ts';
import { hashUnitFile } from './parser.ts';
import type { UnitFile, UnitOption } from './parser.ts';

/** An option that differs between two versions of a unit file. */
interface ChangedOption {
  readonly section: string;
  readonly name: string;
  /** The old values as written, including empty ones. Empty if the old file lacks the option. */
  readonly before: string[];
  /** The new values. They equal `before` if the option has only moved within its section. */
  readonly after: string[];
  readonly needsRestart: boolean;
}

/**
 * Whether a unit that runs has to be restarted for this change of its file. It need not be for
 * `[X-Fleet]` (except `OnPartition=` and `Ports=auto`), `[X-Together]`, `[Install]`,
 * `Description=` and `Documentation=`.
 *
 * The order of sections does not count. The order of options in a section does, because they can
 * override each other (`TimeoutSec=`, `TimeoutStopSec=`) or form one list (`ListenStream=`,
 * `ListenDatagram=`).
 */
export function needsRestart(before: UnitFile, after: UnitFile): boolean {
  return runtimeOptionsHash(before) !== runtimeOptionsHash(after);
}

/**
 * Whether a reload and a start apply this change without a restart, which would reach the members
 * of a slice or a target. systemd evaluates conditions only for a unit that is down.
 */
export function isChangedInPlace(unit: string, before: UnitFile, after: UnitFile): boolean {
  if (!/\.(?:slice|target)$/.test(unit)) return false;
  return !changedOptions(before, after).some(({ name }) => /^(?:Condition|Assert)/.test(name));
}

/** `Ports=auto` sets $PORT, so it needs a restart. Other `Ports=` values only affect placement. */
const autoOption = { section: 'X-Fleet', name: 'Ports', value: 'auto' };

/** Returns a hash that changes exactly if the change of the file needs a restart. */
export function runtimeOptionsHash(file: UnitFile): string {
  const options = runtimeOptions(file);
  return hashUnitFile({ options: hasAutoPort(file) ? [...options, autoOption] : options });
}

/**
 * Returns the options that differ, in the order of the new file, and then those that were removed.
 * If only the order of options makes a restart necessary, the first one that has moved is included.
 * So one of the results needs a restart exactly if the whole change does.
 */
export function changedOptions(before: UnitFile, after: UnitFile): ChangedOption[] {
  const all = new Map<string, ChangedOption>();
  const changesAuto = hasAutoPort(before) !== hasAutoPort(after);
  const entryOf = (option: UnitOption): ChangedOption => {
    const { section, name } = option;
    const restarts = isForRuntime(option) || (changesAuto && keyOf(option) === keyOf(autoOption));
    const empty = { section, name, before: [], after: [], needsRestart: restarts };
    return all.getOrInsertComputed(keyOf(option), () => empty);
  };
  for (const option of after.options) entryOf(option).after.push(option.value);
  for (const option of before.options) entryOf(option).before.push(option.value);
  const changed = [...all.values()].filter((each) => !isDeepStrictEqual(each.before, each.after));
  if (changed.some((each) => each.needsRestart)) return changed;
  const oldOrder = runtimeOptions(before).map(keyOf);
  const moved = runtimeOptions(after).find((option, i) => keyOf(option) !== oldOrder[i]);
  return moved === undefined ? changed : [...changed, entryOf(moved)];
}

function keyOf({ section, name }: UnitOption): string {
  return `[${section}]${name}`;
}

/** Returns the options that affect the running unit, stably sorted by section. */
function runtimeOptions({ options }: UnitFile): UnitOption[] {
  return options
    .filter(isForRuntime)
    .sort((a, b) => Number(a.section > b.section) - Number(a.section < b.section));
}

function isForRuntime({ section, name }: UnitOption): boolean {
  // For `OnPartition=stop` muster adds a dependency and an environment variable to the unit.
  if (section === 'X-Fleet') return name === 'OnPartition';
  if (section === 'Unit') return name !== 'Description' && name !== 'Documentation';
  return section !== 'Install' && section !== 'X-Together';
}

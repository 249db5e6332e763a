import { isSystemdTrue, lastOption } from './parser.ts';
import type { UnitFile } from './parser.ts';

const refusals = ['RefuseManualStart', 'RefuseManualStop'] as const;

/** Returns the `RefuseManual…=` options that are set. They also block muster's starts and stops. */
export function findRefuseManual(file: UnitFile): readonly string[] {
  return refusals.filter((option) => isSystemdTrue(lastOption(file, 'Unit', option)));
}

/** Warns of options that muster overrides, or that work against it. */
export function overriddenOptionWarnings(file: UnitFile): string[] {
  const overruled = findRefuseManual(file).map(
    (option) => `${option}= has no effect: muster has to start and stop the unit itself`,
  );
  if (!isSystemdTrue(lastOption(file, 'Unit', 'StopWhenUnneeded'))) return overruled;
  const unneeded =
    'with StopWhenUnneeded= systemd stops the unit right after its start, unless another unit on the machine needs it: load it instead of starting it';
  return [...overruled, unneeded];
}

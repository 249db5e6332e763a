import { tryParseUnitFile, refuseManualOptions } from '@muster/core';
import { addLeaseBinding, leaseBindingHeader } from './lease-binding.ts';
import { addPortFile, portFileHeader } from './port-files.ts';
import { addOnceGuardLines, onceGuardHeader } from './run-marks.ts';

const manualJobsHeader = '\n# Added by muster: it has to start and stop this unit itself.\n';

/** Returns what follows the first line of a unit file: the original text and what muster adds. */
export function addMusterLines(name: string, text: string, guardDirectory: string): string {
  const gated = addOnceGuardLines(name, allowManualJobs(text), guardDirectory);
  return addLeaseBinding(name, addPortFile(name, gated, guardDirectory), guardDirectory);
}

/** Returns the original text, without the lines that `addMusterLines` adds. */
export function stripMusterLines(composed: string): string {
  const lastFirst = [leaseBindingHeader, portFileHeader, onceGuardHeader, manualJobsHeader];
  return lastFirst.reduce((text, header) => {
    const end = text.lastIndexOf(header);
    return end < 0 ? text : text.slice(0, end);
  }, composed);
}

/**
 * Adds lines that override `RefuseManualStop=` and `RefuseManualStart=`. With these options systemd
 * would refuse all jobs of muster, and the unit could never be removed from the machine.
 */
function allowManualJobs(text: string): string {
  // Most units do not have these options and need not be parsed.
  if (!text.includes('RefuseManual')) return text;
  const lines = refuseManualOptions(tryParseUnitFile(text) ?? { options: [] }).map(
    (option) => `${option}=no\n`,
  );
  return lines.length === 0 ? text : `${text}${manualJobsHeader}[Unit]\n${lines.join('')}`;
}

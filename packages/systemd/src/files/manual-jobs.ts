import { parseIfValid, refusedManualJobs } from '@muster/core';

const additionBegins = '\n# Added by muster: it has to start and stop this unit itself.\n';

/**
 * Adds lines that override `RefuseManualStop=` and `RefuseManualStart=`. With these options systemd
 * would refuse all jobs of muster, and the unit could never be removed from the machine.
 */
export function allowManualJobs(text: string): string {
  // Most units do not have these options and need not be parsed.
  if (!text.includes('RefuseManual')) return text;
  const lines = refusedManualJobs(parseIfValid(text) ?? { options: [] }).map(
    (option) => `${option}=no\n`,
  );
  return lines.length === 0 ? text : `${text}${additionBegins}[Unit]\n${lines.join('')}`;
}

/** Returns the text without the lines that `allowManualJobs` adds. */
export function withoutManualJobs(composed: string): string {
  const end = composed.lastIndexOf(additionBegins);
  return end < 0 ? composed : composed.slice(0, end);
}

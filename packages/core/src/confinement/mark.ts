import type { UnitOption } from '../unit-file/parser.ts';

/** The version of the rules and the sandbox. An agent refuses units with a version it lacks. */
export const confinementVersion = 1;

/** The parsed line `Confined=shop 1` in `[X-Muster]`, which marks a unit file as confined. */
interface ConfinementMark {
  /** The confined project, or '' if the line is malformed. */
  readonly project: string;
  /** The `confinementVersion` of the text, or 0 if the line is malformed. */
  readonly version: number;
}

export function confinementMarkOption(project: string): UnitOption {
  return { section: 'X-Muster', name: 'Confined', value: `${project} ${confinementVersion}` };
}

/**
 * Returns the `Confined=` mark of a normalised text, or null. It scans without parsing, so that a
 * corrupt text still counts as confined. The mark is only a claim, which `verifyConfinedText`
 * verifies.
 */
export function readConfinedMark(text: string): ConfinementMark | null {
  if (!text.includes('[X-Muster]\n')) return null;
  let isInside = false;
  for (const line of text.split('\n')) {
    if (line.startsWith('[')) isInside = line === '[X-Muster]';
    if (!isInside || !line.startsWith('Confined=')) continue;
    const [, project = '', version = 0] = /^Confined=([a-z0-9-]{1,63}) (\d{1,6})$/.exec(line) ?? [];
    return { project, version: Number(version) };
  }
  return null;
}

import { parseIfValid } from '../unit-file/parser.ts';
import { confineUnit } from './confine-unit.ts';
import { confinementVersion, readMark } from './mark.ts';
import { refuseUnit } from './refusal.ts';
import type { Refusal } from './refusal.ts';
import { sandboxLimitsIn } from './sandbox.ts';

/**
 * Verifies a stored confined text without the project's limits record. The text passes only if
 * confining it again gives the same bytes. An unmarked text is refused, so call `readMark` first.
 */
export function checkMarkedText(name: string, text: string): readonly Refusal[] {
  const mark = readMark(text);
  if (mark !== null && mark.version > confinementVersion) {
    const message = `its sandbox has version ${mark.version}, and this musterd knows ${confinementVersion}: upgrade muster on this machine`;
    return [refuseUnit(name, 'confined-mark', message)];
  }
  if (mark?.version === confinementVersion) {
    const limits = sandboxLimitsIn(mark.project, parseIfValid(text) ?? { options: [] });
    const again = confineUnit(name, text, { ...limits, hosts: null }, null);
    if (again.text === null || again.text === text) return again.refusals;
  }
  const message = 'its sandbox or its mark is not as muster writes it: apply the project again';
  return [refuseUnit(name, 'confined-mark', message)];
}

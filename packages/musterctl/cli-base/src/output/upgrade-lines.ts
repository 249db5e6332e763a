import { escapeControls } from '@muster/core/text/printable';
import type { ClusterProblemsBody } from '@muster/protocol/bodies';

/** Returns the lines of `musterctl status` about an upgrade that is not finished. */
export function upgradeLines(waitsFor: ClusterProblemsBody['upgradeWaitsFor'] = []): string[] {
  return waitsFor
    .flatMap(({ text, remedy }) => [`  The upgrade of muster waits for ${text}.`, `    ${remedy}`])
    .map(escapeControls);
}

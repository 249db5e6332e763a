import { escapeControls } from '@muster/core/text/printable';
import type { ClusterProblemsBody } from '@muster/protocol/bodies';

export type MissingItems = ClusterProblemsBody['notSetUp'];

/** Returns the line of `musterctl status` about the things that are not set up, if there are any. */
export function notSetUpLine(items: MissingItems): string[] {
  const titles = items.filter(({ isDismissed }) => !isDismissed).map(({ title }) => title);
  if (titles.length === 0) return [];
  return [escapeControls(`  Not set up: ${titles.join(', ')}. See: musterctl cluster checklist`)];
}

/** Lists each item with its command. */
export function checklistLines(items: MissingItems): string[] {
  if (items.length === 0) return [];
  const lines = items.map(({ title, remedy, isDismissed }) =>
    escapeControls(`  ${title}${isDismissed ? ' (dismissed)' : ''}: ${remedy}`),
  );
  return ['Not set up:', ...lines];
}

import { currentFileOf, unitsTiedTo } from '@muster/core/data/directories';
import { lastOption, optionValues } from '@muster/core/unit-file/parser';
import { inspectUnitDirectories } from '@muster/project-files/directory/read-directory';
import { linesOf } from './merge-lines.ts';
import type { TemplateRequest } from './stack-templates.ts';

/** The template's values that are lines with mounts. */
export const mountValueNames = ['volumes', 'temporaryVolumes', 'readOnlyMount'];

/**
 * Leaves out the new lines about data for which the folder `units` has its own. One backup covers
 * all units that `MachineOf=` ties together, and podman takes one mount for each path.
 */
export function withoutOwnDataLines(old: TemplateRequest, next: TemplateRequest): TemplateRequest {
  const { units } = inspectUnitDirectories(['units'], {});
  const texts = units.map(({ name, text }) => ({ name, text: text ?? '' }));
  const all = {
    units: new Map(texts.map(({ name, text }) => [name, { hash: text }])),
    files: new Map(texts.map(({ text }) => [text, text])),
  };
  const web = `${next.project}-web${all.units.has(`${next.project}-web@.service`) ? '@' : ''}.service`;
  const hasOwnBackup = unitsTiedTo(all, web).some(
    (name) => lastOption(currentFileOf(all, name), 'X-Fleet', 'Backup') !== null,
  );
  const mounts = ['Volume', 'Mount', 'Tmpfs'].flatMap((option) =>
    optionValues(currentFileOf(all, web), 'Container', option).map((each) => `${option}=${each}`),
  );
  const pathOf = (line: string) => /^.*[:=](\/[^:,]*?)\/?(?:[:,]|$)/.exec(line)?.[1];
  const isTaken = (line: string): boolean =>
    mounts.some((own) => own !== line && pathOf(own) === pathOf(line));

  const values = { ...next.values };
  if (hasOwnBackup && !old.values['backup']) values['backup'] = false;
  for (const name of mountValueNames.filter((each) => values[each])) {
    const had = linesOf(String(old.values[name]));
    const lines = linesOf(String(values[name]));
    values[name] = lines.filter((line) => had.includes(line) || !isTaken(line)).join('\n');
  }
  return { ...next, values };
}

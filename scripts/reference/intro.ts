import { readFileSync } from 'node:fs';

/**
 * Returns a file of `intros/` with its placeholders replaced by the parts of their names. A
 * placeholder is a line `<!-- NAME -->`, or `{{NAME}}` within a line.
 */
export function fillIntro(page: string, parts: Readonly<Record<string, string | number>>): string {
  const path = `scripts/reference/intros/${page}`;
  const unused = new Set(Object.keys(parts));
  const text = readFileSync(path, 'utf8')
    .replace(/^<!-- (\w+) -->$/gm, (_, name: string) => {
      if (!unused.delete(name)) throw new Error(`${path}: ${name} is unknown, or occurs twice`);
      return String(parts[name]);
    })
    .replace(/\{\{(\w+)\}\}/g, (_, name: string) => {
      if (parts[name] === undefined) throw new Error(`${path}: ${name} is unknown`);
      unused.delete(name);
      return String(parts[name]);
    });
  if (unused.size > 0) throw new Error(`${path} lacks a place for ${[...unused].join(', ')}`);
  // An introduction's links work in its own folder. In the manual, they have to stay inside it.
  return text
    .replaceAll('](../../../docs/reference/generated/', '](')
    .replaceAll('](../../../docs/reference/', '](../')
    .replaceAll('](../../../docs/', '](../../');
}

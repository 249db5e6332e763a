// The pages about what musterd serves and reads. Each is a file of `intros/`, whose placeholders
// are replaced with text from the code.
import { readFileSync } from 'node:fs';
import { apiParts } from './api-page.ts';
import { configurationParts } from './configuration-page.ts';
import { eventParts } from './events-page.ts';
import { metricParts } from './metrics-page.ts';
import { problemParts } from './problems-page.ts';

/** Returns the text of each page by its file name. */
export async function serverPages(): Promise<Record<string, string>> {
  const pages = {
    'api.md': apiParts(),
    'configuration.md': configurationParts(),
    'events.md': eventParts(),
    'metrics.md': await metricParts(),
    'problems.md': problemParts(),
  };
  return Object.fromEntries(
    Object.entries(pages).map(([name, parts]) => [name, fill(name, parts)]),
  );
}

/** Replaces each line `<!-- NAME -->` of an introduction with the part of that name. */
function fill(page: string, parts: Readonly<Record<string, string>>): string {
  const path = `scripts/reference/intros/${page}`;
  const unused = new Set(Object.keys(parts));
  const text = readFileSync(path, 'utf8')
    // An introduction's links work in its own folder. In the manual, they have to stay inside it.
    .replaceAll('](../../../docs/reference/generated/', '](')
    .replaceAll('](../../../docs/reference/', '](../')
    .replaceAll('](../../../docs/', '](../../')
    .replace(/^<!-- (\w+) -->$/gm, (_, name: string) => {
      if (!unused.delete(name)) throw new Error(`${path}: ${name} is unknown, or occurs twice`);
      return parts[name] ?? '';
    });
  if (unused.size > 0) throw new Error(`${path} lacks a place for ${[...unused].join(', ')}`);
  return text;
}

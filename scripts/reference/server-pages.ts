// The pages about what musterd serves and reads. Each is a file of `intros/`, whose placeholders
// are replaced with text from the code.
import { apiParts } from './api-page.ts';
import { configurationParts } from './configuration-page.ts';
import { eventParts } from './events-page.ts';
import { fillIntro } from './intro.ts';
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
    Object.entries(pages).map(([name, parts]) => [name, fillIntro(name, parts)]),
  );
}

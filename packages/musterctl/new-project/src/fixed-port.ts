import { existsSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { readIfPresent } from './application-files.ts';

/** Where a Node.js program usually opens its port, or reads its settings. */
const folders = ['.', 'src', 'bin', 'server', 'app', 'config', 'src/config', 'lib'];

/** Returns a warning if the program listens on a number, and nothing near it reads `$PORT`. */
export function findFixedPort(startCommand: string): string[] {
  const sources = folders
    .filter((folder) => existsSync(folder) && statSync(folder).isDirectory())
    .flatMap((folder) =>
      readdirSync(folder, { withFileTypes: true }).map((entry) => ({ folder, entry })),
    )
    .filter(
      ({ entry }) =>
        entry.isFile() && /^(?:www|(?!.*\b(?:test|spec)\b).*\.[cm]?[jt]s)$/.test(entry.name),
    )
    .map(({ folder, entry }) => join(folder, entry.name))
    .map((path) => ({ path, text: readIfPresent(path) ?? '' }));
  const readsPort = /\$\{?PORT\b|\benv\.PORT\b|['"]PORT['"]|\bPORT\b.*= process\.env\b/;
  if ([startCommand, ...sources.map(({ text }) => text)].some((text) => readsPort.test(text)))
    return [];

  for (const { path, text } of sources) {
    const port = text.includes('.listen(')
      ? /(?:\.listen\(\s*|\bport\s*[=:]\s*)(\d{2,5})\b/i.exec(text)
      : null;
    if (port === null) continue;
    const line = text.slice(0, port.index).split('\n').length;
    return [
      `${path}:${line} listens on the fixed port ${port[1]}, so the health check will fail. Write "process.env.PORT ?? ${port[1]}" there.`,
    ];
  }
  return [];
}

// Writes the generated part of the manual. With --check, it only compares it with the files.
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { commandPages } from './command-pages.ts';
import { sandboxOptionsPage } from './sandbox-options-page.ts';
import { serverPages } from './server-pages.ts';
import { unitOptionsPage } from './unit-options-page.ts';

const folder = 'docs/reference/generated';
const notice = '<!-- `npm run docs` generates this page from the code. Do not edit it. -->\n\n';

async function main(): Promise<void> {
  const pages = Object.entries({
    ...(await commandPages()),
    ...(await serverPages()),
    'unit-options.md': unitOptionsPage(),
    'sandbox-options.md': sandboxOptionsPage(),
  }).map(([name, text]) => ({ name, path: `${folder}/${name}`, text: notice + text }));
  mkdirSync(folder, { recursive: true });
  if (!process.argv.includes('--check')) {
    for (const { path, text } of pages) writeFileSync(path, text);
    return;
  }
  const stale = pages.filter(
    ({ path, text }) => !existsSync(path) || readFileSync(path, 'utf8') !== text,
  );
  const extra = readdirSync(folder).filter((file) => !pages.some(({ name }) => name === file));
  const problems = [
    ...stale.map(({ path }) => `${path} is stale: run "npm run docs"\n`),
    ...extra.map((name) => `${folder}/${name} is not generated: delete it\n`),
  ];
  process.stderr.write(problems.join(''));
  if (problems.length > 0) process.exitCode = 1;
}

void main();

// needs: caddy
import { spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { get } from 'node:http';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { text } from 'node:stream/consumers';
import { writeFiles } from '@muster/project-files/testing/write-files';
import type { Files } from '@muster/project-files/testing/write-files';
import { fillTemplateText } from './stack-templates.ts';
import type { TemplateValues } from './stack-templates.ts';

const template = readFileSync(
  path.join(import.meta.dirname, '../templates/static/units/Caddyfile'),
  'utf8',
);
let root: string;
let caddy: ChildProcess;

async function serve(values: TemplateValues, files: Files): Promise<void> {
  root = mkdtempSync(path.join(tmpdir(), 'muster-static-'));
  writeFiles(`${root}/site`, files);
  const config = fillTemplateText(template, { project: 'shop', host: 'shop.test', values });
  writeFileSync(
    `${root}/Caddyfile`,
    config.replace('root * /srv/shop', `bind unix/${root}/socket\nroot * ${root}/site`),
  );

  const env = { PATH: process.env['PATH'], HOME: root, PORT: '8080' };
  caddy = spawn('caddy', ['run', '--config', `${root}/Caddyfile`], { env });
  let log = '';
  await new Promise<void>((resolve, reject) => {
    caddy.once('exit', () => reject(new Error(log)));
    caddy.stderr?.on('data', (piece) => {
      log += piece;
      if (log.includes('serving initial configuration')) resolve();
    });
  });
}

async function ask(url: string, accept = '*/*'): Promise<string> {
  const request = get({ socketPath: `${root}/socket`, path: url, headers: { accept } });
  const [response] = await once(request, 'response');
  return `${response.statusCode} ${await text(response)}`.trim();
}

afterEach(async () => {
  if (caddy.kill('SIGKILL')) await once(caddy, 'exit');
  rmSync(root, { recursive: true });
});

const site = {
  'index.html': 'home',
  'about.html': 'about',
  'blog/index.html': 'blog',
  'assets/a.js': 'script',
  LICENSE: 'licence',
};

test('a single-page application gets deep links, and a missing asset stays a 404', async () => {
  await serve({ fallback: 'index.html' }, site);
  expect(await ask('/')).toBe('200 home');
  expect(await ask('/about')).toBe('200 about');
  expect(await ask('/blog/')).toBe('200 blog');
  expect(await ask('/LICENSE')).toBe('200 licence');
  expect(await ask('/assets/a.js')).toBe('200 script');
  expect(await ask('/orders/7')).toBe('200 home');
  expect(await ask('/users/a.b', 'text/html')).toBe('200 home');
  expect(await ask('/assets/b.js')).toBe('404');
});

test('a site without index.html gets its fallback at the top too', async () => {
  await serve({ fallback: '200.html' }, { '200.html': 'shell' });
  expect(await ask('/')).toBe('200 shell');
});

test("a site of many pages answers an unknown path with the site's own 404 page", async () => {
  await serve({}, { ...site, '404.html': 'sorry' });
  expect(await ask('/about')).toBe('200 about');
  expect(await ask('/orders/7', 'text/html')).toBe('404 sorry');
});

test('a site that was built for a path is served there, and at the top', async () => {
  await serve({ base: '/todo', fallback: 'index.html' }, site);
  expect(await ask('/')).toBe('200 home');
  expect(await ask('/todo/assets/a.js')).toBe('200 script');
  expect(await ask('/todo/orders/7')).toBe('200 home');
});

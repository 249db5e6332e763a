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
import { unlistedFilesMatcher } from './public-paths.ts';
import { fillTemplateText } from './stack-templates.ts';
import type { TemplateValues } from './stack-templates.ts';

const templates = path.join(import.meta.dirname, '../templates');
const caddyfiles = { static: 'static/units/Caddyfile', php: 'php/units/server/Caddyfile' };
let root: string;
let caddy: ChildProcess;

async function serve(
  values: TemplateValues,
  files: Files,
  stack: keyof typeof caddyfiles = 'static',
): Promise<void> {
  root = mkdtempSync(path.join(tmpdir(), 'muster-static-'));
  writeFiles(`${root}/site`, files);
  const template = readFileSync(`${templates}/${caddyfiles[stack]}`, 'utf8');
  const config = fillTemplateText(template, { project: 'shop', host: 'shop.test', values });
  const documents = `${root}/site${'public/index.php' in files ? '/public' : ''}`;
  writeFileSync(
    `${root}/Caddyfile`,
    config.replace(/root \* .*/, `bind unix/${root}/socket\nroot * ${documents}`),
  );

  const forPhp = { PRIVATE_PATHS: '/composer.*', CACHE_DIRECTORY: root };
  const env = { PATH: process.env['PATH'], HOME: root, PORT: '8080', ...forPhp };
  const script = `${templates}/parts/htaccess/units/scripts/htaccess.sh`;
  const command = ['caddy', 'run', '--config', `${root}/Caddyfile`];
  caddy = spawn('bash', [script, `${root}/site`, ...command], { env });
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

const restricted = { unlistedFiles: unlistedFilesMatcher };

/** Returns those of the URLs whose response has the content of a file. */
async function servedOf(urls: readonly string[]): Promise<string[]> {
  const answers = await Promise.all(urls.map((url) => ask(url)));
  return urls.filter((_, index) => answers[index] === '200 content');
}

function filesAt(urls: readonly string[]): Files {
  return Object.fromEntries(urls.map((url) => [decodeURIComponent(url).slice(1), 'content']));
}

describe.each(['static', 'php'] as const)('the folder of a %s site', (stack) => {
  test('serves pages and assets, and no dumps or configuration', async () => {
    const open = ['/a.html', '/b/c.JPG', '/robots.txt', '/b/feed.xml', '/.well-known/assetlinks'];
    const hidden = [
      '/dump.sql',
      '/b/config.ini',
      '/config.json',
      '/db.php.bak',
      '/keys.txt',
      '/id',
    ];
    await serve(restricted, { ...filesAt([...open, ...hidden]), 'index.php': '' }, stack);

    const disguised = ['/dump.sql/', '/dump.sql/.', '/.well-known/../dump.sql', '/dump%2Esql'];
    expect(await servedOf([...open, ...hidden, ...disguised])).toEqual(open);
    expect(await ask('/dump.sql')).toBe('404');
  });

  test('serves nothing of a folder that its .htaccess closes', async () => {
    const closing = {
      new: 'Require all denied',
      'old/deep': '\ufeffDeny  from All\r\nAllow from 192.0.2.7\r\n',
      both: '<IfModule mod_authz_core.c>\n\tRequire all denied\n</IfModule>',
      files: '<Files "*">\nRequire all denied\n</Files>',
      staff: 'Require valid-user\n<Files ajax.php>\nAllow from all\n</Files>',
      order: 'Order allow,deny',
      rewritten: 'RewriteEngine On\nRewriteRule .* - [F,L]',
      images: 'Require all denied\n<Files *.png>\nRequire all granted\n</Files>',
      'a "b" {$HOME}\n(图片)': 'deny from all',
    };
    const others = {
      old: '# Require all denied',
      newer: '<FilesMatch "\\.ini$">\n<IfModule a>\nDeny from all\n</IfModule>\n</FilesMatch>',
      dots: '<Files ".*">\nRequire all denied\n</Files>',
      bots: 'RewriteCond %{HTTP_USER_AGENT} bot\nRewriteRule .* - [F]',
      allowed: 'Order allow,deny\nAllow from all',
      reads: '<LimitExcept GET>\nRequire all denied\n</LimitExcept>',
    };
    const pagesIn = (folders: object) =>
      Object.keys(folders).map((folder) => encodeURI(`/${folder}/sub/a.html`));
    const rules = Object.entries({ ...closing, ...others }).map(([folder, text]) => [
      `${folder}/.htaccess`,
      text,
    ]);
    const pages = [...pagesIn(closing), '/images/a.png', ...pagesIn(others)];
    await serve(restricted, { ...filesAt(pages), ...Object.fromEntries(rules) }, stack);

    const disguised = ['//new/sub/a.html', '/old/../new/sub/a.html', '/new/sub/a'];
    expect(await servedOf([...pages, ...disguised])).toEqual(['/images/a.png', ...pagesIn(others)]);
    expect(await ask('/new/sub/a.html')).toBe('404');
    expect(await ask('/new/script.php')).toBe('404');
  });
});

test('the folders of a PHP site with "public" are relative to that', async () => {
  const deny = 'Require all denied';
  const pages = filesAt(['/public/a.html', '/public/b/a.html']);
  const files = { ...pages, 'public/index.php': '', '.htaccess': deny, 'public/b/.htaccess': deny };
  await serve(restricted, files, 'php');
  expect(await servedOf(['/a.html', '/b/a.html'])).toEqual(['/a.html']);
});

test('a restricted site keeps its short URLs and its own 404 page', async () => {
  await serve(restricted, { ...site, '404.html': 'sorry' });
  expect(await ask('/')).toBe('200 home');
  expect(await ask('/about')).toBe('200 about');
  expect(await ask('/blog/')).toBe('200 blog');
  expect(await ask('/LICENSE')).toBe('404 sorry');
});

import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { repository } from '@muster/lab/packages';

const viteVersion = '6.4.1';
const workshop = `${repository}/test-results/bench/vite-${viteVersion}`;
const vite = `${workshop}/node_modules/vite/bin/vite.js`;

/** The page loads one chunk after 300 ms, and another when `window.more()` is called. */
const sources = (version: string): Record<string, string> => ({
  'index.html': `<!doctype html><link rel="icon" href="data:,"><h1></h1><script type="module" src="/main.js"></script>`,
  'style.css': `h1::after { content: '${version}' }`,
  'main.js': `import './style.css';
    window.more = () => import('./more.js').then((chunk) => chunk.default);
    window.shown = new Promise((done) => setTimeout(done, 300))
      .then(() => import('./view.js'))
      .then((chunk) => (document.querySelector('h1').textContent = chunk.default));`,
  'view.js': `export default '${version}';`,
  'more.js': `export default 'more of ${version}';`,
});

/** The server forbids caching, so that each page load needs all its files, like a first visit. */
const server = (version: string, checkStatus: number): string => `
  const types = { html: 'text/html', js: 'text/javascript', css: 'text/css' };
  require('node:http').createServer((request, response) => {
    const send = (status, body, type = 'text/plain') =>
      response.writeHead(status, { 'content-type': type, 'cache-control': 'no-store' }).end(body);
    if (request.url === '/up') return send(${checkStatus}, '${version}');
    if (request.url === '/crash') return process.exit(1);
    if (request.url === '/upload') {
      let bytes = 0;
      return request.on('data', (piece) => (bytes += piece.length)).on('end', () => send(200, '' + bytes));
    }
    const path = request.url === '/' ? '/index.html' : request.url;
    require('node:fs').readFile(__dirname + path, (error, body) =>
      error ? send(404, '') : send(200, body, types[path.split('.').pop()]),
    );
  }).listen(process.env.PORT);`;

/** Installs Vite outside of the repository's dependencies, unless an earlier run has. */
export function installVite(): void {
  if (existsSync(vite)) return;
  mkdirSync(workshop, { recursive: true });
  writeFileSync(join(workshop, 'package.json'), '{}');
  const install = ['install', '--ignore-scripts', '--prefix', workshop, `vite@${viteVersion}`];
  const env = { ...process.env, NODE_EXTRA_CA_CERTS: process.env['BENCH_CA_CERTS'] };
  execFileSync('npm', install, { cwd: workshop, env, stdio: ['ignore', 'ignore', 'inherit'] });
}

/** Builds one version of the site with its server into a folder, whose content it replaces. */
export function buildSite(folder: string, version: string, isHealthy: boolean): void {
  const source = `${folder}-source`;
  mkdirSync(source, { recursive: true });
  for (const [name, text] of Object.entries(sources(version)))
    writeFileSync(join(source, name), text);
  const build = [vite, 'build', source, '--outDir', folder, '--emptyOutDir', '--logLevel=error'];
  execFileSync(process.execPath, build);
  writeFileSync(join(folder, 'server.cjs'), server(version, isHealthy ? 200 : 500));
}

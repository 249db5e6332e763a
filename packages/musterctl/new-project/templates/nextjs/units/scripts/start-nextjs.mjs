// Starts the standalone server of Next.js that is in the working directory.
//
// Next.js keeps revalidations in memory, so a new process would serve the pages of the build again,
// however old they are. This script lets it render them anew first. It stores nothing, and so also
// works on another machine and after an undo. RENDER_AT_START=all or none overrides its choice of pages.
//
// This relies on internals of Next.js 14 to 16. The documented way, a cacheHandler that starts empty,
// turns listed paths into 404s (vercel/next.js#67771), and pages that only the build can render into 500s.
import fs from 'node:fs';
import http from 'node:http';
import os from 'node:os';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';

/** The standalone output. In a workspace, the application is a folder below it. */
const output = process.argv[2] ?? '/srv/my-app';
const holdAllRequestsMs = 10_000;
const renderTimeoutMs = 30_000;
const secondPassAfterMs = 60_000;
const parallelRenders = 4;

/**
 * A call of revalidatePath, revalidateTag, updateTag or res.revalidate, as the bundlers write it.
 * Next.js has a method "revalidate" of its own, which takes more arguments.
 */
const revalidationCall =
  /\.(?:revalidatePath|revalidateTag|updateTag)\)\(|\.revalidate\((?![\w$]+,[\w$.]+,)/;
/** With this header, res.revalidate() asks the server to render a page and to store it. */
const renderHeader = 'x-prerender-revalidate';

const readJson = (file) => JSON.parse(fs.readFileSync(file, 'utf8'));

function fail(message) {
  process.stderr.write(`${message}\n`);
  process.exit(1);
}

function listFiles(folder) {
  return fs.readdirSync(folder, { withFileTypes: true }).flatMap((entry) => {
    const file = path.join(folder, entry.name);
    return entry.isDirectory() ? listFiles(file) : [file];
  });
}

/**
 * Next.js writes pages beside its code, which is read-only. This copies that part to /tmp, which
 * systemd empties when the unit stops, and links the rest. It returns the application's folder there.
 */
function makeWritableCopy() {
  const top = fs.mkdtempSync(path.join(os.tmpdir(), 'nextjs-'));
  const inCopy = (file) => path.join(top, path.relative(fs.realpathSync(output), file));
  const link = (target, file) => {
    if (fs.existsSync(target) && !fs.existsSync(inCopy(file))) fs.symlinkSync(target, inCopy(file));
  };

  for (const file of [path.resolve('server.js'), ...listFiles(path.resolve('.next/server'))]) {
    fs.mkdirSync(path.dirname(inCopy(file)), { recursive: true });
    fs.writeFileSync(inCopy(file), fs.readFileSync(file));
  }
  fs.mkdirSync(inCopy('.next/cache'));
  // Without a build on a machine, these two arrive beside the output.
  link(`${output}-static`, '.next/static');
  link(`${output}-public`, 'public');

  const dist = path.resolve('.next');
  for (let folder = dist; inCopy(folder).startsWith(top); folder = path.dirname(folder)) {
    const files = fs.readdirSync(folder).map((name) => path.join(folder, name));
    for (const file of files) link(file, file);
    // A file that the application saved here would be lost, so that has to fail.
    if (folder !== dist) fs.chmodSync(inCopy(folder), 0o555);
  }
  return inCopy('.');
}

function revalidatesOnDemand() {
  return listFiles('.next/server').some(
    (file) => file.endsWith('.js') && revalidationCall.test(fs.readFileSync(file, 'utf8')),
  );
}

/** Returns the paths of the build's pages that an earlier process may have replaced. */
function choosePages({ routes, notFoundRoutes }, config) {
  const choice = process.env.RENDER_AT_START || 'auto';
  if (!['auto', 'all', 'none'].includes(choice))
    fail(`RENDER_AT_START has to be auto, all or none, but it is ${choice}.`);
  // The application's own handler decides what survives a restart.
  if (choice === 'none' || (choice === 'auto' && config.cacheHandler)) return [];

  const takesAll = choice === 'all' || revalidatesOnDemand();
  return [...new Set([...Object.keys(routes), ...notFoundRoutes])]
    .filter((route) => !/^\/(?:_not-found|_global-error|404|500)$/.test(route))
    .filter((route) => takesAll || routes[route]?.initialRevalidateSeconds)
    .map((route) => {
      const page = encodeURI(config.basePath + route).replace(/(?<=.)\/$/, '');
      return config.trailingSlash && !/\.\w+$|\/$/.test(page) ? `${page}/` : page;
    });
}

/** If a page fails, Next.js keeps the one that it has. */
async function render(server, page, token) {
  const { address, port } = server.address();
  const problem = await new Promise((resolve) => {
    const request = http.request({
      host: ['0.0.0.0', '::'].includes(address) ? '127.0.0.1' : address,
      port,
      path: page,
      method: 'HEAD',
      headers: { [renderHeader]: token },
      signal: AbortSignal.timeout(renderTimeoutMs),
    });
    request.on('response', (response) => {
      const { statusCode, headers } = response.resume();
      const isRendered = statusCode < 500 && headers['x-nextjs-cache'] === 'REVALIDATED';
      resolve(isRendered ? null : `status ${statusCode}`);
    });
    request.on('error', (error) => resolve(error.message)).end();
  });
  if (problem !== null)
    process.stderr.write(`${page} could not be rendered again (${problem}), and may be old.\n`);
}

async function forEachInParallel(items, act) {
  const queue = items.values();
  const work = async () => {
    for (const item of queue) await act(item);
  };
  await Promise.all(Array.from({ length: parallelRenders }, work));
}

/** Makes the server render the pages before its listener gets other requests. */
function renderBeforeServing(server, pages, token) {
  const [listener] = server.listeners('request');
  server.off('request', listener);
  const renders = new Map(pages.map((page) => [page, null]));
  const renderOnce = (page) => {
    if (renders.get(page) === null) renders.set(page, render(server, page, token));
    return renders.get(page);
  };

  const firstPass = new Promise((resolve) => server.once('listening', resolve)).then(async () => {
    process.stdout.write(`Rendering ${pages.length} pages of the build again.\n`);
    await forEachInParallel(pages, renderOnce);
    process.stdout.write('Finished rendering the pages of the build.\n');
  });
  // During a deploy, the previous version gets the revalidations until the proxy has switched.
  void firstPass
    .then(() => sleep(secondPassAfterMs, null, { ref: false }))
    .then(() => forEachInParallel(pages, (page) => render(server, page, token)));

  // A large site must not be down for long. Later, a request waits only for its own page.
  const opened = Promise.race([firstPass, sleep(holdAllRequestsMs, null, { ref: false })]);
  return server.on('request', async (request, response) => {
    if (request.headers[renderHeader] !== token) {
      await opened;
      await renderOnce(request.url.split('?')[0]);
    }
    listener(request, response);
  });
}

if (!fs.existsSync('server.js'))
  fail(
    `${process.cwd()} has no server.js. If the standalone output has it in a subfolder, as in a workspace, set WorkingDirectory= to that folder.`,
  );

const manifest = readJson('.next/prerender-manifest.json');
const pages = choosePages(manifest, readJson('.next/required-server-files.json').config);
if (pages.length > 0) {
  const preview = manifest.preview ?? readJson('.next/server/preview-props.json');
  // server.js has no hook for requests, and the first server that it creates is the one for $PORT.
  const { createServer } = http;
  http.createServer = (...options) => {
    http.createServer = createServer;
    return renderBeforeServing(createServer(...options), pages, preview.previewModeId);
  };
}
// muster sets this variable on a machine whose address is IPv6.
if (process.env.MUSTER_LISTEN_HOST) process.env.HOSTNAME = process.env.MUSTER_LISTEN_HOST;
await import(pathToFileURL(path.join(makeWritableCopy(), 'server.js')).href);

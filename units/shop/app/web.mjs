import { randomUUID } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { hostname } from 'node:os';
import { finished } from 'node:stream/promises';
import { query } from './database.mjs';
import { page } from './page.mjs';

const [configFile, unit] = process.argv.slice(2);
const config = JSON.parse(readFileSync(configFile, 'utf8'));
const self = `${unit} on ${hostname()}`;
const html = page(config, self);

const latestOrders = `SELECT coalesce(jsonb_agg(latest), '[]')
  FROM (SELECT id, product, shipped_by FROM orders ORDER BY id DESC LIMIT 5) latest`;

// An order with a known key gets its first id. Unlike DO NOTHING, the update waits for a replica.
const insert = `INSERT INTO orders (product, idempotency_key) VALUES (:'product', :'key')
  ON CONFLICT (idempotency_key) DO UPDATE SET product = excluded.product
  WHERE orders.product = excluded.product RETURNING id`;

async function order(product, key = randomUUID()) {
  if (!config.products.some(({ name }) => name === product)) return [404, 'no such product\n'];
  if (key === '' || key.length > 100) return [400, 'Idempotency-Key needs 1 to 100 characters\n'];
  const id = await query(insert, { product, key });
  return id ? [201, `order ${id}\n`] : [422, 'another order has this Idempotency-Key\n'];
}

// Only /orders needs the database. If the check did, a database that reboots would fail all copies.
const routes = {
  'GET /up': () => [200, `${config.title}: ${self}\n`],
  'GET /': () => [200, html, 'text/html'],
  'GET /orders': async () => [200, `${await query(latestOrders)}\n`, 'application/json'],
  'POST /orders': (search, headers) => order(search.get('product'), headers['idempotency-key']),
};

// With Assets=, this folder also has the files that the pages of earlier versions name.
const assets = new URL('assets/', import.meta.url);
for (const name of readdirSync(assets)) {
  const type = name.endsWith('.css') ? 'text/css' : 'text/javascript';
  routes[`GET /assets/${name}`] = () => [200, readFileSync(new URL(name, assets)), type];
}

async function answer(request) {
  const { method, url, headers } = request;
  const [path, search] = url.split('?');
  const route = routes[`${method === 'HEAD' ? 'GET' : method} ${path}`];
  try {
    await finished(request.resume());
    return route ? await route(new URLSearchParams(search), headers) : [404, 'no such page\n'];
  } catch (error) {
    console.error(error.message);
    return [503, 'the database does not answer\n'];
  }
}

// muster stops a copy only when the proxies have no request open at it, so SIGTERM needs no handler.
createServer(async (request, response) => {
  const [status, body, type = 'text/plain'] = await answer(request);
  response.writeHead(status, { 'content-type': `${type}; charset=utf-8` }).end(body);
}).listen(process.env.PORT, () => console.log(`listening on port ${process.env.PORT}`));

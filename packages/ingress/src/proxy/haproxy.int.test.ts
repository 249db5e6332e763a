// needs: haproxy
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { Agent } from 'node:http';
import type { IncomingMessage } from 'node:http';
import { connect } from 'node:http2';
import type { Socket } from 'node:net';
import { networkInterfaces } from 'node:os';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { createRouteCa, issueDomainCertificate } from '@muster/trust/host-certificates';
import { createKey, publicKeyOf } from '@muster/trust/keys';
import { IngressMachine, haproxies } from '../testing/ingress-machine.ts';
import type { ProxyRecords } from '../testing/proxy-records.ts';

jest.setTimeout(120_000);

const a = 'http://a.test/';
const ready = 'http://any/.well-known/muster/ready';
const loopback6 = networkInterfaces()['lo']?.find(({ address }) => address === '::1')?.address;

let entry: IngressMachine;
let records: ProxyRecords;

async function certificate(host: string): Promise<{ ca: string; key: string; pem: string }> {
  const [authority, key] = [await createRouteCa(Date.now()), createKey()];
  return {
    ca: authority.cert,
    key,
    pem:
      key +
      (await issueDomainCertificate(authority, { publicKey: publicKeyOf(key), host }, Date.now())),
  };
}

/** Returns a key and a certificate that signs itself. */
function rsaCertificate(host: string): string {
  const request = `req -x509 -newkey rsa:2048 -nodes -keyout - -subj /CN=${host}`;
  return execFileSync('openssl', request.split(' '), { encoding: 'utf8', stdio: 'pipe' });
}

function openWebSocket(): Promise<Socket> {
  const headers = {
    connection: 'upgrade',
    upgrade: 'websocket',
    'sec-websocket-key': 'dGhlIHNhbXBsZSBub25jZQ==',
  };
  return new Promise((resolve) => {
    entry
      .request(a, { headers })
      .end()
      .on('upgrade', (_, socket) => resolve(socket));
  });
}

async function isReady(): Promise<boolean> {
  return typeof (await entry.ask(ready)) === 'string';
}

/** Waits until the keeper has looked for connections often enough to release a port. */
async function severalLooks(): Promise<void> {
  const before = entry.host.looks;
  await entry.until(() => {
    entry.skippedMs += 250;
    return entry.host.looks > before + 3;
  });
}

describe.each(haproxies())('HAProxy of $system', ({ command }) => {
  let first: Awaited<ReturnType<IngressMachine['program']>>;

  beforeEach(async () => {
    entry = new IngressMachine(command);
    ({ records } = entry);
    first = await entry.program('first');
    records.route('a.test');
    records.copy('web', first.port);
  });

  afterEach(() => entry.close());

  test('routes by host and path, and trusts no header of a client', async () => {
    const { ca, pem } = await certificate('tls.test');
    const api = await entry.program('api', loopback6);
    records.route('a.test', ['/', '/api', '/api/~v1']);
    records.route('only.test', ['/api']);
    for (const host of ['tls.test', 'new.test']) records.route(host, ['/'], false);
    records.copy('twin', first.port, ['a.test/', 'a.test/api/~v1', 'tls.test/', 'new.test/']);
    records.copy('api', api.port, ['a.test/api', 'only.test/api'], {
      ip: loopback6 ?? '127.0.0.1',
    });
    records.set('route-acme.tls.test', pem, ['tls.test']);
    records.acme.put('acme', { directory: '', thumbprint: 'print', modRevision: 1 });
    await entry.start();
    const headers = {
      'x-forwarded-proto': 'https',
      'x-forwarded-for': 'forged',
      'x-forwarded-host': 'forged',
      forwarded: 'forged',
    };
    for (const [url, expected] of Object.entries({
      'a.test/api': 'api',
      'a.test.:80/api/x': 'api',
      'a.test/apis': 'first',
      'a.test/api/~v1/x': 'first',
      'only.test/api': 'api',
      'only.test/': 404,
      'other.test/': 404,
      'tls.test/': 308,
      'new.test/': 503,
      'new.test/.well-known/acme-challenge/token': 'token.print',
    }))
      expect([url, await entry.ask(`http://${url}`, { headers })]).toEqual([url, expected]);
    expect(api.requests[0]?.headers['x-forwarded-proto']).toBe('http');
    expect(api.requests[0]?.rawHeaders.join()).not.toContain('forged');
    expect(await entry.ask(a, { path: 'http://a.test/api/x?y' })).toBe('api');
    expect(api.requests.at(-1)?.url).toBe('/api/x?y');
    expect(await entry.ask(a, { path: 'http://tls.test/' })).toBe(400);
    await expect(entry.ask('https://new.test/', { rejectUnauthorized: false })).rejects.toThrow(
      /SSL/,
    );
    const session = connect(`https://${entry.address}:${entry.httpsPort}`, {
      ca,
      servername: 'tls.test',
    });
    expect(await text(session.request({ ':authority': 'tls.test', ':path': '/x' }))).toBe('first');
    session.destroy();
    expect(first.requests.at(-1)).toMatchObject({
      url: '/x',
      headers: { host: 'tls.test', 'x-forwarded-proto': 'https' },
    });
  });

  test('a wildcard serves one level of names, except those that others have claimed', async () => {
    const { ca, pem } = await certificate('*.w.test');
    const rsa = rsaCertificate('rsa.w.test');
    const [wild, api] = [await entry.program('wild'), await entry.program('api')];
    records.route('*.w.test', ['/', '/api']);
    records.route('part.w.test', ['/api']);
    for (const host of ['exact.w.test', 'rsa.w.test', 'down.w.test']) records.route(host);
    records.route('former.w.test', []);
    const claim = { host: 'claimed.w.test', project: 'other', paths: [], modRevision: 1 };
    records.routes.put(claim.host, claim);
    records.copy('wild', wild.port, ['*.w.test/']);
    records.copy('api', api.port, ['*.w.test/api', 'part.w.test/api']);
    records.copy('exact', first.port, ['exact.w.test/', 'rsa.w.test/']);
    records.set('route-acme._.w.test', pem, ['*.w.test']);
    records.set('route-tls.rsa', rsa, ['rsa.w.test']);
    await entry.start();
    for (const [url, expected] of Object.entries({
      'x.w.test/': 'wild',
      'x.w.test.:80/api/x': 'api',
      'former.w.test/': 'wild',
      'w.test/': 404,
      'xw.test/': 404,
      'y.x.w.test/': 404,
      'x.w.test.other/': 404,
      'exact.w.test/api': 'first',
      'part.w.test/api': 'api',
      'part.w.test/': 404,
      'down.w.test/': 503,
      'claimed.w.test/': 404,
    }))
      expect([url, await entry.ask(`http://${url}`)]).toEqual([url, expected]);
    expect(await entry.ask('https://x.w.test/', { ca })).toBe('wild');
    expect(wild.requests.at(-1)?.headers.host).toBe('x.w.test');
    expect(await entry.ask('https://rsa.w.test/', { ca: rsa })).toBe('first');

    records.copy('wild', api.port, ['*.w.test/']);
    await entry.answers('http://x.w.test/', 'api');
    expect(entry.host.reloads).toBe(0);
    records.set('route-haproxy._.w.test', 'http-request deny');
    await entry.loaded();
    await entry.answers('http://x.w.test/', 403);
    expect(await entry.ask('http://exact.w.test/')).toBe('first');
  });

  test('deploys fail and repeat no request, and need no reload', async () => {
    await entry.start();
    const agent = new Agent({ keepAlive: true });
    const done = new AbortController();
    const answers: (string | number)[] = [];
    const clients = ['GET', 'POST'].map(async (method) => {
      while (!done.signal.aborted) answers.push(await entry.ask(a, { agent, method }));
    });
    const copies = [first];
    for (const name of ['beside', 'after']) {
      const [old = first, next] = [copies.at(-1), await entry.program(name)];
      copies.push(next);
      records.copy('web', next.port, undefined, { isUp: name === 'beside' });
      await entry.until(() => !records.ports.includes(old.port));
      old.server.close().closeAllConnections();
      records.copy('web', next.port);
      await entry.until(() => answers.includes(name));
    }
    done.abort();
    await Promise.all(clients);
    expect(answers.filter((answer) => typeof answer === 'number')).toEqual([]);
    expect(await entry.ask(`${a}crash`)).toBe(502);
    expect(copies.flatMap(({ requests }) => requests)).toHaveLength(answers.length + 1);
    expect(entry.host.reloads).toBe(0);
  });

  test('a POST that its copy drops gets 502 on a reused connection, so no client repeats it', async () => {
    await entry.start();
    const agent = new Agent({ keepAlive: true });
    expect(await entry.ask(a, { agent })).toBe('first');
    expect(await entry.ask(`${a}crash`, { agent, method: 'POST' })).toBe(502);
    expect(first.requests.map(({ method }) => method)).toEqual(['GET', 'POST']);
    agent.destroy();
  });

  test('a cookie pins a client, also to a copy that came later, and maxconn can be raised', async () => {
    records.set('route-haproxy.a.test', 'cookie SRV insert indirect');
    records.set('route-haproxy.global', 'maxconn 123');
    await entry.start();
    await entry.loaded();
    const later = await entry.program('later');
    records.copy('later', later.port);
    let cookie = '';
    await entry.until(async () => {
      const [response] = (await once(entry.request(a).end(), 'response')) as [IncomingMessage];
      cookie = response.headers['set-cookie']?.[0]?.split(';')[0] ?? '';
      return (await text(response)) === 'later';
    });
    for (let i = 0; i < 4; i += 1)
      expect(await entry.ask(a, { headers: { cookie } })).toBe('later');
    expect(readFileSync(`${entry.files}/haproxy.cfg`, 'utf8').match(/^ +maxconn.*/gm)).toEqual([
      '  maxconn 123',
    ]);
  });

  test('a path that was plain stays so until its host has a certificate', async () => {
    const paths = [{ path: '/', isPlain: false, wasPlain: true as const }];
    records.routes.put('a.test', {
      host: 'a.test',
      project: null,
      paths,
      modRevision: records.revision,
    });
    await entry.start();
    expect(await entry.ask(a)).toBe('first');
    records.set('route-acme.a.test', (await certificate('a.test')).pem, ['a.test']);
    await entry.loaded();
    expect(await entry.ask(a)).toBe(308);
  });

  test('a connection to a copy is kept only with a directive, and ends when the copy leaves', async () => {
    records.route('kept.test');
    records.set('route-haproxy.kept.test', 'option http-keep-alive');
    await entry.start();
    await entry.loaded();
    const added = await entry.program('added');
    records.copy('web', added.port, ['a.test/', 'kept.test/']);
    await entry.until(() => !records.ports.includes(first.port));
    const agent = new Agent({ keepAlive: true });
    const connectionsFor = async (url: string): Promise<number> => {
      for (let i = 0; i < 10; i += 1) expect(await entry.ask(url, { agent })).toBe('added');
      return new Set(added.requests.slice(-10).map(({ socket }) => socket)).size;
    };
    expect(await connectionsFor(a)).toBe(10);
    expect(await connectionsFor('http://kept.test/')).toBeLessThan(10);
    records.copy('web', first.port);
    await entry.until(() => !records.ports.includes(added.port));
    agent.destroy();
  });

  test('a failing copy is the last resort, a dead one is skipped, and a hold ends', async () => {
    const failing = await entry.program('failing');
    records.copy('other', failing.port, undefined, { isUp: false, isFailing: true });
    records.copy('dead', entry.httpsPort, undefined, { ip: entry.address });
    await entry.start();
    for (let n = 0; n < 3; n++) expect(await entry.ask(a, { method: 'POST' })).toBe('first');
    for (const unit of ['web', 'dead']) records.addresses.put(unit, null);
    await entry.answers(a, 'failing');
    records.copy('other', failing.port, undefined, { isUp: false });
    await entry.until(() => records.ports.length === 0);
    entry.skippedMs += 60_000;
    await entry.until(
      async () => (await entry.host.inspect())?.backends.get('host:a.test')?.get('hold') === false,
    );
    await entry.restartHaproxy();
    expect(await entry.ask(a)).toBe(503);
    records.copy('web', first.port);
    await entry.answers(a, 'first');
  });

  test('a WebSocket outlives a reload and musterd, and keeps its port listed', async () => {
    await entry.start();
    const old = await entry.program('old', loopback6);
    records.copy('web', old.port, undefined, { ip: loopback6 ?? '127.0.0.1' });
    await entry.until(() => !records.ports.includes(first.port));
    const socket = await openWebSocket();
    const agent = new Agent({ keepAlive: true });
    expect(await entry.ask(a, { agent })).toBe('old');
    records.route('b.test');
    await entry.loaded();
    records.copy('web', first.port);
    await severalLooks();
    expect(Object.keys(agent.freeSockets)).toHaveLength(1);
    expect(await entry.ask(a, { agent })).toBe('first');
    await entry.restartKeeper();
    await severalLooks();
    expect(records.ports).toContain(old.port);
    socket.write('ping');
    expect(String(await once(socket, 'data'))).toBe('ping');
    socket.destroy();
    await entry.until(() => !records.ports.includes(old.port));
  });

  test('broken values block nothing, and the last good ones survive musterd', async () => {
    const { ca, key, pem } = await certificate('a.test');
    records.set('route-acme.a.test', pem, ['a.test']);
    records.set(
      'route-haproxy.a.test',
      'balance source\nhttp-request auth unless { http_auth(staff) }',
    );
    records.set('route-haproxy.sections', 'userlist staff\n user ann insecure-password secret');
    await entry.start();
    expect([401, 503]).toContain(await entry.ask(a));
    await entry.loaded();
    await entry.until(isReady);
    const secret = key.split('\n')[1] ?? '';
    records.set('route-haproxy.a.test', secret);
    records.set('route-haproxy.c.test', 'balance static-rr');
    records.set('route-tls.own', key, ['a.test']);
    await entry.restartKeeper();
    for (const host of ['b.test', 'c.test']) records.route(host);
    await entry.loaded();
    expect(records.refused()).toEqual([
      'route-haproxy.a.test',
      'route-haproxy.c.test',
      'route-tls.own',
    ]);
    expect(JSON.stringify(records.report)).toMatch(/unable to load certificate.*unknown keyword/);
    expect(JSON.stringify(records.report) + entry.log).not.toContain(secret);
    records.copy('web', (await entry.program('next')).port, ['a.test/', 'b.test/', 'c.test/']);
    await entry.until(() => !records.ports.includes(first.port));
    expect(await entry.ask('https://a.test/', { ca })).toBe(401);
    expect(await entry.ask('https://a.test/', { ca, auth: 'ann:secret' })).toBe('next');
    expect(await entry.ask('http://b.test/')).toBe('next');
    expect(await entry.ask('http://c.test/')).toBe(503);
  });

  test('a refusal names a wrong keyword, and no value', async () => {
    for (const [line, expected] of Object.entries({
      'http-request nonsense': /'http-request' expects .* but got 'nonsense'/,
      'http-request deny if { nonsense sesame }': /unknown fetch method 'nonsense'/,
      'http-request set-header Authorization Bearer sesame': /'http-request set-header' .* '…'/,
      'http-request set-header Authorization "sesame': /unmatched quote/,
      'server other ann:sesame@/': /port number '…' in '…'/,
      'option forwardfor\nsesame': /unknown keyword '…'.*\(line 2 of route-haproxy.a.test\)$/,
      'stats sesame': /unknown stats parameter '…'/,
      'source sesame:x': /'…'/,
      'retries 3\n\n  open-sesame now': /line 3 of/,
    })) {
      const directives = [{ name: 'route-haproxy.a.test', revision: 1, text: line }];
      const structure = { hosts: [], directives, thumbprint: null, isPartial: false };
      const message = await entry.host.check(structure, new AbortController().signal);
      expect(message).toMatch(expected);
      expect(message).not.toContain('sesame');
    }
  });

  test('a text that fails only at the reload leaves a file that starts', async () => {
    await entry.start();
    records.set('route-haproxy.sections', `frontend more\n bind ${entry.directory}/missing/socket`);
    records.set('route-haproxy.a.test', 'http-request deny if { path /x }');
    await entry.loaded();
    expect(records.refused()).toEqual(['route-haproxy.sections']);
    await entry.restartKeeper(() => entry.restartHaproxy());
    expect([await entry.ask(a), await entry.ask(`${a}x`)]).toEqual(['first', 403]);
    records.set('route-haproxy.sections', `frontend more\n bind 127.0.0.1:${first.port}`);
    // Only root may read this file.
    writeFileSync(`${entry.directory}/private`, '/x\n', { mode: 0 });
    records.set(
      'route-haproxy.a.test',
      `http-request deny if { path -f ${entry.directory}/private }`,
    );
    const before = entry.host.reloads;
    await entry.loaded();
    expect(records.refused()).toEqual(['route-haproxy.a.test', 'route-haproxy.sections']);
    // Without root, the port seems to be HAProxy's own.
    expect(entry.host.reloads - before).toBe(process.getuid?.() === 0 ? 0 : 1);
  });

  test('HAProxy restarts without musterd after a reload that nobody saw fail', async () => {
    await entry.start();
    await entry.restartKeeper(async () => {
      const stored = await entry.host.load();
      if (stored === null) throw new Error('there is no file');
      const lines = `frontend more\n bind ${entry.directory}/missing/socket`;
      const directives = [{ name: 'route-haproxy.sections', revision: 9, text: lines }];
      await entry.host.save({ ...stored, trial: { ...stored.structure, directives } });
      expect(await entry.host.reload(new AbortController().signal)).not.toBeNull();
      await entry.restartHaproxy();
      expect(await entry.ask(a)).toBe('first');
    });
  });

  test('a kept connection gets its answer when systemd alone stops the proxy', async () => {
    await entry.start();
    const agent = new Agent({ keepAlive: true });
    await entry.restartKeeper(async () => {
      expect(await entry.ask(a, { agent })).toBe('first');
      await entry.beginStop();
      expect(await entry.ask(a, { agent })).toBe('first');
    });
  });

  test('a stop lets an old worker pass its kept connections on to the present copy', async () => {
    await entry.start();
    const agent = new Agent({ keepAlive: true });
    expect(await entry.ask(a, { agent })).toBe('first');
    records.route('b.test');
    await entry.loaded();
    await entry.until(() => entry.log.includes('Proxy entry stopped'));
    records.copy('web', (await entry.program('next')).port);
    await entry.until(() => !records.ports.includes(first.port));
    await entry.restartKeeper(async () => {
      const stop = entry.beginStop();
      // A stop that does not wait for the old worker gets the time to do its harm.
      await Promise.race([stop, sleep(500)]);
      expect(await entry.ask(a, { agent, signal: AbortSignal.timeout(30_000) })).toBe('next');
      await stop;
    });
  });

  test('a stop ends an old worker that stays, and the newest still answers', async () => {
    await entry.start();
    const socket = (await openWebSocket()).on('error', () => undefined).resume();
    records.route('b.test');
    await entry.loaded();
    await entry.until(() => entry.log.includes('Proxy entry stopped'));
    const agent = new Agent({ keepAlive: true });
    await entry.restartKeeper(async () => {
      expect(await entry.ask(a, { agent })).toBe('first');
      await entry.beginStop(2);
      await entry.until(() => socket.destroyed);
      expect(await entry.ask(a, { agent })).toBe('first');
    });
  });

  test('a path that is renamed or split is served until the reload', async () => {
    const other = await entry.program('other');
    const units = ['renamed', 'split', 'shared', 'replaced', 'restarted'];
    const answers = (path: string) =>
      Promise.all(units.map((unit) => entry.ask(`http://${unit}.test${path}`)));
    for (const unit of units) {
      records.route(`${unit}.test`, ['/v']);
      records.copy(unit, first.port, [`${unit}.test/v`], { isUp: unit !== 'restarted' });
    }
    await entry.start();
    const checks = new AbortController();
    entry.host.stall = once(checks.signal, 'abort');
    for (const unit of units)
      records.route(`${unit}.test`, unit === 'renamed' ? ['/w'] : ['/v/a', '/v/b']);
    records.copy('renamed', first.port, ['renamed.test/w']);
    for (const unit of ['split', 'restarted'])
      records.copy(unit, first.port, [`${unit}.test/v/a`, `${unit}.test/v/b`]);
    records.copy('shared', first.port, ['shared.test/v/a']);
    records.copy('replaced', first.port, [], { isUp: false });
    records.copy('other', other.port, [
      'shared.test/v/b',
      'replaced.test/v/a',
      'replaced.test/v/b',
    ]);
    records.copy('web', other.port);
    try {
      await entry.until(
        async () =>
          (await entry.host.inspect())?.backends
            .get('host:a.test')
            ?.get(`127.0.0.1:${first.port}`) === false,
      );
      expect(await answers('/v/b')).toEqual(units.map(() => 'first'));
    } finally {
      checks.abort();
    }
    await entry.loaded();
    await entry.until(() => entry.log.includes('Proxy entry stopped'));
    expect(await answers('/v/b')).toEqual([404, 'first', 'other', 'other', 'first']);
  });

  test('it boots without etcd, is not ready while it leaves, and leaves no key', async () => {
    const { ca, pem } = await certificate('a.test');
    records.set('route-acme.a.test', pem, ['a.test']);
    await entry.start();
    records.addresses.isRead = false;
    await entry.restartKeeper(() => entry.stopHaproxy());
    await entry.start(true);
    expect([await entry.ask('https://a.test/', { ca }), await isReady()]).toEqual(['first', true]);
    entry.setLeaving(true);
    await entry.answers(ready, 503);
    expect([await entry.ask(a), await entry.ask(ready.replace('ready', 'alive'))]).toEqual([
      'first',
      '',
    ]);
    entry.setLeaving(false);
    await entry.until(isReady);
    for (const name of ['.', ...readdirSync(entry.files, { recursive: true, encoding: 'utf8' })])
      expect(statSync(`${entry.files}/${name}`).mode & 0o027).toBe(0);
    entry.keeper.setUnit(null);
    await entry.until(() => !existsSync(entry.files) && records.report === null);
  });
});

// needs: haproxy
import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { surgeNameOf } from '@muster/core/unit-file/surge-name';
import { IngressMachine, haproxies } from '../testing/ingress-machine.ts';
import type { ProxyRecords } from '../testing/proxy-records.ts';

jest.setTimeout(120_000);

type Program = Awaited<ReturnType<IngressMachine['program']>>;

const a = 'http://a.test/';
const instances = ['web@1.service', 'web@2.service'];

let entry: IngressMachine;
let records: ProxyRecords;
let old: Program[];

function end(programs: readonly Program[]): void {
  for (const { server } of programs) server.close().closeAllConnections();
}

function publish(programs: readonly Program[], more = {}, nameOf = (name: string) => name): void {
  for (const [i, { port }] of programs.entries())
    records.copy(nameOf(instances[i] ?? ''), port, undefined, more);
}

/** Switches the route to two surge copies, as a blue-green update does. */
async function switchOver(): Promise<Program[]> {
  const surge = [await entry.program('surge'), await entry.program('surge')];
  publish(surge, {}, surgeNameOf);
  publish(old, { isStandby: true });
  await entry.until(() => old.every(({ port }) => !records.ports.includes(port)));
  return surge;
}

describe.each(haproxies())('HAProxy of $system', ({ command }) => {
  beforeEach(async () => {
    entry = new IngressMachine(command);
    ({ records } = entry);
    old = [await entry.program('old'), await entry.program('old')];
    records.route('a.test');
    publish(old);
  });

  afterEach(() => entry.close());

  test('a request waits while all instances refuse connections', async () => {
    await entry.start();
    end(old);
    const answers = [entry.ask(a), entry.ask(a, { method: 'POST' })];
    await entry.until(() => / 503 |0 active/.test(entry.requestLog));
    old[0]?.server.listen(old[0].port, '127.0.0.1');
    expect(await Promise.all(answers)).toEqual(['old', 'old']);
  });

  test('an instance takes over from surge copies that crash, until they are back', async () => {
    await entry.start();
    const surge = await switchOver();
    end(surge);
    expect([await entry.ask(a), await entry.ask(a, { method: 'POST' })]).toEqual(['old', 'old']);
    surge[0]?.server.listen(surge[0].port, '127.0.0.1');
    await entry.answers(a, 'surge');
    expect(entry.host.reloads).toBe(0);
  });

  test('a proxy without musterd outlasts the surge copies, also after its own restart', async () => {
    await entry.start();
    const surge = await switchOver();
    publish(old, { isUp: false });
    await entry.restartKeeper();
    await entry.until(() => records.report !== null);
    await entry.restartKeeper(async () => {
      expect(await entry.ask(a)).toBe('surge');
      end(surge);
      expect(await entry.ask(a)).toBe('old');
      await entry.restartHaproxy();
      expect(await entry.ask(a)).toBe('old');
    });
  });

  test('an instance gets no request once it has ceased to be the fallback', async () => {
    await entry.start();
    await switchOver();
    publish(old, { isUp: false });
    for (const name of instances) records.addresses.put(surgeNameOf(name), null);
    await entry.until(() => records.ports.length === 0);
    await expect(entry.ask(a, { signal: AbortSignal.timeout(1500) })).rejects.toThrow('aborted');
  });

  test('no cookie keeps a visitor with the old version after the switch', async () => {
    records.configure('a.test', { hasAffinity: true });
    old = old.slice(0, 1);
    records.addresses.put('web@2.service', null);
    await entry.start();
    const cookieOfNewVisitor = async (): Promise<string> => {
      const [response] = (await once(entry.request(a).end(), 'response')) as [IncomingMessage];
      return response.resume().headers['set-cookie']?.[0]?.split(';')[0] ?? '';
    };
    const headers = { cookie: await cookieOfNewVisitor() };
    expect(headers.cookie).toMatch(/^muster-/);
    const surge = await switchOver();
    expect(await entry.ask(a, { headers })).toBe('surge');
    await entry.restartHaproxy();
    expect(await entry.ask(a, { headers })).toBe('surge');
    end(surge);
    const cookie = await cookieOfNewVisitor();
    surge[0]?.server.listen(surge[0].port, '127.0.0.1');
    await entry.answers(a, 'surge');
    expect(await entry.ask(a, { headers: { cookie } })).toBe('surge');
  });

  test("a health check in a host's directives does not apply to the instances", async () => {
    records.set('route-haproxy.a.test', 'option httpchk GET /crash');
    await entry.start();
    await entry.loaded();
    const surge = await switchOver();
    for (const restarts of [false, true]) {
      if (restarts) await entry.restartHaproxy();
      end(surge);
      expect(await entry.ask(a)).toBe(503);
      for (const { server, port } of surge)
        await once(server.listen(port, '127.0.0.1'), 'listening');
      expect(await entry.ask(a)).toBe('surge');
    }
  });
});

// needs: haproxy
import { once } from 'node:events';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { sumTraffic } from '@muster/core/model/traffic';
import { IngressMachine, haproxies } from '../testing/ingress-machine.ts';

jest.setTimeout(120_000);

const a = 'http://a.test/';

let entry: IngressMachine;
let program: Awaited<ReturnType<IngressMachine['program']>>;

/** Returns the requests and errors of the last hour, once there are that many requests. */
async function counted(least: number): Promise<number[]> {
  const read = async () => sumTraffic((await entry.keeper.traffic?.routes(60))?.[0]?.minutes ?? []);
  await entry.until(async () => (await read()).requests >= least);
  entry.skippedMs += 1000;
  const { requests, errors } = await read();
  return [requests, errors];
}

/** Opens a request, and returns the function with which the program answers it. */
async function openRequest(): Promise<(status: number) => Promise<unknown>> {
  const answer = entry.ask(`${a}hang`);
  const [, response] = (await once(program.server, 'request')) as [IncomingMessage, ServerResponse];
  return (status) => {
    response.writeHead(status).end();
    return answer;
  };
}

describe.each(haproxies())('HAProxy of $system', ({ command }) => {
  beforeEach(async () => {
    entry = new IngressMachine(command);
    program = await entry.program('first');
    entry.records.configure('a.test', { hasReuse: true });
    entry.records.configuredCopy('web.service', program.port, { hasReuse: true });
    await entry.start();
    await entry.untilReused([program]);
  });

  afterEach(() => entry.close());

  test('each request counts once, also if it is relayed or retried, and for an hour', async () => {
    for (const method of ['GET', 'POST'])
      for (const path of ['', 'crash']) await entry.ask(a + path, { method });
    await (
      await openRequest()
    )(500);
    await (
      await openRequest()
    )(404);
    expect(await counted(6)).toEqual([6, 3]);
    const counts = { requests: 6, errors: 3 };
    expect(await entry.keeper.traffic?.copies()).toMatchObject([
      { unit: 'web.service', total: counts, lastMinute: counts },
    ]);
    expect(await entry.keeper.traffic?.routes(1, 'other')).toEqual([]);
    entry.skippedMs += 3_600_000;
    expect(await counted(0)).toEqual([0, 0]);
    expect(entry.keeper.traffic?.totals().get('http://a.test')).toMatchObject({ requests: 6 });
  });

  test('a route is reported while its requests keep failing, unless it has no instance', async () => {
    const failingRoutes = () => entry.records.report?.failingRoutes;
    entry.records.route('stopped.test');
    await entry.loaded();
    for (let sent = 1; sent <= 10; sent += 1) {
      expect(failingRoutes()).toBeUndefined();
      entry.skippedMs += 15_000;
      await entry.ask('http://stopped.test/');
      await entry.ask(`${a}crash`);
      await counted(sent);
    }
    // A new host causes a reload, and saves the wait for the next report.
    entry.records.route('b.test');
    await entry.until(() => failingRoutes() !== undefined);
    await entry.loaded();
    expect(failingRoutes()).toEqual(['a.test/']);
    entry.skippedMs += 60_000;
    await entry.ask(a);
    await counted(11);
    await entry.until(() => failingRoutes() === undefined);
  });

  test('a reload loses no counts, and the old worker exits', async () => {
    const finish = await openRequest();
    entry.records.route('b.test');
    let sent = 1;
    const send = async (): Promise<boolean> => {
      expect(await entry.ask(a)).toBe('first');
      sent += 1;
      return entry.records.report?.revision === entry.records.revision;
    };
    await Promise.all([entry.loaded(), entry.until(send)]);
    await finish(500);
    await entry.until(() => /Former worker.*exited/.test(entry.log));
    expect(await counted(sent)).toEqual([sent, 1]);
  });

  test('a new musterd does not take earlier requests for recent ones', async () => {
    await entry.ask(`${a}crash`);
    await counted(1);
    await entry.restartKeeper();
    await entry.until(() => entry.keeper.traffic !== null);
    expect(await counted(0)).toEqual([0, 0]);
    await entry.ask(a);
    expect(await counted(1)).toEqual([1, 0]);
  });
});

import { VirtualClock } from '@muster/core/testing/virtual-clock';
import { backendNameOf, enabledServerNames } from '../haproxy/tables.ts';
import { proxyConfigHash } from '../haproxy/config-file.ts';
import { ProxyRecords } from '../testing/proxy-records.ts';
import type { HaproxyDriver, PersistedProxyState } from './haproxy-driver.ts';
import { ProxyController } from './proxy-controller.ts';

const never = new Promise<never>(() => undefined);
const log = { debug: jest.fn(), info: jest.fn(), warn: jest.fn(), error: jest.fn() };

let clock: VirtualClock;
let records: ProxyRecords;
let keeper: ProxyController;
let end: AbortController;
let file: PersistedProxyState | null;
let worker: { hash: string; servers: Map<string, boolean> } | null;
let host: ReturnType<typeof slowHost>;

function readFile(): typeof worker {
  const servers = [...enabledServerNames(file?.tables['host:a.test'])].map(
    (name) => [name, true] as const,
  );
  return file && { hash: proxyConfigHash(file.trial ?? file.structure), servers: new Map(servers) };
}

/** It has one backend, and a reload takes 3 s from reading the file. */
function slowHost() {
  return {
    load: async () => file,
    save: jest.fn(async (stored: PersistedProxyState) => void (file = stored)),
    certificates: async () => new Set<string>(),
    addCertificate: async () => undefined,
    prune: async () => undefined,
    removeAll: async () => void (file = null),
    check: jest.fn<Promise<string | null>, Parameters<HaproxyDriver['check']>>(async () => null),
    reload: jest.fn(async (signal: AbortSignal) => {
      const next = readFile();
      await clock.sleep(3000, signal);
      worker = next;
      return null;
    }),
    inspect: async () =>
      worker && {
        hash: worker.hash,
        isLeaving: false,
        backends: new Map([['host:a.test', new Map(worker.servers)]]),
        backupAddresses: new Map<string, string>(),
      },
    send: async (commands) => {
      for (const each of commands)
        if ('server' in each) worker?.servers.set(each.server, each.type === 'enable');
    },
    connections: async () => new Set<string>(),
  } satisfies HaproxyDriver;
}

function served(by = worker): number[] {
  return [...(by?.servers ?? [])].flatMap(([name, isOn]) =>
    isOn && name !== 'hold' ? Number(name.split(':')[1]) : [],
  );
}

/** A firewall drops the packets to this port. */
const filteredPort = 999;

async function connect({ port }: { port: number }): Promise<boolean> {
  if (port === filteredPort) await clock.sleep(2000, end.signal);
  return port !== filteredPort;
}

async function boot(isOffline = false): Promise<void> {
  end = new AbortController();
  worker = null;
  keeper = new ProxyController({ ...records.parts, host, clock, log, connect });
  void keeper.run(end.signal);
  const started = keeper.provide({ isOffline }, end.signal).then(() => (worker = readFile()));
  await Promise.all([started, clock.advance(21_000)]);
}

beforeEach(async () => {
  [clock, records, host, file] = [
    new VirtualClock({ turns: 1 }),
    new ProxyRecords(),
    slowHost(),
    null,
  ];
  records.route('a.test');
  records.copy('web', 81);
  await boot();
});

afterEach(() => end.abort());

test('the report covers a new copy only once its connection is tested', async () => {
  records.copy('near', 82, undefined, { modRevision: 5 });
  records.copy('far', filteredPort, undefined, { modRevision: 7 });
  records.copy('later', 83, undefined, { modRevision: 9 });
  await clock.advance(1900);
  expect([records.report?.probedRevision, records.report?.unreachable]).toEqual([6, undefined]);
  await clock.advance(200);
  expect(records.report).toMatchObject({ probedRevision: 9, unreachable: [{ unit: 'far' }] });
});

test('a port is listed before HAProxy gets it, and until two looks have found it unused', async () => {
  records.stall = clock.sleep(500, end.signal);
  records.copy('web', 82);
  await clock.advance(400);
  expect([served(), served(readFile())]).toEqual([[81], [81]]);
  await clock.advance(200);
  expect([served(), records.ports]).toEqual([[82], [81, 82]]);
  await clock.advance(500);
  expect(records.ports).toEqual([82]);
});

test('tables change while etcd and the check hang, without the unchecked structure', async () => {
  records.stall = never;
  host.check.mockReturnValue(never);
  records.route('b.test');
  records.copy('web', 82);
  await clock.advance(1100);
  records.copy('web', 83);
  await clock.advance(100);
  expect([served(), served(readFile()), readFile()?.hash]).toEqual([[83], [83], worker?.hash]);
});

test('a change during a reload reaches the new worker, and the old port stays listed until then', async () => {
  records.route('b.test');
  await clock.advance(6000);
  records.copy('web', 82);
  await clock.advance(1500);
  expect([served(), records.ports]).toEqual([[82], [81, 82]]);
  await clock.advance(2000);
  expect([served(), records.ports, records.report?.revision]).toEqual([[82], [82], 2]);
});

test('a host that loses a path is reloaded at once', async () => {
  records.route('a.test', ['/api']);
  await clock.advance(200);
  expect(host.reload).toHaveBeenCalledTimes(1);
});

test.each([
  ['is narrowed', 'web', ['/api'], [82]],
  ['gives way to a narrower one of another unit', 'other', ['/api'], []],
  ['has only stopped units', 'web', ['/', '/api'], []],
])('until the reload, the table of a path that %s', async (_, unit, paths, ports) => {
  host.check.mockReturnValue(never);
  records.addresses.put('web', null);
  records.copy(unit, 82, ['a.test/api']);
  records.route('a.test', paths);
  await clock.advance(200);
  expect(served()).toEqual(ports);
});

test.each([true, false])(
  'a removed path goes to the wider route, if plain: %s',
  async (isPlain) => {
    const table = () => file?.tables[backendNameOf('a.test/api')]?.servers.map(({ port }) => port);
    records.route('a.test', ['/', '/api']);
    await clock.advance(10_000);
    expect(table()).toBeUndefined();
    records.route('a.test', ['/'], isPlain);
    await clock.advance(200);
    expect(table()).toEqual(isPlain ? [81] : undefined);
    await clock.advance(10_000);
    expect(table()).toBeUndefined();
  },
);

test('no hold begins in a worker that is being replaced', async () => {
  records.route('b.test');
  await clock.advance(6000);
  const old = worker;
  records.copy('web', 81, undefined, { isUp: false });
  await clock.advance(4000);
  expect([served(old), served(), records.ports]).toEqual([[81], [], []]);
});

test('a reload waits until the worker has the server that ends a hold', async () => {
  records.copy('web', 81, undefined, { isUp: false });
  records.route('b.test');
  await clock.advance(10_000);
  records.stall = never;
  records.copy('web', 82);
  await clock.advance(900);
  expect(host.reload).not.toHaveBeenCalled();
});

test('a reload waits for held requests', async () => {
  records.copy('web', 81, undefined, { isUp: false });
  records.route('b.test');
  await clock.advance(40_000);
  expect(host.reload).not.toHaveBeenCalled();
  records.copy('web', 81);
  await clock.advance(3000);
  expect(host.reload).toHaveBeenCalledTimes(1);
});

test('the revision grows without a reload, and at rest nothing is written or checked', async () => {
  records.route('a.test');
  await clock.advance(200);
  expect(records.report?.revision).toBe(2);
  jest.clearAllMocks();
  await clock.advance(300_000);
  for (const call of [host.save, host.check, host.reload]) expect(call).not.toHaveBeenCalled();
});

test('a value that cannot be fetched holds back the revision, but no host', async () => {
  // oxlint-disable-next-line jest/no-restricted-jest-methods -- this test needs another result of one method
  const fetch = jest.spyOn(records.parts, 'fetch').mockRejectedValue(new Error('refused'));
  end.abort();
  await boot();
  records.set('route-haproxy.global', 'nbthread 1');
  records.route('b.test');
  await clock.advance(10_000);
  expect([records.report?.revision, file?.structure.hosts.length]).toEqual([1, 2]);
  expect(records.report?.problem).toContain('route-haproxy.global: refused');
  fetch.mockResolvedValue({ value: Buffer.from('nbthread 1'), revision: 2 });
  await clock.advance(15_000);
  expect(records.report).toMatchObject({ revision: 3, problem: undefined });
});

test('the file stays through the hold after a restore, also over a boot', async () => {
  const before = file;
  records.isOnHold = true;
  records.copy('web', 70);
  records.routes.put('a.test', null);
  end.abort();
  await boot();
  expect([file, served()]).toEqual([before, [81]]);
});

test('a power cut during a reload leaves the structure that has run', async () => {
  const before = worker?.hash;
  host.reload.mockReturnValue(never);
  records.set('route-haproxy.sections', 'frontend more');
  await clock.advance(6000);
  expect(readFile()?.hash).not.toBe(before);
  end.abort();
  records.addresses.isRead = false;
  await boot(true);
  expect(worker?.hash).toBe(before);
});

test('on a full disk HAProxy gets new copies, but does not start with the stale file', async () => {
  host.save.mockRejectedValue(new Error('no room'));
  records.copy('web', 82);
  await clock.advance(3000);
  expect([served(), records.ports, records.report?.problem]).toEqual([[82], [81, 82], 'no room']);
  end.abort();
  await expect(boot()).rejects.toThrow('no room');
});

test('a text that needs a removed host does not keep that host', async () => {
  records.set('route-haproxy.sections', 'frontend more\n default_backend host:a.test');
  await clock.advance(10_000);
  host.check.mockImplementation(async ({ hosts, directives }) =>
    directives.length > hosts.length ? 'no such backend' : null,
  );
  records.route('a.test', []);
  await clock.advance(10_000);
  expect([file?.structure.hosts, records.refused()]).toEqual([[], ['route-haproxy.sections']]);
});

test('a stopped proxy has no records, so that no stop waits for it', async () => {
  worker = null;
  keeper.setUnit({ isLaunched: false, hasProcesses: false, isLeaving: false });
  await clock.advance(200);
  expect([records.report, records.ports]).toEqual([null, []]);
});

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { WatchedRecords } from '@muster/core/interfaces/discovery';
import type { Identity } from '@muster/core/model/access';
import { firewallPortsOf } from '@muster/core/options/public-ports';
import { StoreUnavailableError } from '@muster/core/runtime/errors';
import { createClock } from '@muster/host/runtime/clock';
import { FirewallController } from './firewall-controller.ts';
import type { FirewallHost } from './firewall-host.ts';
import { firewallScripts } from './rules.ts';
import type { FirewallRules } from './rules.ts';

class Watch<T> implements WatchedRecords<T> {
  records = new Map<string, T>();
  unreadable: string[] = [];
  /** This many reads fail, as before the watch's first response. */
  lags = 0;
  snapshot() {
    if (!isOnline || this.lags-- > 0) throw new StoreUnavailableError('etcd is down');
    return { records: this.records, unreadable: this.unreadable };
  }
  onChange = () => () => undefined;
  isCompleteTo = async () => true;
}

let stateDirectory: string;
let isOnline: boolean;
let isOnHold: boolean;
let now: number;
let settings: Watch<{ isOn?: boolean; allow: string[]; closesEtcd?: boolean }>;
let machines: Watch<{ address: string; addresses: string[] }>;
let holders: Map<string, Pick<Identity, 'address' | 'revoked'>>;
let units: string[];
let listening: number[];
let rules: FirewallRules | null;
let atBoot: FirewallRules | undefined;

function boot(changes: Partial<FirewallHost> = {}): FirewallController {
  rules = null;
  return new FirewallController({
    settings,
    machines,
    followHolders: async () => ({
      holders: () => holders,
      isRevoked: (name) => holders.get(name)?.revoked !== undefined,
      onChange: () => undefined,
    }),
    isStoreCurrent: () => !isOnHold,
    isOnHold: () => (isOnline ? isOnHold : null),
    isStoreReachable: () => isOnline,
    hasEtcd: true,
    stateDirectory,
    ownAddresses: () => ['192.0.2.1'],
    host: {
      probe: async () => null,
      load: async (loaded) => void (rules = loaded),
      areLoaded: async () => true,
      saveForBoot: async (saved) => void (atBoot = saved),
      remove: async () => void (rules = null),
      unitPorts: () =>
        new Map(
          units.map((lines, i) => [
            `${i}.service`,
            firewallPortsOf('a.service', `[X-Fleet]\n${lines}`),
          ]),
        ),
      autoPorts: {
        given: async () => new Map([['web.service', 20_001]]),
        listening: async () => new Set(listening),
      },
      sshPorts: async () => [22_222],
      ...changes,
    },
    clock: { ...createClock(), monotonic: () => now },
    log: { debug: jest.fn(), info: jest.fn(), warn: jest.fn(), error: jest.fn() },
  });
}

/** Returns the closed ports and who reaches them, at the time when a unit starts. */
async function enforced(controller: FirewallController): Promise<string | null> {
  await controller.closePorts();
  if (rules === null) return null;
  return `${rules.closed.map(({ port }) => port).join()} ${[...new Set(rules.members)].sort().join()}`;
}

beforeEach(() => {
  stateDirectory = mkdtempSync(join(tmpdir(), 'firewall-'));
  [isOnline, isOnHold, now, units] = [true, false, 0, ['Ports=5432']];
  listening = [];
  [settings, machines] = [new Watch(), new Watch()];
  settings.records.set('firewall', { isOn: true, allow: [] });
  machines.records.set('w', { address: '192.0.2.2', addresses: ['192.0.2.2', 'fd00::2'] });
  holders = new Map([
    ['s', { address: '192.0.2.1' }],
    ['w', { address: null }],
  ]);
});
afterEach(() => rmSync(stateDirectory, { recursive: true }));

const all = '7452,5432,20001 192.0.2.1,192.0.2.2,fd00::2';

test('the first unit of a new machine waits for the setting and for the machines', async () => {
  [settings.lags, machines.lags] = [2, 2];
  expect(await enforced(boot())).toBe(all);
});

test("ssh's ports, muster's own and public ones stay open, also if a unit declares them", async () => {
  units.push('Ports=22 22222 7450 7451 25\nPublicPorts=25');
  expect(await enforced(boot())).toBe(all);
});

test('the port of an sshd that starts after musterd stays open', async () => {
  const sshPorts: number[] = [];
  const controller = boot({ sshPorts: async () => [...sshPorts] });
  await enforced(controller);
  sshPorts.push(22_222);
  units.push('Ports=22222');
  expect(await enforced(controller)).toBe(all);
});

test('a port stays closed while the old process of its unit may run', async () => {
  const controller = boot();
  await enforced(controller);
  units = ['Ports=5433'];
  expect(await enforced(controller)).toMatch(/^7452,5432,20001,5433 /);
  [now, listening] = [121_000, [5432]];
  expect(await enforced(controller)).toMatch(/^7452,5432,20001,5433 /);
  [now, listening] = [242_000, []];
  expect(await enforced(controller)).toMatch(/^7452,20001,5433 /);
});

test('an absent machine keeps its access, until it is revoked', async () => {
  await enforced(boot());
  machines.records.clear();
  expect(await enforced(boot())).toBe(all);
  holders.set('w', { address: null, revoked: { by: 'kim' } });
  expect(await enforced(boot())).toBe('7452,5432,20001 192.0.2.1');
});

test('a boot without etcd has the last rules, and lets in a server that has moved', async () => {
  await enforced(boot());
  isOnline = false;
  const controller = boot();
  controller.admit('::ffff:192.0.2.77');
  expect(await enforced(controller)).toContain('192.0.2.2,192.0.2.77,');
  now += 601_000;
  expect(await enforced(controller)).toBe(all);
});

test('a revoked server loses its access at once, although it has just called', async () => {
  const controller = boot();
  controller.admit('192.0.2.1');
  await enforced(controller);
  controller.admit('192.0.2.1');
  holders.set('s', { address: '192.0.2.1', revoked: { by: 'kim' } });
  expect(await enforced(controller)).toBe('7452,5432,20001 192.0.2.2,fd00::2');
});

test('a damaged file or record leaves the ports closed', async () => {
  await enforced(boot());
  [settings.records, settings.unreadable] = [new Map(), ['firewall']];
  expect(await enforced(boot())).toBe(all);
  writeFileSync(join(stateDirectory, 'firewall.json'), '{');
  isOnline = false;
  expect(await enforced(boot())).toBe('7452,5432,20001 ');
});

test('a backup without the setting opens the ports only when it is accepted', async () => {
  const controller = boot();
  await enforced(controller);
  settings.records.clear();
  isOnHold = true;
  expect(await enforced(controller)).toBe(all);
  isOnHold = false;
  expect(await enforced(controller)).toBeNull();
  isOnline = false;
  expect(await enforced(boot())).toBeNull();
});

test('a machine that cannot load the rules starts its units, and reports why', async () => {
  const controller = boot({ probe: async () => 'nft is missing' });
  expect(await enforced(controller)).toBeNull();
  const stop = new AbortController();
  const reports: unknown[] = [];
  await controller.run((report) => {
    reports.push(report);
    stop.abort();
  }, stop.signal);
  expect(reports).toEqual([{ addresses: ['192.0.2.1'], firewallProblem: 'nft is missing' }]);
});

describe('with firewall-etcd=closed', () => {
  const closed = all.replace('7452', '7452,7451');
  const worker = { name: 'w', generation: 1 };

  beforeEach(() => {
    settings.records.set('firewall', { isOn: true, allow: [], closesEtcd: true });
    machines.records.set('w', { address: '192.0.2.2', addresses: ['fd00::2'] });
  });

  test('the port stays closed while a machine is down', async () => {
    expect(await enforced(boot())).toBe(closed);
    machines.records.clear();
    expect(await enforced(boot())).toBe(closed);
  });

  test('firewall.json tells 0.7.0 that each machine asks for admission, even one that is down', async () => {
    const path = join(stateDirectory, 'firewall.json');
    await enforced(boot());
    machines.records.clear();
    settings.records.set('firewall', { isOn: true, allow: ['10.0.0.0/8'], closesEtcd: true });
    await enforced(boot());
    const saved = JSON.parse(readFileSync(path, 'utf8')) as { allow: string[]; machines: object[] };
    expect(saved.allow).toEqual(['10.0.0.0/8']);
    expect(saved.machines).toEqual([
      { id: 'w', addresses: ['fd00::2', '192.0.2.2'], asksForAdmission: true },
    ]);
  });

  test('the port is open during the hold after a restore, but not in an outage', async () => {
    isOnHold = true;
    expect(await enforced(boot())).toBe(all);
    isOnHold = false;
    expect(await enforced(boot())).toBe(closed);
    isOnline = false;
    expect(await enforced(boot())).toBe(closed);
  });

  test('an address behind NAT gets only that port, for ten minutes, and not at boot', async () => {
    const controller = boot();
    await enforced(controller);
    await controller.admitToEtcd(worker, '198.51.100.7');
    expect(rules && firewallScripts(rules).ordinary.match(/.*198.*/g)).toEqual([
      '    ip saddr { 198.51.100.7 } tcp dport 7451 accept',
    ]);
    const stop = new AbortController();
    await controller.run(() => stop.abort(), stop.signal);
    expect(atBoot && firewallScripts(atBoot).ordinary).toMatch(/^[^]*\{ 7451, 7452 \} drop/);
    expect(JSON.stringify(atBoot)).not.toContain('198.51');
    now += 601_000;
    await enforced(controller);
    expect(rules?.etcdClients).toEqual([]);
  });

  test('an admission ends with the next address of the machine, and with its revocation', async () => {
    const controller = boot();
    await enforced(controller);
    await controller.admitToEtcd(worker, '198.51.100.7');
    await controller.admitToEtcd(worker, '198.51.100.8');
    expect(rules?.etcdClients).toEqual(['198.51.100.8']);
    holders.set('w', { address: null, revoked: { by: 'kim' } });
    await enforced(controller);
    expect(rules?.etcdClients).toEqual([]);
  });
});

test('text that is no address does not reach the script', () => {
  const junk = '1.2.3.4 }; flush ruleset';
  const { ordinary } = firewallScripts({ closed: [], members: [junk], allow: [junk] });
  expect(ordinary).not.toContain('1.2.3.4');
});

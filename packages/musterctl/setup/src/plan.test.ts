import { checkNetwork, readNetwork } from './network.ts';
import type { PlannedHost } from './network.ts';
import { addressCandidates, chooseFirstServer, planHosts } from './plan.ts';
import type { ClusterFacts, SetupWishes } from './plan.ts';
import type { HostFacts, Role } from './probe.ts';
import type { Host } from './ssh-host.ts';
import { missingUfwCommands, proxyPortsWithoutRule } from './ufw.ts';
import { planWarnings } from './warnings.ts';

const idOf = (name: string): string => Buffer.from(name).toString('hex').padEnd(32, '0');
const addressOf = (name: string): string => `203.0.113.${name.charCodeAt(0)}`;

function fresh(shown: string, changes: Partial<HostFacts> = {}): HostFacts {
  return {
    shown,
    id: idOf(shown),
    hostname: shown,
    proxyPorts: [],
    stoppedWebServers: [],
    ufw: null,
    system: 'Debian 13',
    release: '13',
    architecture: 'amd64',
    addresses: [addressOf(shown)],
    muster: 'missing',
    version: '',
    missing: ['haproxy', 'nodejs'],
    haproxy: null,
    isMusterdActive: false,
    isUpgrading: false,
    isUnattended: false,
    blacklisted: [],
    takenPorts: [],
    pending: null,
    member: null,
    ...changes,
  };
}

function member(shown: string, role: Role, changes: Partial<HostFacts> = {}, cluster = 'x') {
  const own = { role, address: addressOf(shown), etcd: null, cluster };
  return fresh(shown, {
    muster: 'same',
    version: '0.7.0',
    missing: [],
    isMusterdActive: true,
    member: own,
    ...changes,
  });
}

const clusterOf = (servers: string, present = servers, leaving = ''): ClusterFacts => ({
  servers: Array.from(servers, (name) => ({
    machine: idOf(name),
    name,
    address: addressOf(name),
    isDown: !present.includes(name),
    isLeaving: leaving.includes(name),
  })),
  present: Array.from(present, (hostname) => ({
    id: idOf(hostname),
    hostname,
    address: addressOf(hostname),
    version: '0.7.0',
  })),
  packages: [],
});

function plan(hosts: HostFacts[], changes: Partial<SetupWishes> = {}, cluster = clusterOf('')) {
  const wishes = { install: ['nodejs'], architectures: ['amd64'], logins: new Map(), ...changes };
  return planHosts(hosts, chooseFirstServer(hosts, wishes), cluster, wishes);
}

const steps = (...args: Parameters<typeof plan>): string =>
  plan(...args)
    .map(({ role, step }) => `${role}:${step}`)
    .join(' ');
const logins = new Map([['prod', 'x']]);
const begun = { pending: { step: 'init', address: addressOf('b') } } as const;

test('new hosts become servers until there are three', () => {
  const hosts = Array.from('abcd', (name) => fresh(name));
  expect(steps(hosts)).toBe('server:init server:join server:join worker:join');
  expect(steps(hosts, { role: 'worker' })).toBe('server:init worker:join worker:join worker:join');
});

test('the servers that are not named count too, and members keep their roles', () => {
  const hosts = [member('a', 'server'), member('w', 'worker'), fresh('d'), fresh('e')];
  expect(steps(hosts, {}, clusterOf('ab'))).toBe('server:null worker:null server:join worker:join');
  expect(steps(hosts, { role: 'server' }, clusterOf('abc'))).toMatch(
    /worker:null server:join server/,
  );
});

test('an interrupted run goes on with the same first server and roles, in any order', () => {
  expect(steps([fresh('a'), fresh('b', begun)])).toBe('server:join server:init');
  const joining = fresh('c', { pending: { step: 'worker' } });
  expect(steps([joining, member('b', 'server', begun)])).toBe('worker:join server:init');
});

test('a reinstalled first host takes its old place', () => {
  const again = fresh('a', { id: idOf('new') });
  const hosts = [again, member('b', 'server'), fresh('d')];
  expect(plan(hosts, { logins }, clusterOf('abc', 'bc'))).toMatchObject([
    { role: 'server', step: 'join', replaces: idOf('a') },
    { step: null },
    { role: 'worker', replaces: null },
  ]);
});

test('members get only the packages of --install, and only a newer muster', () => {
  const missing = ['haproxy', 'nodejs'];
  const hosts = [
    member('a', 'server', { missing, muster: 'older' }),
    member('b', 'server', { muster: 'newer' }),
  ];
  expect(plan(hosts)).toMatchObject([
    { packages: ['nodejs'], installsMuster: true },
    { packages: [], installsMuster: false },
  ]);
});

test.each<[string, HostFacts[], Partial<SetupWishes>?]>([
  ['a and b have the same machine ID', [fresh('a'), fresh('b', { id: idOf('a') })]],
  ['d has the machine ID of b', [member('a', 'server'), fresh('d', { id: idOf('b') })]],
  ['d has the machine ID of the server c', [member('a', 'server'), fresh('d', { id: idOf('c') })]],
  ['b is in another cluster than a', [member('a', 'server'), member('b', 'server', {}, 'y')]],
  [
    'b is in another cluster: leave it out',
    [fresh('d'), member('b', 'server', {}, 'y')],
    { logins },
  ],
  ['than your login prod', [member('a', 'server', {}, 'y')], { logins, name: 'prod' }],
  ['but you are logged in to prod', [fresh('d')], { logins }],
  ['but you are logged in to prod', [fresh('d')], { logins, name: 'prod' }],
  ['d has begun to join', [fresh('d', { pending: { step: 'server' } })]],
  ['name a server of its cluster', [member('w', 'worker'), fresh('d')]],
  ['a has a newer muster', [member('a', 'server', { muster: 'newer' }), fresh('d')]],
  ['d has the processor arm64', [fresh('d', { architecture: 'arm64' })]],
  ['a is a member whose musterd does not run', [member('a', 'server', { isMusterdActive: false })]],
  ['d has a program on port 80 and 443', [fresh('d', { takenPorts: [80, 443] })]],
  ['b has a program on port 80', [member('b', 'server', { ...begun, takenPorts: [80] })]],
  ['d would have HAProxy 2.4', [fresh('d', { haproxy: '2.4' })]],
  ['d would have HAProxy 2.4', [fresh('d', { system: 'Ubuntu 22.04.5 LTS', release: '22.04' })]],
  ['d has no apt', [fresh('d', { architecture: '' })]],
  ['d has a damaged membership', [fresh('d', { member: 'damaged' })]],
  ['d runs a musterd', [fresh('d', { isMusterdActive: true })]],
])('setup refuses: %s', (message, hosts, wishes = {}) => {
  expect(() => plan(hosts, wishes, clusterOf('abc', 'ab'))).toThrow(message);
});

test('an old HAProxy is no obstacle on a member, with --force, or if apt has a newer one', () => {
  const old = { system: 'Debian 11 (bullseye)', release: '11' };
  expect(steps([member('a', 'server', old)])).toBe('server:null');
  expect(steps([fresh('a'), fresh('b', old)], { force: true })).toBe('server:init server:join');
  expect(steps([fresh('a', { ...old, haproxy: '2.10' })])).toBe('server:init');
});

test('a member gets wireguard-go only if encryption is asked for', () => {
  const hosts = [member('a', 'server', { missing: ['wireguard-go'] })];
  expect(plan(hosts, { install: ['wireguard-tools'] })[0]?.packages).toEqual(['wireguard-go']);
  expect(plan(hosts)[0]?.packages).toEqual([]);
});

test('an upgrade whose musterd has not come back is not finished', () => {
  expect(plan([member('a', 'server', { isUpgrading: true })])).toMatchObject([
    { installsMuster: true },
  ]);
});

test('a host with a web server may join, because the proxy may be limited to other machines', () => {
  const hosts = [member('a', 'server'), fresh('d', { takenPorts: [80] })];
  expect(steps(hosts)).toBe('server:null server:join');
});

test('a new name allows another cluster', () => {
  expect(steps([fresh('d')], { logins, name: 'staging' })).toBe('server:init');
});

test("a private address comes first, unless it is that of a bridge or there's no other host", () => {
  const a = fresh('a', { addresses: ['203.0.113.1', '172.17.0.1', '10.0.0.1'] });
  const b = fresh('b', { addresses: ['203.0.113.2', '172.17.0.1'] });
  expect(addressCandidates(a, [a, b])).toEqual(['10.0.0.1', '203.0.113.1']);
  expect(addressCandidates(a, [a])[0]).toBe('203.0.113.1');
});

const warnings = (hosts: HostFacts[], cluster = clusterOf(''), packages: string[] = []): string =>
  planWarnings(plan(hosts, {}, cluster), cluster, packages).join('\n');

test('a dead server is named, and a new host takes its place once it is forgotten', () => {
  const hosts = [member('a', 'server'), fresh('d')];
  const [dead, forgotten] = [clusterOf('abc', 'ab'), clusterOf('abc', 'ab', 'c')];
  expect(warnings(hosts, dead)).toMatch(`machine forget ${idOf('c')}`);
  expect(steps(hosts, {}, forgotten)).toBe('server:null server:join');
  expect(warnings(hosts, forgotten)).not.toMatch('is down');
});

test('the plan warns of enabled web servers, equal host names, and members without a new package', () => {
  const a = member('a', 'server');
  expect(warnings([fresh('d', { stoppedWebServers: ['nginx'] })])).toMatch('disable nginx');
  expect(warnings([a, fresh('d', { hostname: 'a' })])).toMatch('a and d have the same host name');
  expect(warnings([a, fresh('d', { hostname: 'b' })], clusterOf('ab'))).toMatch('d and another');
  expect(warnings([a], clusterOf('ab'), ['restic'])).toMatch('get restic: name b too');
});

test('dpkg runs on a soaking machine only with --force', () => {
  const cluster = { ...clusterOf('ab'), soaking: [idOf('a')] };
  const [a, b] = [member('a', 'server'), member('b', 'server', { muster: 'older' })];
  expect(plan([a, b], {}, cluster)).toHaveLength(2);
  expect(() => plan([{ ...a, muster: 'older' }, b], {}, cluster)).toThrow('a is soaking');
  expect(() => plan([{ ...a, missing: ['rsync'] }, b], {}, cluster)).toThrow('a is soaking');
  expect(plan([{ ...a, muster: 'older' }, b], { force: true }, cluster)).toHaveLength(2);
});

test("ufw gets only the rules that it lacks and can take, and the proxy's only with a proxy", () => {
  const ufw = { commands: ['ufw route allow in on podman+'], hasIpv6: false };
  const machines = [
    { id: idOf('a'), address: addressOf('a') },
    { id: idOf('b'), address: '10.0.0.2' },
    { id: idOf('b'), address: '2001:db8::2' },
  ];
  const commands = (host: HostFacts) =>
    plan([host]).flatMap((each) => missingUfwCommands(each, machines));
  expect(commands(member('a', 'server', { ufw }))).toEqual([
    'ufw allow from 10.0.0.2',
    'ufw allow in on podman+ to any port 53',
    'ufw route allow out on podman+ from 10.0.0.2',
  ]);
  expect(commands(fresh('a', { ufw }))).toContain('ufw allow 443/tcp');
  expect(commands(member('a', 'server', { ufw, proxyPorts: [80] }))).toContain('ufw allow 443/tcp');
  expect(commands(fresh('a'))).toEqual([]);
});

test.each<[Role, string, string, 'problems' | 'warnings', string]>([
  ['server', 'd', '', 'problems', 'a cannot reach d on port 7450, 7451, 7452, 20000, 30000 at'],
  ['server', 'd', '20000', 'warnings', 'a cannot reach d on port 20000 at'],
  ['server', 'd', '30000', 'warnings', 'a cannot reach d on port 30000 at'],
  ['server', 'b', '', 'problems', 'If b has ufw, name it too'],
  ['worker', 'd', '', 'warnings', 'a cannot reach d on port 7450, 20000, 30000 at'],
  ['worker', 'a', '', 'problems', 'd cannot reach a on port 7450'],
])('a new %s, with a firewall at %s/%s, has %s', async (role, closed, port, kind, text) => {
  const read: Host['read'] = async (step, { args = [] } = {}) =>
    step === 'reach'
      ? args.filter((target) => !target.startsWith(`${addressOf(closed)}/${port}`)).join('\n')
      : `${addressOf('a')} ${addressOf('d')}`;
  const cluster = clusterOf('ab');
  const hosts = plan([member('a', 'server'), fresh('d')], { role }, cluster).map((each) => ({
    ...each,
    host: { read } as Host,
  }));
  const network = await readNetwork({ hosts, first: hosts[0] as PlannedHost, cluster }, undefined);
  expect(await checkNetwork(network)).toMatchObject({
    problems: [],
    warnings: [],
    [kind]: [expect.stringContaining(text)],
  });
});

test('a host that members cannot reach is told about NAT, if the cluster encrypts', async () => {
  const read: Host['read'] = async (step, { args = [] } = {}) =>
    step === 'reach'
      ? args.filter((target) => !target.startsWith('10.')).join('\n')
      : `${addressOf('a')} 10.0.0.4`;
  const cluster = { ...clusterOf('a'), isEncrypted: true };
  const hosts = plan([member('a', 'server'), fresh('d')], { role: 'worker' }, cluster).map(
    (each) => ({ ...each, host: { read } as Host }),
  );
  const network = await readNetwork({ hosts, first: hosts[0] as PlannedHost, cluster }, undefined);
  expect((await checkNetwork(network)).warnings.join()).toMatch(
    /security group.*behind NAT.*encryption=off/,
  );
});

test("a new host gets the cluster's packages, and a member that lacks one only a warning", () => {
  const missing = ['restic'];
  const hosts = [member('a', 'server', { missing }), fresh('d', { missing })];
  const cluster = { ...clusterOf('a'), packages: missing };
  expect(plan(hosts, {}, cluster)).toMatchObject([
    { packages: [], optionalPackages: [] },
    { packages: [], optionalPackages: missing },
  ]);
  expect(warnings(hosts, cluster)).toMatch(/^a lacks .* --install restic$/);
  expect(warnings(hosts, clusterOf('a'))).toMatch('remembers no packages');
});

test('only the packages that muster needs or the user names are required, and members get rsync', () => {
  const missing = ['haproxy', 'rsync', 'nodejs', 'wireguard-tools', 'remembered'];
  expect(plan([member('a', 'server', { missing }), fresh('d', { missing })])).toMatchObject([
    { packages: ['nodejs'], optionalPackages: ['rsync'] },
    {
      packages: ['haproxy', 'nodejs', 'wireguard-tools'],
      optionalPackages: ['rsync', 'remembered'],
    },
  ]);
});

test('the plan warns of different releases, also of machines that are not named', () => {
  const a = member('a', 'server');
  const withB = (release: string): ClusterFacts => ({
    ...clusterOf('ab'),
    releases: [{ machine: idOf('b'), hostname: 'b', release }],
  });

  expect(warnings([a, fresh('d', { release: '12' })])).toMatch('(13 on a; 12 on d)');
  expect(warnings([a, fresh('d')], withB('12'))).toMatch('(13 on a, d; 12 on b)');
  expect(warnings([a, fresh('d')], withB('13'))).not.toMatch('releases');
  expect(warnings([a, fresh('d')], withB(''))).not.toMatch('releases');
});

test.each([
  ['ufw allow from 192.0.2.80 to any port 443', [80]],
  ['ufw deny 80/tcp', [443]],
  ['ufw allow 80,443/tcp', []],
  ['ufw allow out 443', [80, 443]],
  ['ufw allow 443/udp', [80, 443]],
])('after "%s", setup would open the ports %j', (command, ports) => {
  const host = fresh('a', { ufw: { commands: [command], hasIpv6: true } });
  expect(plan([host]).flatMap(proxyPortsWithoutRule)).toEqual(ports);
});

test('a member from before the previous release is refused, also one that is not named', () => {
  const old = { muster: 'older', version: '0.6.0' } as const;
  const refusal = 'b has muster 0.6.0, and this release can only follow 0.7.0';
  const cluster = clusterOf('ab');
  const present = cluster.present.map((each) =>
    each.hostname === 'b' ? { ...each, ...old } : each,
  );

  expect(() => plan([member('a', 'server'), member('b', 'server', old)])).toThrow(refusal);
  expect(() => plan([member('a', 'server')], {}, { ...cluster, present })).toThrow(refusal);
  expect(plan([fresh('a', old)])).toMatchObject([{ installsMuster: true }]);
});

import { InvalidInputError } from '@muster/core/runtime/errors';
import { createKeyBuilder } from './keys.ts';
import { isInRange } from '../store/store.ts';

const keys = createKeyBuilder('/muster');

test.each([
  ['the cluster record', keys.cluster, '/muster/cluster', { type: 'cluster' }],
  ['the leader', keys.leader, '/muster/leader', { type: 'leader' }],
  ['a lost term', keys.lostTerm('7'), '/muster/lost-term/7', { type: 'lostTerm', fence: '7' }],
  ['the audit record', keys.audit, '/muster/audit', { type: 'audit' }],
  ['reachability', keys.reachability, '/muster/reachability', { type: 'reachability' }],
  ['the brake', keys.brake, '/muster/brake', { type: 'brake' }],
  ['a rebalance', keys.rebalance, '/muster/rebalance', { type: 'rebalance' }],
  ['the last claim', keys.lastClaim, '/muster/last-claim', { type: 'lastClaim' }],
  ['the last cordon', keys.lastCordon, '/muster/last-cordon', { type: 'lastCordon' }],
  [
    'maintenance',
    keys.maintenance('m1'),
    '/muster/maintenance/m1',
    { type: 'maintenance', machine: 'm1' },
  ],
  ['a loss', keys.loss('m1'), '/muster/loss/m1', { type: 'loss', machine: 'm1' }],
  ['runs', keys.runs('x.service'), '/muster/runs/x.service', { type: 'runs', unit: 'x.service' }],
  ['timer', keys.timer('x.timer'), '/muster/timer/x.timer', { type: 'timer', unit: 'x.timer' }],
  [
    'change',
    keys.change('x@.service'),
    '/muster/change/x@.service',
    { type: 'change', name: 'x@.service' },
  ],
  ['a tree', keys.tree('ab'), '/muster/tree/ab', { type: 'tree', digest: 'ab' }],
  [
    'a copy',
    keys.copy('m1', 'ab'),
    '/muster/copy/m1/ab',
    { type: 'copy', machine: 'm1', digest: 'ab' },
  ],
  ['a host', keys.route('a.test'), '/muster/route/a.test', { type: 'route', host: 'a.test' }],
  ['the settings of encryption', keys.encryption, '/muster/encryption', { type: 'encryption' }],
  ['the settings of the firewall', keys.firewall, '/muster/firewall', { type: 'firewall' }],
  ['the account at a CA', keys.acme, '/muster/acme', { type: 'acme' }],
  ['the settings of notifications', keys.notify, '/muster/notify', { type: 'notify' }],
  ['the reported causes', keys.notified, '/muster/notified', { type: 'notified' }],
  ['a proxy', keys.proxy('m1'), '/muster/proxy/m1', { type: 'proxy', machine: 'm1' }],
  [
    'ports in use',
    keys.proxied('m1', 'm2'),
    '/muster/proxied/m1/m2',
    { type: 'proxied', entry: 'm1', machine: 'm2' },
  ],
  ['a restore', keys.restore, '/muster/restore', { type: 'restore' }],
  [
    'a release',
    keys.release('m1', 'a.service'),
    '/muster/release/m1/a.service',
    { type: 'release', machine: 'm1', unit: 'a.service' },
  ],
  ['the turn of a server', keys.serverTurn, '/muster/roster/turn', { type: 'serverTurn' }],
  ['the keepers', keys.keepers, '/muster/keepers', { type: 'keepers' }],
  ['a file', keys.file('abc'), '/muster/file/abc', { type: 'file', hash: 'abc' }],
  [
    'a unit',
    keys.unit('web@1.service'),
    '/muster/unit/web@1.service',
    { type: 'unit', unit: 'web@1.service' },
  ],
  [
    'a placement',
    keys.placement('x.timer'),
    '/muster/placement/x.timer',
    { type: 'placement', unit: 'x.timer' },
  ],
  ['a machine', keys.machine('m1'), '/muster/machine/m1', { type: 'machine', machine: 'm1' }],
  [
    'settings',
    keys.settings('m1'),
    '/muster/machine-settings/m1',
    { type: 'settings', machine: 'm1' },
  ],
  [
    'an assignment',
    keys.assignment('m1', 'x.service'),
    '/muster/assignment/m1/x.service',
    { type: 'assignment', machine: 'm1', unit: 'x.service' },
  ],
  [
    'a state',
    keys.state('m1', 'x.service'),
    '/muster/state/m1/x.service',
    { type: 'state', machine: 'm1', unit: 'x.service' },
  ],
  ['the policy', keys.policy, '/muster/policy', { type: 'policy' }],
  ['moves', keys.moves, '/muster/moves', { type: 'moves' }],
  ['a home', keys.home('x'), '/muster/home/x', { type: 'home', unit: 'x' }],
  ['limits', keys.limits('p'), '/muster/limits/p', { type: 'limits', project: 'p' }],
  [
    'dataOperation',
    keys.dataOperation('a.service'),
    '/muster/data-operation/a.service',
    { type: 'dataOperation', unit: 'a.service' },
  ],
  [
    'data',
    keys.machineData('m1'),
    '/muster/machine-data/m1',
    { type: 'machineData', machine: 'm1' },
  ],
  ['an attempt', keys.attempt('p'), '/muster/attempt/p', { type: 'attempt', project: 'p' }],
  ['packages', keys.packages('g'), '/muster/packages/g', { type: 'packages', group: 'g' }],
  ['a group', keys.updates('g'), '/muster/updates/g', { type: 'updates', group: 'g' }],
  ['a project', keys.project('p'), '/muster/project/p', { type: 'project', project: 'p' }],
  [
    'a revision',
    keys.revision('p', 12),
    '/muster/revision/p/12',
    { type: 'revision', project: 'p', number: 12 },
  ],
  [
    'an address',
    keys.address('x', 'm1'),
    '/muster/address/x/m1',
    { type: 'address', unit: 'x', machine: 'm1' },
  ],
  ['a certificate', keys.holder('n'), '/muster/certificate/n', { type: 'holder', name: 'n' }],
  ['a credential', keys.credential('n'), '/muster/credential/n', { type: 'credential', name: 'n' }],
  ['what was told last', keys.told('m1'), '/muster/told/m1', { type: 'told', machine: 'm1' }],
])('%s: name and path', (_, key, name, path) => {
  expect(key).toBe(name);
  expect(keys.path(key)).toEqual(path);
});

test.each([
  ['/other/unit/x.service', 'another prefix'],
  ['/muster2/unit/x.service', 'a prefix that only begins alike'],
  ['/muster/slot/1', 'a kind of a later version'],
  ['/muster/unit/', 'no name'],
  ['/muster/unit/a/b', 'a name with a slash'],
  ['/muster/assignment/m1', 'no unit'],
  ['/muster/assignment/m1/x/y', 'too deep'],
  ['/muster/unit', 'only the kind'],
  ['/muster/revision/p/01', 'not a number of a revision'],
  ['/muster/cluster/x', 'below a single key'],
])('%s is unknown: %s', (key) => {
  expect(keys.path(key)).toEqual({ type: 'unknown' });
});

test.each(['', 'muster', '/muster/', '/', '/a//b', '/a b'])(
  'the prefix %j is refused',
  (prefix) => {
    expect(() => createKeyBuilder(prefix)).toThrow(InvalidInputError);
  },
);

test('a range holds what begins with its prefix and nothing else', () => {
  const range = keys.range('assignment', 'm1');
  expect(isInRange(range, '/muster/assignment/m1/x.service')).toBe(true);
  expect(isInRange(range, '/muster/assignment/m10/x.service')).toBe(false);
  expect(isInRange(range, '/muster/assignment/m1')).toBe(false);
});

import { hashUnitFile, parseUnitFile } from '@muster/core/unit-file/parser';
import { upgradeWarnings } from './newly-stateful.ts';
import type { Host } from './ssh-host.ts';

const withData = '[Service]\nStateDirectory=%p\n';
const files: Readonly<Record<string, string>> = {
  'db.service': withData,
  'bound.service': '[Service]\nBindPaths=/srv/a:/a\n',
  'shard@.service': withData,
  'shard@1.service': withData,
  'plain.service': '[Service]\nCacheDirectory=plain\n',
  'said-yes.service': `${withData}[X-Fleet]\nSticky=yes\n`,
  'said-no.service': `${withData}[X-Fleet]\nSticky=no\n`,
  'global.service': `${withData}[X-Fleet]\nGlobal=true\n`,
};
const member = { role: 'server', address: null, etcd: null, cluster: 'x' } as const;
const oldHost = { member, installsMuster: true, version: '0.7.0' };

/** Responds like the musterctl of 0.7.0. */
function serverWith(names: readonly string[]): Host {
  const fileOf = (name = '') => parseUnitFile(files[name] ?? '');
  const list = names.map((name) => ({ name, hash: hashUnitFile(fileOf(name)) }));
  const read: Host['read'] = async (_, options) => {
    const [verb, name] = options?.args ?? [];
    return JSON.stringify(verb === 'cat' ? { name, ...fileOf(name) } : list);
  };
  return { read } as Host;
}

test('an upgrade of 0.7.0 lists the units that have data and no Sticky=', async () => {
  expect(await upgradeWarnings(serverWith(Object.keys(files)), [oldHost])).toEqual([
    expect.stringMatching(/: bound.service, db.service, shard@.service\. .* needs Sticky=no/),
  ]);
});

test('nothing is said without such units, or without an upgrade of 0.7.0', async () => {
  expect(await upgradeWarnings(serverWith(['plain.service']), [oldHost])).toEqual([]);
  const others = [
    { ...oldHost, version: '0.8.0' },
    { ...oldHost, installsMuster: false },
    { ...oldHost, member: null },
  ];
  expect(await upgradeWarnings(serverWith(['db.service']), others)).toEqual([]);
});

test('a failed read is not taken for an empty list', async () => {
  const server = { ...serverWith([]), read: () => Promise.reject(new Error('etcd is down')) };
  expect(await upgradeWarnings(server, [oldHost])).toEqual([
    expect.stringMatching(/^cannot tell .*etcd is down/),
  ]);
});

import { createApiClient } from '@muster/client/client';
import type { UnitLinter } from '@muster/core/interfaces/unit-linter';
import { ApiFixture } from '../testing/fixture.ts';

const linted: string[][] = [];
const linter: UnitLinter = {
  lint: async (files) => {
    linted.push([...files.keys()]);
    return new Map([['a.service', [{ line: 3, message: 'systemd: odd' }]]]);
  },
};

let fixture: ApiFixture;
beforeEach(async () => {
  linted.length = 0;
  fixture = await ApiFixture.open({ linter });
});
afterEach(() => fixture.close());

test('findings of systemd about new content are among the warnings', async () => {
  const client = createApiClient({ endpoint: `unix:${fixture.socketPath}` });
  const file = '[Service]\nExecStart=/bin/true\nOdd=1\n';
  const submit = async () => {
    const { units } = await client.writeUnits([
      { name: 'a.service', file },
      { name: 'b.service', file },
    ]);
    return units.map(({ warnings }) => warnings);
  };
  expect(await submit()).toEqual([['systemd: odd'], []]);
  expect(await submit()).toEqual([[], []]);
  await client.writeUnits([{ name: 'a.service', desiredState: 'launched' }]);
  expect(linted).toEqual([
    ['a.service', 'b.service'],
    ['a.service', 'b.service'],
  ]);
});

test('a plan has the findings of systemd about its new files', async () => {
  const client = createApiClient({ endpoint: `unix:${fixture.socketPath}` });
  const file = '[Service]\nExecStart=/bin/true\nOdd=1\n';
  const { changes } = await client.planProject('shop', {
    units: [{ name: 'a.service', file, desiredState: 'launched' }],
  });
  expect(changes).toMatchObject([{ warnings: ['systemd: odd'] }]);
});

test('a response does not wait for a slow systemd', async () => {
  const silent = { lint: () => new Promise<never>(() => undefined) };
  const other = `${fixture.socketPath}2`;
  await fixture.serve(other, { linter: silent });
  const client = createApiClient({ endpoint: `unix:${other}` });
  const file = '[Service]\nExecStart=/bin/true\n';
  const { units } = await client.writeUnits([{ name: 'a.service', file }]);
  expect(units).toMatchObject([{ result: 'created', warnings: [] }]);
});

test('a response without new content does not wait for systemd at all', async () => {
  const units = [{ name: 'a.service', file: '[Service]\nExecStart=/bin/true\n' }];
  await createApiClient({ endpoint: `unix:${fixture.socketPath}` }).writeUnits(units);
  const silent = { lint: () => new Promise<never>(() => undefined) };
  const endless = { now: () => 0, monotonic: () => 0, sleep: () => new Promise<never>(() => {}) };
  const other = `${fixture.socketPath}2`;
  await fixture.serve(other, { linter: silent, clock: endless });
  const client = createApiClient({ endpoint: `unix:${other}`, timeoutMs: 3_000 });
  expect((await client.writeUnits(units)).units).toMatchObject([{ result: 'unchanged' }]);
});

test('a file with very many blank lines does not keep the server busy', async () => {
  const client = createApiClient({ endpoint: `unix:${fixture.socketPath}` });
  const file = `[Service]\nExecStart=/bin/true\n${'\n'.repeat(500_000)}Restart=no\n`;
  // Quadratic work would take minutes.
  const { units } = await client.writeUnits([{ name: 'b.service', file }]);
  expect(units).toMatchObject([{ result: 'created' }]);
});

test('a missing companion unit is named in a warning', async () => {
  const client = createApiClient({ endpoint: `unix:${fixture.socketPath}` });
  const socket = { name: 'ask.socket', file: '[Socket]\nListenStream=1\nAccept=yes\n' };
  const template = {
    name: 'ask@.service',
    file: '[Service]\nExecStart=/bin/cat\n[X-Fleet]\nGlobal=true\n',
  };
  const warningsOf = async (): Promise<readonly string[]> => {
    const { units } = await client.writeUnits([socket]);
    await client.destroyUnits([socket.name]);
    return units[0]?.warnings ?? [];
  };
  const needed = [expect.stringMatching(/^Accept=yes needs ask@\.service .* load ask@\.service"$/)];
  expect(await warningsOf()).toEqual(needed);
  await client.writeUnits([template]);
  expect(await warningsOf()).toEqual(needed);
  await client.writeUnits([{ ...template, desiredState: 'loaded' }]);
  expect(await warningsOf()).toEqual([]);
});

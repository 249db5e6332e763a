import type { UnitRegistry } from '@muster/core/interfaces/unit-registry';
import type { Clock } from '@muster/core/runtime/clock';
import { listRowKeyFunctions } from '@muster/protocol/list-changes';
import type { HttpExchange } from '../http/exchange.ts';
import { incrementalListHandler } from './list-handlers.ts';

test('a long list is written once for a snapshot, also while the store is silent', async () => {
  const snapshot = { revision: 7, units: new Map() };
  let silentSince: number | null = null;
  const view = { snapshot: () => snapshot, silentSince: () => silentSince };
  const units = { clusterForDisplay: async () => view } as unknown as UnitRegistry;
  const context = { units, clock: {} as Clock };
  let renders = 0;
  const answer = incrementalListHandler('units', listRowKeyFunctions.units, ({ revision }) => {
    renders += 1;
    return { revision, units: [{ name: 'a}.service' }] };
  });
  const ask = async (): Promise<unknown> => {
    let length = 0;
    let text: Buffer = Buffer.alloc(0);
    const res = {
      writeHead: (_: number, headers: Record<string, number>) => {
        length = headers['Content-Length'] ?? 0;
      },
      end: (body: Buffer) => void (text = body),
    };
    await answer({ res, query: new URLSearchParams() } as unknown as HttpExchange, context);
    expect(text).toHaveLength(length);
    return JSON.parse(text.toString());
  };
  const body = { revision: 7, units: [{ name: 'a}.service' }] };
  expect(await ask()).toEqual(body);
  silentSince = 5;
  expect(await ask()).toEqual({ ...body, silentSince });
  expect(await ask()).toEqual({ ...body, silentSince });
  silentSince = null;
  expect(await ask()).toEqual(body);
  expect(renders).toBe(1);
});

import type { ClusterSnapshot } from '../interfaces/cluster-view.ts';
import { reachFailureOf } from './proxy-reach.ts';

test.each([
  [{}, /port 80$/],
  [{ mtu: 1400 }, /port 80, because the network drops full-size packets, .* 1400 bytes/],
])('a failed probe with %j is reported as %s', (cause, sentence) => {
  const copy = { unit: 'web.service', machine: 'm2' };
  const byCopy = (fields: object) => new Map([[copy.unit, new Map([[copy.machine, fields]])]]);
  const snapshot = {
    assignments: byCopy({ modRevision: 1 }),
    addresses: byCopy({ ...copy, isUp: true, modRevision: 2, expectedProxies: ['m1'] }),
    proxies: new Map([
      ['m1', { probedRevision: 2, unreachable: [{ ...copy, port: 80, ...cause }] }],
    ]),
  } as unknown as ClusterSnapshot;
  expect(reachFailureOf(snapshot, copy)).toMatch(sentence);
});

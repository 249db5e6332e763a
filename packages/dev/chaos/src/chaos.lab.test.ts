// lab: alone
// needs: root:bare-trixie deb nft wirefilter
// suite: nightly
import { Lab, testLabName } from '@muster/lab/lab';
import { countsOf } from './counts.ts';
import type { TimedFault } from './faults/fault.ts';
import { planNetwork } from './faults/plan-faults.ts';
import { runChaos } from './run.ts';
import { layoutFor } from './shape.ts';

jest.setTimeout(480_000);

/**
 * Two servers are lost, which is an outage of etcd, and a worker stays away until its units have
 * moved. No loss is undisturbed, so no bound of a failover makes this test depend on speed. The requests
 * are spread over the round, which has to go on after a slow computer has brought the servers back.
 */
const faults: readonly TimedFault[] = [
  { atMs: 500, fault: { kind: 'power-cut', machine: 1, forMs: 3000 } },
  { atMs: 500, fault: { kind: 'hang', machine: 2, forMs: 3000 } },
  { atMs: 500, fault: { kind: 'cut', machine: 4, forMs: 55_000 } },
  { atMs: 8000, fault: { kind: 'musterd-kill', machine: 5 } },
];

const lab = new Lab(testLabName('chaos'));
afterEach(() => lab.down());

test('a round of faults in the installed cluster causes no violation', async () => {
  const { evidence, violations } = await runChaos({
    lab,
    setup: { shape: 'installed' },
    seed: 4,
    faultsOf: (round) => (round === 1 ? faults : null),
    say: () => undefined,
  });
  expect(violations).toEqual([]);
  // Without faults and requests, the run would prove nothing.
  expect(evidence.faults).toHaveLength(faults.length);
  expect(evidence.requests.filter(({ outcome }) => outcome === 'done').length).toBeGreaterThan(5);
  expect(countsOf(evidence).join('\n')).toMatch(/[1-9]\d* moves/);
  // The checks of undisturbed losses would pass silently without elections and deletions.
  expect(evidence.elections.length).toBeGreaterThan(1);
  expect(
    evidence.changes.some(({ key, record }) => key.startsWith('machine/') && record === null),
  ).toBe(true);
});

test('each fault of real hosting alone causes no violation', async () => {
  const setup = { shape: 'installed' } as const;
  const { evidence, violations } = await runChaos({
    lab,
    setup,
    seed: 1,
    faultsOf: (round) => (round <= 7 ? planNetwork(1, round, layoutFor(setup)).slice(0, 1) : null),
    say: () => undefined,
  });
  expect(violations).toEqual([]);
  expect(evidence.faults).toHaveLength(7);
}, 900_000);

// The link has a round trip of 60 ms, 50 Mbit/s down and 10 up. musterctl runs in a network
// namespace whose only way out is the lab's relay, so its own downloads count too. The machine
// reaches the npm registry directly. The relay has no loss and no slow start, so a real link is
// slower. Too many bytes or round trips fail the run, and too much time is only marked.
//
// Bytes are those of both directions, with TLS and without the headers of packets. Round trips are
// the longest chain in which each side sends after the other's data has arrived, on any connection.
// Handshakes and heartbeats count, and parallel requests count once. The time apart from the build
// leaves out the build script, but not the storing of its output.

import type { Lab } from '@muster/lab/lab';
import { homeLink, noLink } from '@muster/lab/slow-link';
import { step } from '../progress.ts';
import { seconds } from '../row.ts';
import type { AddRows, Row } from '../row.ts';
import { measureSteps } from './deploy-steps.ts';
import type { StepCost, StepName } from './deploy-steps.ts';

interface Limits {
  /** For both directions together. */
  readonly bytes?: number;
  readonly roundTrips?: number;
  /** How much longer the step may take than without the link, apart from the build. */
  readonly extraMs?: number;
}

const limitsOfSteps: readonly (readonly [StepName, Limits])[] = [
  ['first deploy', { bytes: 3_000_000, extraMs: 8_000 }],
  ['change of one line', { bytes: 300_000, roundTrips: 30 }],
  ['unchanged apply', { roundTrips: 20 }],
  ['status', { roundTrips: 8 }],
];

/** Measures deploys of a Next.js application over a home link. The baseline has no such link. */
export async function linkRows(lab: Lab, add: AddRows): Promise<void> {
  // The link is first, so that a cache in front of the npm registry cannot flatter it.
  step('a new cluster, with the link');
  const linked = await measureSteps(lab, homeLink);
  step('a new cluster, without the link');
  const direct = await measureSteps(lab, noLink);

  for (const [name, limits] of limitsOfSteps) {
    const rows = rowsOfStep(linked[name], direct[name], limits);
    add(...rows.map((row) => ({ ...row, what: `${name}: ${row.what}` })));
  }
}

function rowsOfStep(linked: StepCost, direct: StepCost, limits: Limits): Row[] {
  const { bytes = Infinity, roundTrips = Infinity, extraMs = Infinity } = limits;
  const rows: Row[] = [
    {
      what: `bytes${limitText(bytes, size)}`,
      measured: `${size(total(linked))} (${size(linked.bytesUp)} up)`,
      floor: size(total(direct)),
      ratio: null,
      hasFailed: total(linked) > bytes,
    },
    {
      what: `round trips${limitText(roundTrips, String)}`,
      measured: `${linked.roundTrips} (connections: ${linked.connections})`,
      floor: null,
      ratio: null,
      hasFailed: linked.roundTrips > roundTrips,
    },
    timeRow('time', linked.ms, direct.ms),
  ];
  if (linked.buildMs === null || direct.buildMs === null) return rows;

  const what = `time apart from the build${limitText(extraMs, (ms) => `+${ms / 1000} s`)}`;
  return [...rows, timeRow(what, linked.ms - linked.buildMs, direct.ms - direct.buildMs, extraMs)];
}

function timeRow(what: string, ms: number, floorMs: number, extraMs = Infinity): Row {
  const difference = `${ms < floorMs ? '-' : '+'}${seconds(Math.abs(ms - floorMs))}`;
  const verdict = ms - floorMs > extraMs ? ', over the limit' : '';
  const measured = `${seconds(ms)} (${difference}${verdict})`;
  return { what, measured, floor: seconds(floorMs), ratio: ms / floorMs };
}

function limitText(limit: number, render: (limit: number) => string): string {
  return limit === Infinity ? '' : `, at most ${render(limit)}`;
}

function total({ bytesUp, bytesDown }: StepCost): number {
  return bytesUp + bytesDown;
}

function size(bytes: number): string {
  return bytes < 1e6 ? `${Math.round(bytes / 1e3)} kB` : `${(bytes / 1e6).toFixed(2)} MB`;
}

import type { UnitRegistry } from '@muster/core';
import type { WaitLine } from '@muster/protocol';
import type { Exchange } from '../http/exchange.ts';
import { readJson } from '../http/request-body.ts';
import { readWaitRequest } from '../v1/read-request.ts';
import { earlyAnswer } from './early-answer.ts';
import { waitForUnits } from './wait.ts';
import type { WaitOptions } from './wait.ts';

interface WaitContext extends Pick<WaitOptions, 'explainer' | 'clock'> {
  readonly units: UnitRegistry;
}

const headers = { 'Content-Type': 'application/x-ndjson' };

export async function postWait(exchange: Exchange, context: WaitContext): Promise<void> {
  const { res, signal } = exchange;
  const { units, explainer, clock } = context;
  const request = readWaitRequest(await readJson(exchange));
  const opening = units.cluster();
  const early = await earlyAnswer(context, request, opening);
  if (early !== null) {
    res.writeHead(200, headers).end(asText(early));
    return;
  }
  const view = await opening;
  // Throws when there is no snapshot. Once the response has begun, no error status can be sent.
  view.snapshot();
  res.writeHead(200, headers);
  res.flushHeaders();
  const send = (lines: readonly WaitLine[]): void => {
    // A client that does not read gets no more lines about waiting. They would fill the memory.
    const isIdle = lines[0]?.type === 'waiting' && res.writableNeedDrain;
    if (!signal.aborted && !isIdle) res.write(asText(lines));
  };
  await waitForUnits({ view, explainer, clock, request, send, signal });
  res.end();
}

function asText(lines: readonly WaitLine[]): string {
  return lines.map((line) => `${JSON.stringify(line)}\n`).join('');
}

import type { ApiClient, JournalOptions } from '@muster/client/client';
import { UnreachableError } from '@muster/client/endpoint';
import { linkSignals } from '@muster/core/runtime/signals';
import { realTimer } from '@muster/core/runtime/timeout';
import type { Terminal } from '../output/terminal.ts';
import { isUnavailableError } from './api-errors.ts';

interface FollowJournalOptions {
  readonly unit: string;
  /** If `machine` is set, only the journal of that machine is shown, even if the unit moves. */
  readonly query: JournalOptions;
  readonly signal: AbortSignal;
}

/** The interval at which the program checks whether the unit has moved. */
const checkIntervalMs = 2000;
const retryMs = 1000;

/**
 * Why one journal request ended. The output is complete up to `until`, a time from
 * performance.now(), which is null if the response never began.
 */
type Ended =
  | { readonly type: 'moved'; readonly until: number; readonly to: string }
  | { readonly type: 'broken'; readonly until: number | null; readonly why: unknown };

/**
 * Shows a unit's journal until the signal aborts. It follows the unit to other machines, and
 * reconnects when musterd or the machine is back; messages on standard error say so. Lines from
 * within a second of such a gap may appear twice.
 * @throws the error of the first request, if that fails
 */
export async function followJournal(
  client: ApiClient,
  terminal: Terminal,
  plan: FollowJournalOptions,
): Promise<void> {
  const { unit, query, signal } = plan;
  const isFixed = query.machine !== undefined;
  let holder = query.machine ?? (await findHolder(client, unit));
  let completeUntil: number | null = null;
  let isOutageReported = false;
  while (!signal.aborted) {
    const nextQuery = {
      ...query,
      ...sinceGap(completeUntil),
      ...(holder === null ? {} : { machine: holder }),
    };
    const ended = await showUntilEnd(client, terminal, { ...plan, query: nextQuery }, isFixed);
    if (signal.aborted) return;
    if (ended.until !== null) {
      completeUntil = ended.until;
      isOutageReported = false;
    }
    if (ended.type === 'moved') {
      terminal.printError(`-- ${unit} is on ${ended.to} now --`);
      holder = ended.to;
      continue;
    }
    if (completeUntil === null || !isUnavailableError(ended.why)) throw ended.why;
    if (!isOutageReported) terminal.printError(`-- ${ended.why.message}; trying again --`);
    isOutageReported = true;
    await realTimer.sleep(retryMs, signal);
    if (!isFixed) holder = (await findHolder(client, unit).catch(() => null)) ?? holder;
  }
}

/**
 * Requests everything since the gap began. The time is relative, because the machine's clock may
 * differ from the local one.
 */
function sinceGap(completeUntil: number | null): Pick<JournalOptions, 'lines' | 'since'> {
  if (completeUntil === null) return {};
  const seconds = Math.ceil((performance.now() - completeUntil) / 1000) + 1;
  return { lines: null, since: `-${seconds}s` };
}

async function showUntilEnd(
  client: ApiClient,
  terminal: Terminal,
  { unit, query, signal }: FollowJournalOptions,
  isFixed: boolean,
): Promise<Ended> {
  const controller = new AbortController();
  const both = linkSignals([signal, controller.signal]).signal;
  const holder = isFixed ? undefined : query.machine;
  const show = async (): Promise<Ended> => {
    let hasBegun = false;
    const onBegin = (): void => void (hasBegun = true);
    try {
      for await (const piece of client.journal(unit, { ...query, onBegin }, both)) {
        await terminal.write(piece);
      }
      throw new UnreachableError(`the journal of ${unit} ended`);
    } catch (why) {
      return { type: 'broken', until: hasBegun ? performance.now() : null, why };
    }
  };
  const shown = show();
  const moved = holder === undefined ? shown : untilMoved(client, { unit, holder, signal: both });
  const ended = await Promise.race([shown, moved]);
  controller.abort();
  await shown;
  return ended;
}

/** Resolves when the unit is on another machine. Failed requests are ignored. */
async function untilMoved(
  client: ApiClient,
  { unit, holder, signal }: { unit: string; holder: string; signal: AbortSignal },
): Promise<Ended> {
  let until = performance.now();
  while (!signal.aborted) {
    await realTimer.sleep(checkIntervalMs, signal);
    const now = performance.now();
    const to = signal.aborted ? null : await findHolder(client, unit).catch(() => null);
    if (to !== null && to !== holder) return { type: 'moved', until, to };
    if (to === holder) until = now;
  }
  return { type: 'broken', until, why: new UnreachableError('interrupted') };
}

/** Returns the machine that holds the unit; null if there is no unit, or not exactly one holder. */
async function findHolder(client: ApiClient, unit: string): Promise<string | null> {
  const machines = (await client.unit(unit))?.machines ?? [];
  const holders = machines.filter(({ role }) => role === 'holder');
  return holders.length === 1 ? (holders[0]?.machine ?? null) : null;
}

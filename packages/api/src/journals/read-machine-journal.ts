import { isTooOld } from '@muster/client';
import { linkSignals } from '@muster/core';
import { splitLines } from '@muster/protocol';
import type { LocalJournalLine } from '@muster/protocol';
import { localJournalLine } from '@muster/protocol/schemas/journal-schemas';
import type { ApiContext } from '../http/context.ts';
import { HttpError } from '../http/http-error.ts';
import { apiUrlOf, getFromPeer } from '../http/peers.ts';
import { matchesSchema } from '../v1/check-body.ts';
import { streamLocalJournal, maxJournalEntryLength } from './local-journal.ts';

const silenceMs = 5000;
/** The limit for the query string, because Node accepts only 16 kB of request headers. */
const maxQueryLength = 15_000;

interface Question {
  readonly machine: string;
  readonly search: URLSearchParams;
  readonly signal: AbortSignal;
}

/** Yields one machine's journal lines with their lengths. Throws if they are incomplete. */
export async function* readMachineJournal(
  context: ApiContext,
  question: Question,
): AsyncGenerator<{ readonly line: LocalJournalLine; readonly size: number }> {
  const { machine, search, signal } = question;
  const pieces =
    machine === context.self.machineId
      ? streamLocalJournal(context, search, signal)
      : remoteJournal(context, question);
  for await (const texts of splitLines(pieces, 2 * maxJournalEntryLength)) {
    for (const text of texts) {
      const line: unknown = JSON.parse(text ?? 'null');
      if (!matchesSchema(localJournalLine, line))
        throw new HttpError(502, 'bad-answer', 'its answer is no journal');
      if (line.type === 'error') throw new HttpError(502, line.code, line.message);
      yield { line, size: text?.length ?? 0 };
    }
  }
  signal.throwIfAborted();
}

async function* remoteJournal(
  context: ApiContext,
  { machine, search, signal }: Question,
): AsyncGenerator<Uint8Array> {
  const { units, clock } = context;
  const query = search.toString();
  if (query.length > maxQueryLength) {
    throw new HttpError(400, 'too-many-units', 'it has too many of these units; name fewer');
  }
  const { machines } = (await units.cluster()).snapshot();
  const apiUrl = apiUrlOf(machine, machines.get(machine) ?? null);
  signal.throwIfAborted();
  const ended = new AbortController();
  const end = (): void => ended.abort();
  const call = linkSignals([signal, ended.signal]);
  // Null while the consumer holds up the stream, which must not count towards the idle timeout.
  let waitsSince: number | null = clock.monotonic();
  const endWhenSilent = async (): Promise<void> => {
    while (!call.signal.aborted) {
      const left = silenceMs - (waitsSince === null ? 0 : clock.monotonic() - waitsSince);
      if (left <= 0) end();
      else await clock.sleep(left, call.signal);
    }
  };
  void endWhenSilent();
  try {
    const path = `/v1/local/journal?${query}`;
    const request = { machine, apiUrl, path, signal: call.signal };
    const { status, body } = await getFromPeer(context, request);
    if (isTooOld({ status })) {
      const message = 'its musterd is too old for this, or refuses this server';
      throw new HttpError(502, 'machine-too-old', message);
    }
    if (status !== 200) throw new HttpError(502, 'bad-answer', `it answers with status ${status}`);
    for await (const piece of body) {
      waitsSince = null;
      yield piece;
      waitsSince = clock.monotonic();
    }
  } catch (error) {
    if (!call.signal.aborted && error instanceof HttpError) throw error;
    throw new HttpError(502, 'machine-silent', 'it does not answer', { cause: error });
  } finally {
    end();
  }
}

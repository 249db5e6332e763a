import { useEffect, useMemo } from 'preact/hooks';
import { machineName } from '../model/cluster.ts';
import type { Cluster } from '../model/cluster.ts';
import { minuteMs, minuteOf } from '../model/events.ts';
import type { Entry } from '../model/events.ts';
import { hasWords, wordsOf } from '../model/text.ts';
import { param, setParam } from '../parts/address.ts';
import { choice, Choices, WordFilter } from '../parts/controls.tsx';
import { EventList } from '../parts/event-list.tsx';
import { usePage } from '../parts/hooks.ts';
import { MinuteBars, minuteLabel } from '../parts/minute-bars.tsx';

export function EventsView() {
  const { cluster, log } = usePage();
  const query = param('q');
  const minute = Number(param('minute')) || 0;
  const found = useMemo(() => search(cluster, log.entries, wordsOf(query)), [log.entries, query]);
  const ofHour = useMemo(() => byFilter(found), [found]);
  const lists = useMemo(
    () => (minute === 0 ? ofHour : byFilter(found.filter(({ at }) => minuteOf(at) === minute))),
    [found, minute],
  );
  useEffect(() => {
    if (minute > 0 && minute * minuteMs < log.readSince && log.problem === null)
      void log.readEarlier(minute * minuteMs);
  }, [minute, log.isReading]);
  return (
    <>
      <h1>Events</h1>
      <MinuteBars
        entries={ofHour.get(choice()) ?? []}
        chosen={minute}
        onChoose={(next) => setParam('minute', next === minute ? '' : String(next))}
      />
      <div class="tools">
        <Choices lists={lists} />
        {minute > 0 && (
          <button aria-pressed title="Show all minutes" onClick={() => setParam('minute', '')}>
            {minuteLabel(minute)} ×
          </button>
        )}
        <WordFilter name="q" label="Filter" hint="a word" />
      </div>
      <EventList
        key={location.hash}
        entries={lists.get(choice()) ?? []}
        first={100}
        isEndless={minute === 0}
      />
    </>
  );
}

function search(
  cluster: Cluster,
  entries: readonly Entry[],
  words: readonly string[],
): readonly Entry[] {
  if (words.length === 0) return entries;
  return entries.filter(({ text, machine }) =>
    hasWords(`${text} ${machineName(cluster, machine)}`, words),
  );
}

function byFilter(entries: readonly Entry[]): Map<string, readonly Entry[]> {
  return new Map([
    ['all', entries],
    ['wrong', entries.filter(({ kind }) => kind === 'wrong')],
    ['people', entries.filter(({ kind }) => kind === 'people')],
    ['machines', entries.filter(({ unit, machine }) => unit === null && machine !== null)],
  ]);
}

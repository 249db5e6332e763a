import { useEffect, useMemo } from 'preact/hooks';
import { machineName } from '../model/cluster.ts';
import type { Cluster } from '../model/cluster.ts';
import { epochMinuteOf, minuteMs } from '../model/events.ts';
import type { EventEntry } from '../model/events.ts';
import { containsAllWords, splitSearchWords } from '../model/text.ts';
import { FilterButtons, SearchField, selectedFilter } from '../parts/controls.tsx';
import { EventList } from '../parts/event-list.tsx';
import { usePage } from '../parts/hooks.ts';
import { EventsPerMinuteChart, minuteLabel } from '../parts/minute-bars.tsx';
import { getUrlParam, setUrlParam } from '../parts/url-hash.ts';

export function EventsView() {
  const { cluster, log } = usePage();
  const query = getUrlParam('q');
  const minute = Number(getUrlParam('minute')) || 0;
  const found = useMemo(
    () => search(cluster, log.entries, splitSearchWords(query)),
    [log.entries, query],
  );
  const ofHour = useMemo(() => byFilter(found), [found]);
  const lists = useMemo(
    () =>
      minute === 0 ? ofHour : byFilter(found.filter(({ at }) => epochMinuteOf(at) === minute)),
    [found, minute],
  );
  useEffect(() => {
    if (minute > 0 && minute * minuteMs < log.readSince && log.problem === null)
      void log.readEarlier(minute * minuteMs);
  }, [minute, log.isReading]);
  return (
    <>
      <h1>Events</h1>
      <EventsPerMinuteChart
        entries={ofHour.get(selectedFilter()) ?? []}
        chosen={minute}
        onChoose={(next) => setUrlParam('minute', next === minute ? '' : String(next))}
      />
      <div class="tools">
        <FilterButtons lists={lists} />
        {minute > 0 && (
          <button aria-pressed title="Show all minutes" onClick={() => setUrlParam('minute', '')}>
            {minuteLabel(minute)} ×
          </button>
        )}
        <SearchField name="q" label="Filter" hint="a word" />
      </div>
      <EventList
        key={location.hash}
        entries={lists.get(selectedFilter()) ?? []}
        first={100}
        isEndless={minute === 0}
      />
    </>
  );
}

function search(
  cluster: Cluster,
  entries: readonly EventEntry[],
  words: readonly string[],
): readonly EventEntry[] {
  if (words.length === 0) return entries;
  return entries.filter(({ text, machine }) =>
    containsAllWords(`${text} ${machineName(cluster, machine)}`, words),
  );
}

function byFilter(entries: readonly EventEntry[]): Map<string, readonly EventEntry[]> {
  return new Map([
    ['all', entries],
    ['wrong', entries.filter(({ kind }) => kind === 'wrong')],
    ['people', entries.filter(({ kind }) => kind === 'people')],
    ['machines', entries.filter(({ unit, machine }) => unit === null && machine !== null)],
  ]);
}

import { useEffect, useMemo, useRef, useState } from 'preact/hooks';
import { maxEventLogEntries } from '../live/event-log.ts';
import { groupEventsIntoLines, minuteMs } from '../model/events.ts';
import type { EventEntry, GroupedEventLine } from '../model/events.ts';
import { formatNumber, formatTimeOfDay } from '../model/text.ts';
import { usePage } from './hooks.ts';
import { ErrorMessage, LinkedText } from './text.tsx';

const kindLabels: Readonly<Record<EventEntry['kind'], string>> = {
  wrong: 'problem',
  people: 'user action',
  decided: 'automatic action',
  routine: 'routine',
};

const nextMinute = (time: number): string => formatTimeOfDay(time + minuteMs).slice(0, 5);

export function EventLines({ lines }: { lines: readonly GroupedEventLine[] }) {
  return (
    <ol class="events">
      {lines.map(({ entry: { id, time, at, kind }, text }) => (
        <li key={id} data-row>
          <time
            title={time === null ? 'Its exact time was not recorded.' : new Date(time).toString()}
          >
            {at !== null && (time === null ? `by ${nextMinute(at)}` : formatTimeOfDay(at))}
          </time>
          <i class={`mark ${kind}`} role="img" aria-label={kindLabels[kind]} />
          <LinkedText of={text} />
        </li>
      ))}
    </ol>
  );
}

/** Shows `first` lines, and loads older ones on a click or, with `isEndless`, on scrolling. */
export function EventList({
  entries,
  first,
  isEndless = false,
}: {
  entries: readonly EventEntry[];
  first: number;
  isEndless?: boolean;
}) {
  const { log } = usePage();
  const [limit, setLimit] = useState(first);
  const lines = useMemo(() => groupEventsIntoLines(entries, limit + 1), [entries, limit]);
  const button = useRef<HTMLButtonElement>(null);
  useEffect(() => {
    const atEnd = (): void => {
      if (isEndless && button.current && button.current.getBoundingClientRect().top < innerHeight)
        button.current.click();
    };
    addEventListener('scroll', atEnd);
    return () => removeEventListener('scroll', atEnd);
  }, [isEndless]);
  const hasMore = lines.length > limit;
  const isFull = log.entries.length >= maxEventLogEntries;
  return (
    <>
      <EventLines lines={lines.slice(0, limit)} />
      {lines.length === 0 && (
        <p class="quiet">There are none{log.hasEarlier && ' among those that have been loaded'}.</p>
      )}
      <ErrorMessage of={log.problem} />
      {(hasMore || (log.hasEarlier && !isFull)) && (
        <button
          class="more"
          data-row
          ref={button}
          onClick={() => (hasMore ? setLimit(limit + 100) : void log.readEarlier())}
        >
          {log.isReading ? 'Loading …' : 'Earlier events'}
        </button>
      )}
      {isFull && !hasMore && (
        <p class="quiet">
          The web UI keeps {formatNumber(maxEventLogEntries)} events. musterctl events shows earlier
          ones.
        </p>
      )}
    </>
  );
}

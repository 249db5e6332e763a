import { useMemo } from 'preact/hooks';
import { epochMinuteOf, minuteMs } from '../model/events.ts';
import type { EventEntry } from '../model/events.ts';
import { formatTimeOfDay, pluralize } from '../model/text.ts';
import { usePage } from './hooks.ts';

export const minuteLabel = (minute: number): string =>
  formatTimeOfDay(minute * minuteMs).slice(0, 5);

/** A bar for each minute of the last hour. The arrow keys move between them. */
export function EventsPerMinuteChart({
  entries,
  chosen,
  onChoose,
}: {
  entries: readonly EventEntry[];
  chosen?: number;
  onChoose: (minute: number) => void;
}) {
  const { readSince } = usePage().log;
  const now = epochMinuteOf(Date.now());
  const bars = useMemo(() => countByMinute(entries, now), [entries, now]);
  const most = Math.max(1, ...bars.map(({ all }) => all));
  return (
    <div class="minutes">
      <div class="bars" role="group" aria-label="Events by minute" onKeyDown={moveFocus}>
        {bars.map(({ minute, all, wrong }) => {
          const isUnread = minute * minuteMs < readSince;
          // The square root and the minimum height keep single events visible beside a busy minute.
          const height = all && Math.max(8, Math.sqrt(all / most) * 100);
          return (
            <button
              key={minute}
              class={isUnread ? 'unread' : ''}
              tabIndex={minute === now ? 0 : -1}
              aria-pressed={minute === chosen}
              title={`${minuteLabel(minute)}: ${isUnread ? 'not loaded yet' : `${pluralize(all, 'event')}, ${pluralize(wrong, 'problem')}`}`}
              style={{
                '--all': `${height}%`,
                '--wrong': `${wrong && Math.max(8, (height * wrong) / all)}%`,
              }}
              onClick={() => onChoose(minute)}
            />
          );
        })}
      </div>
      <small>{minuteLabel(now - 59)}</small>
      <small>now</small>
    </div>
  );
}

function countByMinute(entries: readonly EventEntry[], now: number) {
  const bars = Array.from({ length: 60 }, (_, i) => ({ minute: now - 59 + i, all: 0, wrong: 0 }));
  for (const { at, kind } of entries) {
    // Clamp to the current minute, because a machine's clock can be ahead of the browser's.
    const bar = bars[59 - Math.max(0, now - epochMinuteOf(at))];
    if (bar === undefined) continue;
    bar.all += 1;
    if (kind === 'wrong') bar.wrong += 1;
  }
  return bars;
}

function moveFocus({ key }: KeyboardEvent): void {
  const bar = document.activeElement;
  const next = { ArrowLeft: bar?.previousSibling, ArrowRight: bar?.nextSibling }[key];
  if (next instanceof HTMLElement) next.focus();
}

import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { readJournal } from '../live/journal.ts';
import type { JournalSource } from '../live/journal.ts';
import { messageOf } from '../live/requests.ts';
import { sleep, whileTabVisible } from '../live/waiting.ts';
import type { JournalLine } from '../model/journal-line.ts';
import {
  containsAllWords,
  formatTimeOfDay,
  shortUnitName,
  splitSearchWords,
} from '../model/text.ts';
import { ErrorMessage, Text } from './text.tsx';

/** The number of journal lines in memory. The filter searches all of them. */
const keptLines = 2000;
const shownLines = 300;
const retryMs = 5000;
const drawMs = 150;

type NumberedLine = JournalLine & { readonly key: number };

/** Follows a journal. It scrolls with new lines, unless somebody has scrolled up. */
export function JournalViewer({ source, filter }: { source: JournalSource; filter: string }) {
  const { lines, problem } = useJournal(source);
  const box = useRef<HTMLDivElement>(null);
  const isAtEnd = useRef(true);
  useLayoutEffect(() => {
    if (isAtEnd.current) box.current?.scrollTo(0, box.current.scrollHeight);
  }, [lines, filter]);
  const words = splitSearchWords(filter);
  const isMerged = 'project' in source;
  const shown = lines
    ?.filter((line) => containsAllWords(`${isMerged ? line.source : ''} ${line.text}`, words))
    .slice(-shownLines);
  return (
    <>
      <ErrorMessage of={problem} />
      <div
        class={isMerged ? 'journal merged' : 'journal'}
        role="log"
        aria-label="Journal"
        tabIndex={0}
        ref={box}
        onScroll={({ currentTarget: { scrollTop, scrollHeight, clientHeight } }) => {
          isAtEnd.current = scrollHeight - scrollTop - clientHeight < 24;
        }}
      >
        {shown?.map(({ key, time, source: unit, text, isOwn }) => (
          <p key={key} class={isOwn ? '' : 'quiet'}>
            <time title={time === null ? '' : new Date(time).toString()}>
              {time !== null && formatTimeOfDay(time)}
            </time>
            {isMerged && <Text of={shortUnitName(unit)} limit={256} />}
            <Text of={text} />
          </p>
        ))}
        {shown?.length === 0 && (
          <span class="quiet">
            {filter ? 'No recent line has these words.' : 'There are no lines yet.'}
          </span>
        )}
      </div>
    </>
  );
}

/** Follows a journal. A reconnect reloads the latest lines, to avoid gaps and duplicates. */
function useJournal(source: JournalSource) {
  const [lines, setLines] = useState<readonly NumberedLine[]>();
  const [problem, setProblem] = useState<string | null>(null);
  const follow = async (signal: AbortSignal): Promise<void> => {
    let kept: NumberedLine[] = [];
    let key = 0;
    let drawing: Promise<void> | null = null;
    for await (const more of readJournal(source, `follow=true&lines=${keptLines}`, signal)) {
      kept = kept.concat(more.map((line) => ({ ...line, key: key++ }))).slice(-keptLines);
      setProblem(null);
      drawing ??= sleep(drawMs).then(() => {
        drawing = null;
        setLines(kept);
      });
    }
  };
  useEffect(
    () =>
      whileTabVisible(async (signal) => {
        while (!signal.aborted) {
          const why = await follow(signal).then(() => 'it has ended', messageOf);
          if (!signal.aborted) setProblem(`The journal cannot be followed: ${why}. Retrying.`);
          await sleep(retryMs, signal);
        }
      }),
    Object.values(source),
  );
  return { lines, problem };
}

import { some, votesPhrase } from '@muster/core/browser';
import type { CausesBody } from '@muster/protocol';
import { useMemo } from 'preact/hooks';
import { lastOwnLine } from '../live/journal.ts';
import type { Cluster } from '../model/cluster.ts';
import { foldEvents, minuteOf } from '../model/events.ts';
import type { Status } from '../model/status.ts';
import { count, dotted, number } from '../model/text.ts';
import { workUnderWay } from '../model/under-way.ts';
import { param } from '../parts/address.ts';
import { Limited, WordFilter } from '../parts/controls.tsx';
import { EventLines } from '../parts/event-list.tsx';
import { useAnswer, usePage, useRightsOn } from '../parts/hooks.ts';
import { MinuteBars } from '../parts/minute-bars.tsx';
import { Picture } from '../parts/picture.tsx';
import { StepCard } from '../parts/step-card.tsx';
import { Age, Mark, Sentence, Text } from '../parts/text.tsx';

type Cause = CausesBody['causes'][number];

export function NowView({ verdict }: { verdict: string }) {
  const { cluster } = usePage();
  return (
    <>
      <h1 aria-live="polite">{verdict}</h1>
      <p class="lead">
        <Sentence of={summaryOf(cluster)} />
      </p>
      <div class="causes">
        <Limited items={cluster.answers.causes?.causes ?? []} first={6}>
          {(cause) => <CauseCard key={cause.key} cause={cause} />}
        </Limited>
      </div>
      <UnderWay />
      <div class="columns">
        <div>
          <div class="tools">
            <WordFilter name="light" label="Light up" hint="a unit or machine" />
          </div>
          <Picture light={param('light')} />
        </div>
        <LastHour />
      </div>
    </>
  );
}

function summaryOf({ answers, copies, machines }: Cluster): string {
  const { leader, counts } = answers.summary;
  const votes = answers.causes?.votes;
  const changing = copies.filter(({ status }) => status === 'changing').length;
  const gone = [...machines.values()]
    .filter(({ presence }) => presence === 'gone')
    .map(({ id }) => id);
  return dotted(
    count(answers.machines.length, 'machine'),
    `${count(copies.filter(({ status }) => status === 'up').length, 'unit copy', 'unit copies')} up`,
    changing > 0 && `${number(changing)} changing`,
    counts.away > 0 && `musterd is stopped on ${count(counts.away, 'machine')}`,
    gone.length > 0 && `${some(gone, 2)} ${gone.length === 1 ? 'has' : 'have'} left`,
    leader && `led by ${leader.machine}`,
    votes !== undefined && votesPhrase(votes),
  );
}

/** The icon for each cause code. All other causes get the `failed` icon. */
const marks: Readonly<Record<string, Status>> = {
  'unit-flapping': 'flapping',
  'unit-ended': 'ended',
  'unit-unknown': 'ended',
  'unit-pending': 'pending',
};

function CauseCard({ cause: { code, title, why, remedy, since, example } }: { cause: Cause }) {
  const rights = useRightsOn(example?.unit);
  return (
    <article data-row>
      <Mark of={marks[code] ?? 'failed'} />
      <h3>
        <Sentence of={title} />
        {since !== null && (
          <span class="quiet">
            {' '}
            · <Age since={since} />
          </span>
        )}
      </h3>
      <p class="quiet">
        <Sentence of={why} />
      </p>
      {remedy && (
        <p class="quiet">
          <Text of={remedy} />
        </p>
      )}
      {example && rights.canInspect && <LastLine of={example} />}
    </article>
  );
}

function LastLine({ of: { unit, machine, since } }: { of: NonNullable<Cause['example']> }) {
  const read = (unwanted: AbortSignal) => lastOwnLine({ unit, machine }, unwanted);
  const { value } = useAnswer(read, `${unit} ${machine} ${since}`, 60_000);
  return value ? (
    <samp>
      <Text of={value} limit={240} />
    </samp>
  ) : null;
}

function UnderWay() {
  const work = workUnderWay(usePage().cluster);
  if (work.length === 0) return null;
  return (
    <section class="under-way">
      <h2>Under way</h2>
      {work.map(({ title, counts, steps }) => (
        <div key={title}>
          <h3>
            <Text of={title} />{' '}
            <span class="quiet">
              <Sentence of={counts} />
            </span>
          </h3>
          <div class="steps">
            <Limited items={steps} first={8}>
              {(step) => <StepCard key={step.subject} step={step} />}
            </Limited>
          </div>
        </div>
      ))}
    </section>
  );
}

function LastHour() {
  const { entries, isFollowing } = usePage().log;
  const now = minuteOf(Date.now());
  const lines = useMemo(() => {
    const notable = entries.filter(
      ({ kind, at }) => kind !== 'routine' && (at === null || now - minuteOf(at) < 60),
    );
    return foldEvents(notable, 8);
  }, [entries, now]);
  return (
    <aside>
      <h2>
        <a href="#/events">The last hour</a>
      </h2>
      <MinuteBars
        entries={entries}
        onChoose={(minute) => location.assign(`#/events?minute=${minute}`)}
      />
      <EventLines lines={lines} />
      {lines.length === 0 && (
        <p class="quiet">{isFollowing ? 'Nothing to report.' : 'Waiting for events …'}</p>
      )}
    </aside>
  );
}

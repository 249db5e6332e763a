import { useMemo } from 'preact/hooks';
import { describeQuorum } from '@muster/core/recovery/servers';
import { shortList } from '@muster/core/text/first-few';
import type { Cluster } from '../model/cluster.ts';
import { epochMinuteOf, groupEventsIntoLines } from '../model/events.ts';
import { mainProblems } from '../model/problems.ts';
import { formatNumber, joinWithDots, pluralize } from '../model/text.ts';
import { operationsInProgress } from '../model/under-way.ts';
import { NotSetUp } from '../parts/advice.tsx';
import { ShowMoreList } from '../parts/controls.tsx';
import { EventLines } from '../parts/event-list.tsx';
import { usePage } from '../parts/hooks.ts';
import { EventsPerMinuteChart } from '../parts/minute-bars.tsx';
import { ClusterMap } from '../parts/picture.tsx';
import { ProblemList } from '../parts/problem-list.tsx';
import { ProjectList } from '../parts/project-status.tsx';
import { InProgressCard } from '../parts/step-card.tsx';
import { Remark, Text } from '../parts/text.tsx';

/** @param verdict - the headline, or null if that is the title of the first problem */
export function OverviewView({ verdict }: { verdict: string | null }) {
  const { cluster } = usePage();
  return (
    <>
      {verdict && <h1>{verdict}</h1>}
      <ProblemList of={mainProblems(cluster.answers.problems)} hasHeadline={verdict === null} />
      <Remark as="p" class="lead" of={summaryOf(cluster)} />
      <NotSetUp />
      <UnderWay />
      <ProjectList first={6} />
      <div class="columns">
        <ClusterMap />
        <LastHour />
      </div>
    </>
  );
}

function summaryOf({ answers, copies, machines }: Cluster): string {
  const { leader, counts, silentSince } = answers.summary;
  const votes = answers.problems.votes;
  const changing = copies.filter(({ status }) => status === 'changing').length;
  const gone = [...machines.values()]
    .filter(({ presence }) => presence === 'gone')
    .map(({ id }) => id);
  const listed = pluralize(machines.size - gone.length, 'machine');
  return joinWithDots(
    `${silentSince ? 'Last known: ' : ''}${formatNumber(answers.machines.length)} of ${listed} up`,
    `${pluralize(copies.filter(({ status }) => status === 'up').length, 'instance')} up`,
    changing > 0 && `${formatNumber(changing)} changing`,
    counts.away > 0 && `agent stopped on ${pluralize(counts.away, 'machine')}`,
    gone.length > 0 && `${shortList(gone, 2)} ${gone.length === 1 ? 'has' : 'have'} left`,
    leader && `led by ${leader.machine}`,
    votes !== undefined && describeQuorum(votes),
  );
}

function UnderWay() {
  const work = operationsInProgress(usePage().cluster);
  if (work.length === 0) return null;
  return (
    <section class="under-way">
      <h2>In progress</h2>
      {work.map(({ title, counts, steps }) => (
        <div key={title}>
          <h3>
            <Text of={title} /> <Remark of={counts} />
          </h3>
          <ShowMoreList class="steps" items={steps} first={8}>
            {(step) => <InProgressCard key={step.subject} step={step} />}
          </ShowMoreList>
        </div>
      ))}
    </section>
  );
}

function LastHour() {
  const { entries, isFollowing } = usePage().log;
  const now = epochMinuteOf(Date.now());
  const lines = useMemo(() => {
    const notable = entries.filter(
      ({ kind, at }) => kind !== 'routine' && (at === null || now - epochMinuteOf(at) < 60),
    );
    return groupEventsIntoLines(notable, 8);
  }, [entries, now]);
  return (
    <aside>
      <h2>
        <a href="#/events">The last hour</a>
      </h2>
      <EventsPerMinuteChart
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

import { useMemo } from 'preact/hooks';
import { shortList, describeQuorum } from '@muster/core/browser';
import type { ClusterProblemsBody } from '@muster/protocol';
import { fetchLastLogLines } from '../live/journal.ts';
import type { Cluster } from '../model/cluster.ts';
import { epochMinuteOf, groupEventsIntoLines } from '../model/events.ts';
import type { DisplayStatus } from '../model/status.ts';
import { formatNumber, joinWithDots, pluralize } from '../model/text.ts';
import { operationsInProgress } from '../model/under-way.ts';
import { SearchField, ShowMoreList } from '../parts/controls.tsx';
import { EventLines } from '../parts/event-list.tsx';
import { usePage, usePolling, useRightsOnUnit } from '../parts/hooks.ts';
import { EventsPerMinuteChart } from '../parts/minute-bars.tsx';
import { ClusterMap } from '../parts/picture.tsx';
import { ProjectList, RolloutProgress } from '../parts/project-status.tsx';
import { InProgressCard } from '../parts/step-card.tsx';
import { AgeSuffix, LinkedText, Remark, StatusIcon, Text } from '../parts/text.tsx';
import { getUrlParam, projectHref } from '../parts/url-hash.ts';

type ClusterProblem = ClusterProblemsBody['causes'][number];

export function OverviewView({ verdict }: { verdict: string }) {
  const { cluster } = usePage();
  return (
    <>
      <h1 aria-live="polite">{verdict}</h1>
      <Remark as="p" class="lead" of={summaryOf(cluster)} />
      <ShowMoreList class="causes" items={cluster.answers.problems?.causes ?? []} first={6}>
        {(problem) => <ProblemCard key={problem.key} problem={problem} />}
      </ShowMoreList>
      <NotSetUp />
      <UnderWay />
      <ProjectList />
      <div class="columns">
        <div>
          <div class="tools">
            <SearchField name="light" label="Highlight" hint="a unit or machine" />
          </div>
          <ClusterMap light={getUrlParam('light')} />
        </div>
        <LastHour />
      </div>
    </>
  );
}

function summaryOf({ answers, copies, machines }: Cluster): string {
  const { leader, counts } = answers.summary;
  const votes = answers.problems?.votes;
  const changing = copies.filter(({ status }) => status === 'changing').length;
  const gone = [...machines.values()]
    .filter(({ presence }) => presence === 'gone')
    .map(({ id }) => id);
  return joinWithDots(
    pluralize(answers.machines.length, 'machine'),
    `${pluralize(copies.filter(({ status }) => status === 'up').length, 'instance')} up`,
    changing > 0 && `${formatNumber(changing)} changing`,
    counts.away > 0 && `agent stopped on ${pluralize(counts.away, 'machine')}`,
    gone.length > 0 && `${shortList(gone, 2)} ${gone.length === 1 ? 'has' : 'have'} left`,
    leader && `led by ${leader.machine}`,
    votes !== undefined && describeQuorum(votes),
  );
}

/** The icon for each problem code. All other problems get the `failed` icon. */
const marks: Readonly<Record<string, DisplayStatus>> = {
  'unit-unhealthy': 'unhealthy',
  'unit-stalled': 'unhealthy',
  'instances-missing': 'pending',
  'unit-flapping': 'flapping',
  'unit-ended': 'ended',
  'unit-unknown': 'ended',
  'unit-pending': 'pending',
};

function ProblemCard({ problem }: { problem: ClusterProblem }) {
  const { code, title, why, remedy, since, example, project } = problem;
  const { projects } = usePage().cluster.answers;
  const isDeploying = projects.some((each) => each.project === project && each.state !== 'done');
  const rights = useRightsOnUnit(example?.unit);
  return (
    <article data-row>
      <StatusIcon of={marks[code] ?? 'failed'} />
      <h3>
        <LinkedText of={title} />
        {since !== null && <AgeSuffix since={since} />}
      </h3>
      <Remark as="p" of={why} />
      {project && isDeploying && <RolloutProgress project={project} everyMs={15_000} />}
      {remedy && (
        <p class="quiet">
          <Text of={remedy} />
        </p>
      )}
      {!project && example && rights.canInspect && <LastLines of={example} />}
      {project && <a href={projectHref(project)}>Open the project</a>}
    </article>
  );
}

function LastLines({
  of: { unit, machine, since },
}: {
  of: NonNullable<ClusterProblem['example']>;
}) {
  const read = (unwanted: AbortSignal) => fetchLastLogLines({ unit, machine }, unwanted);
  const { value = [] } = usePolling(read, `${unit} ${machine} ${since}`, 60_000);
  return (
    <>
      {value.map((line) => (
        <samp>
          <Text of={line} limit={240} />
        </samp>
      ))}
    </>
  );
}

function NotSetUp() {
  const all = usePage().cluster.answers.problems?.notSetUp ?? [];
  const items = all.filter(({ isDismissed }) => !isDismissed);
  if (items.length === 0) return null;
  return (
    <details class="not-set-up">
      <summary>Not set up: {items.map(({ title }) => title).join(', ')}</summary>
      {items.map(({ code, title, remedy }) => (
        <p key={code}>
          {title}: <code>{remedy}</code>
        </p>
      ))}
      <p class="quiet">
        To hide them:{' '}
        <code>musterctl cluster set dismiss={all.map(({ code }) => code).join(',')}</code>
      </p>
    </details>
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

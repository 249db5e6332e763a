import { fetchLastLogLines } from '../live/journal.ts';
import type { Problem } from '../model/problems.ts';
import { Advice } from './advice.tsx';
import { ShowMoreList } from './controls.tsx';
import { usePage, usePolling, useRightsOnUnit } from './hooks.ts';
import { RolloutProgress } from './project-status.tsx';
import { AgeSuffix, LinkedText, Remark, StatusIcon, Text } from './text.tsx';
import { projectHref } from './url-hash.ts';

interface Options {
  /** Whether the title of the first problem is the headline of the page. */
  readonly hasHeadline?: boolean;
  /** The project whose page this is. That page shows the rollout itself. */
  readonly inProject?: string;
}

export function ProblemList({ of, hasHeadline, ...rest }: { of: readonly Problem[] } & Options) {
  return (
    <ShowMoreList class="causes" items={of} first={6}>
      {(problem) => (
        <ProblemCard
          key={problem.key}
          problem={problem}
          hasHeadline={hasHeadline === true && problem === of[0]}
          {...rest}
        />
      )}
    </ShowMoreList>
  );
}

function ProblemCard({ problem, hasHeadline, inProject }: { problem: Problem } & Options) {
  const { title, why, remedy, since, example, project } = problem;
  const { projects } = usePage().cluster.answers;
  const isDeploying = projects.some((each) => each.project === project && each.state !== 'done');
  const rights = useRightsOnUnit(example?.unit);
  const Heading = hasHeadline ? 'h1' : 'h3';
  return (
    <article data-row>
      <Heading>
        <StatusIcon of="failed" />
        <LinkedText of={title} />
        {since !== null && <AgeSuffix since={since} />}
      </Heading>
      <Remark as="p" of={why} />
      {remedy && <Advice of={remedy} />}
      {!isDeploying && example && rights.canReadLogs && <LastLines of={example} />}
      {project && project !== inProject && (
        <>
          {isDeploying && <RolloutProgress project={project} everyMs={15_000} />}
          <a href={projectHref(project)}>Open the project</a>
        </>
      )}
    </article>
  );
}

function LastLines({ of: { unit, machine, since } }: { of: NonNullable<Problem['example']> }) {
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

import { useMemo } from 'preact/hooks';
import { describeFollowedSource } from '@muster/core/status/follow-phrase';
import { projectHealth, revisionSource } from '../model/project.ts';
import type { Project } from '../model/project.ts';
import { joinWithDots } from '../model/text.ts';
import { Attempt } from '../parts/attempt.tsx';
import { DataBackups } from '../parts/backups.tsx';
import { SearchField } from '../parts/controls.tsx';
import { usePage, useRightsOnProject, useRoutesDuringIngressProblem } from '../parts/hooks.ts';
import { InstanceTable } from '../parts/instance-table.tsx';
import { JournalViewer } from '../parts/journal.tsx';
import { ProblemList } from '../parts/problem-list.tsx';
import { ProjectList, RolloutProgress } from '../parts/project-status.tsx';
import { RevisionList } from '../parts/revisions.tsx';
import { SiteLinks } from '../parts/site-links.tsx';
import { LinkedText, Text } from '../parts/text.tsx';
import { TrafficPlot } from '../parts/traffic-plot.tsx';
import { getUrlParam } from '../parts/url-hash.ts';
import { UsagePlots } from '../parts/usage-plots.tsx';
import { Variables } from '../parts/variables.tsx';

export function ProjectsView() {
  const { projects } = usePage().cluster.answers;
  return projects.length > 0 ? <ProjectList first={100} /> : <h1>There are no projects.</h1>;
}

export function ProjectView({ name }: { name: string }) {
  const found = usePage().cluster.answers.projects.find(({ project }) => project === name);
  return found ? <ProjectDetails of={found} /> : <h1>There is no such project.</h1>;
}

function ProjectDetails({ of }: { of: Project }) {
  const { project, number, state } = of;
  const { cluster, rights } = usePage();
  const hasRoutes = cluster.answers.summary.counts.routes !== undefined;
  const { canInspect, canReadLogs } = useRightsOnProject(project);
  const routes = useRoutesDuringIngressProblem();
  const { copies, problems, outcome, instances } = useMemo(
    () => projectHealth(cluster, of, routes),
    [cluster, routes],
  );
  const isExplained = state === 'stuck' && problems.some((each) => each.project === project);
  return (
    <>
      <h1>{project}</h1>
      <ProblemList of={problems} inProject={project} />
      <p class="lead" aria-live="polite">
        {cluster.answers.summary.silentSince !== undefined && 'Last known: '}
        <Text of={joinWithDots(`revision ${number}: ${outcome}`, instances, revisionSource(of))} />
      </p>
      {of.follows && <FollowedSource of={of.follows} />}
      {of.attempt && <Attempt of={of.attempt} />}
      {hasRoutes && <SiteLinks project={project} />}
      {state !== 'done' && (
        <section class={`rollout ${state}`}>
          {!isExplained && <LinkedText of={of.why ?? ''} />}
          <RolloutProgress key={number} project={project} everyMs={1500} />
        </section>
      )}
      {copies.length > 0 && <InstanceTable project={project} copies={copies} />}
      {hasRoutes && <TrafficPlot of={of} />}
      {(rights.project ?? project) === project && <UsagePlots of={`v1/projects/${project}`} />}
      <div class="columns project">
        <DataBackups project={project} />
        {canInspect && <Variables project={project} />}
      </div>
      <RevisionList of={of} outcome={outcome} />
      {canReadLogs && (
        <section>
          <div class="tools">
            <h2>Log</h2>
            <SearchField name="filter" label="Filter" hint="a unit or words" />
          </div>
          <JournalViewer source={{ project }} filter={getUrlParam('filter')} />
        </section>
      )}
    </>
  );
}

function FollowedSource({ of }: { of: NonNullable<Project['follows']> }) {
  return (
    <p>
      <Text of={`Follows ${describeFollowedSource(of)}`} /> · synced by <LinkedText of={of.unit} />
    </p>
  );
}

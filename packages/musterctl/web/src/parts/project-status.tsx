import { useMemo } from 'preact/hooks';
import { shortList } from '@muster/core/text/first-few';
import type { RolloutBody } from '@muster/protocol/bodies';
import { projectHealth, revisionSource } from '../model/project.ts';
import { problemsFirst } from '../model/status.ts';
import { isTemplate, joinWithDots } from '../model/text.ts';
import { ShowMoreList } from './controls.tsx';
import { RowLink } from './copy-row.tsx';
import {
  usePage,
  usePolledJson,
  useRightsOnProject,
  useRoutesDuringIngressProblem,
} from './hooks.ts';
import { ErrorMessage, LinkedText, Text } from './text.tsx';
import { projectHref } from './url-hash.ts';

/** Lists the projects, those with problems first. */
export function ProjectList({ first }: { first: number }) {
  const { cluster } = usePage();
  const routes = useRoutesDuringIngressProblem();
  const rows = useMemo(
    () =>
      cluster.answers.projects.map((each) => ({
        ...each,
        ...projectHealth(cluster, each, routes),
      })),
    [cluster, routes],
  );
  if (rows.length === 0) return null;
  return (
    <section class="projects">
      <h2>Projects</h2>
      <ShowMoreList class="rows wide" items={rows.toSorted(problemsFirst)} first={first}>
        {(row) => (
          <div key={row.project} class="row" data-row>
            <RowLink status={row.status} name={row.project} href={projectHref(row.project)} />
            <span class={row.state === 'stuck' ? 'problem' : ''}>
              revision {row.number}: {row.outcome}
            </span>
            <span>{row.instances}</span>
            <Text of={joinWithDots(row.follows?.ref, revisionSource(row))} limit={120} />
          </div>
        )}
      </ShowMoreList>
    </section>
  );
}

const rollbackLabels = {
  changing: 'rolling back',
  done: 'rolled back',
  failed: 'failed in the rollback too',
};

/** The progress of a deploy that is not complete, and what the programs wrote that have failed. */
export function RolloutProgress({ project, everyMs }: { project: string; everyMs: number }) {
  const { value, problem } = usePolledJson<RolloutBody>(`v1/projects/${project}`, '', everyMs);
  const { canInspect } = useRightsOnProject(project);
  if (value === undefined) return <ErrorMessage of={problem} />;
  const units = value.units.filter(({ unit }) => !isTemplate(unit));
  const groups = Map.groupBy(units, ({ state, failure }) => {
    if (failure?.rollback) return rollbackLabels[failure.rollback.state];
    return state === 'waiting' && value.state === 'stuck' ? 'not updated' : state;
  });
  const runs = units.flatMap(({ failure }) => failure?.invocationId ?? []).join();
  return (
    <>
      {value.state === 'rolling' && (
        <progress value={groups.get('done')?.length ?? 0} max={units.length || 1} />
      )}
      {[...groups].map(([label, members]) => (
        <p key={label}>
          <b>{label}:</b> <LinkedText of={shortList(members.map(({ unit }) => unit))} />
        </p>
      ))}
      {canInspect && runs !== '' && <FailureLog key={runs} project={project} />}
    </>
  );
}

function FailureLog({ project }: { project: string }) {
  const path = `failure-log?project=${project}`;
  const { value } = usePolledJson<{ lines: string[] }>(path, project, 15_000);
  if (!value?.lines.length) return null;
  return (
    <samp class="failure-log">
      <span>
        {value.lines.map((line) => (
          <Text of={line} limit={500} />
        ))}
      </span>
    </samp>
  );
}

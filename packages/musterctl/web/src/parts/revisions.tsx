import { useState } from 'preact/hooks';
import type {
  ProjectAppliedBody,
  ProjectPlanBody,
  ProjectRevisionsBody,
} from '@muster/protocol/bodies';
import { messageOf, requestJson } from '../live/requests.ts';
import { revisionSource } from '../model/project.ts';
import type { Project } from '../model/project.ts';
import { formatDuration } from '../model/text.ts';
import { usePolledJson, useRightsOnProject } from './hooks.ts';
import { ErrorMessage, StatusIcon, Text } from './text.tsx';

type Revision = ProjectRevisionsBody['revisions'][number];
type UndoPlan = Pick<ProjectPlanBody, 'id' | 'base' | 'hasChanges' | 'refusals'>;

/** Plans are expensive, and must not change while somebody reads them, so they are not polled. */
const planMaxAgeMs = 86_400_000;
const maxLines = 2000;
const marks = { done: 'up', rolling: 'changing', stuck: 'failed', superseded: 'idle' } as const;
const ageOf = (at?: number): string => (at ? `, ${formatDuration(Date.now() - at)} ago` : '');

/** The stored revisions of a project, newest first, with the buttons to compare and roll back. */
export function RevisionList({ of, outcome }: { of: Project; outcome: string }) {
  const { project, number: current, state } = of;
  const { canInspect, canWrite } = useRightsOnProject(project);
  const path = `v1/projects/${project}/revisions`;
  const key = `${current} ${state}`;
  const { value, problem } = usePolledJson<ProjectRevisionsBody>(path, key, 15_000);
  const [undoTo, setUndoTo] = useState(0);
  const [compared, setCompared] = useState(0);
  const revisions = value?.revisions.toReversed() ?? [];
  return (
    <section class="revisions">
      <h2>Revisions</h2>
      <ErrorMessage of={problem} />
      <div class="rows">
        {revisions.map((revision, index) => {
          const { number, origin } = revision;
          const past = revision.state === 'done' ? 'deployed' : 'not completed';
          const isComparable = canInspect && index < revisions.length - 1;
          return (
            <div key={number} class="row" data-row>
              <span>
                <StatusIcon of={marks[revision.state]} />
                <b>{number}</b> {number === current ? outcome : past}
              </span>
              <span>
                <Text of={revisionSource(revision)} limit={300} />
                <span class="why quiet">
                  <Text of={`by ${origin.by}${ageOf(origin.at)}`} limit={200} />
                </span>
              </span>
              <span class="buttons">
                {isComparable && (
                  <button
                    aria-expanded={number === compared}
                    onClick={() => setCompared(number === compared ? 0 : number)}
                  >
                    Changes
                  </button>
                )}
                {canWrite && number !== current && revision.state === 'done' && (
                  <button onClick={() => setUndoTo(number === undoTo ? 0 : number)}>
                    {number === undoTo ? 'Cancel' : 'Roll back …'}
                  </button>
                )}
              </span>
              {isComparable && number === compared && (
                <RevisionDiff project={project} to={number} earlier={revisions.slice(index + 1)} />
              )}
              {number === undoTo && (
                <UndoPanel project={project} to={number} onDone={() => setUndoTo(0)} />
              )}
            </div>
          );
        })}
      </div>
    </section>
  );
}

function RevisionDiff(props: { project: string; to: number; earlier: readonly Revision[] }) {
  const { project, to } = props;
  const numbers = props.earlier.map(({ number }) => String(number));
  const [from, setFrom] = useState(numbers[0]);
  const path = `diff?project=${project}&from=${from}&to=${to}`;
  return (
    <div class="panel diff">
      <label class="field">
        Changes since
        <select value={from} onChange={(event) => setFrom(event.currentTarget.value)}>
          {numbers.map((number) => (
            <option value={number}>revision {number}</option>
          ))}
        </select>
      </label>
      <DiffText key={path} path={path} />
    </div>
  );
}

function DiffText({ path }: { path: string }) {
  return <ChangeLines {...usePolledJson<{ lines: string[] }>(path, path, planMaxAgeMs)} />;
}

/** Shows the plan of an undo. musterd refuses the undo if that plan is no longer the current one. */
function UndoPanel({ project, to, onDone }: { project: string; to: number; onDone: () => void }) {
  const path = `undo?project=${project}&to=${to}`;
  const answer = usePolledJson<UndoPlan & { lines: string[] }>(path, path, planMaxAgeMs);
  const [sent, setSent] = useState<{ problem?: string } | null>(null);
  const plan = answer.value;
  const send = ({ id, base }: UndoPlan): void => {
    setSent({});
    requestJson<ProjectAppliedBody>(path, { undo: to, base, plan: id }).then(
      onDone,
      (error: unknown) =>
        setSent({ problem: `${messageOf(error)}\nCancel and reopen for a new plan.` }),
    );
  };
  return (
    <div class="panel undo">
      <ChangeLines {...answer} />
      <ErrorMessage of={sent?.problem ?? plan?.refusals.join('\n')} />
      {plan?.hasChanges && plan.refusals.length === 0 && (
        <div class="buttons">
          <button class="danger" disabled={sent !== null} onClick={() => send(plan)}>
            Yes, roll back to revision {to}
          </button>
          <span class="quiet">Data and secrets are not rolled back.</span>
        </div>
      )}
    </div>
  );
}

function ChangeLines({ value, problem }: { value?: { lines: string[] }; problem?: string }) {
  if (problem !== undefined) return <ErrorMessage of={problem} />;
  if (!value?.lines.length) return <pre>{value ? 'Nothing differs.' : 'Comparing …'}</pre>;
  return (
    <pre>
      {value.lines.slice(0, maxLines).map((line) => (
        <div data-sign={/^ +([+-]) /.exec(line)?.[1]}>
          <Text of={line || ' '} />
        </div>
      ))}
      {value.lines.length > maxLines && `… and ${value.lines.length - maxLines} more lines`}
    </pre>
  );
}

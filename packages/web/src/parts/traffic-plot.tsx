import { describeTraffic, formatTraffic, sumTrafficByMinute } from '@muster/core/browser';
import type { CredentialListBody, ProjectRevisionsBody, TrafficBody } from '@muster/protocol';
import { machineName } from '../model/cluster.ts';
import { minuteMs } from '../model/events.ts';
import { chooseLabels } from '../model/plots.ts';
import type { Project } from '../model/project.ts';
import { formatTimeOfDay } from '../model/text.ts';
import { usePage, usePolledJson } from './hooks.ts';
import { ErrorMessage } from './text.tsx';

type Minute = TrafficBody['routes'][number]['minutes'][number];

/** A change is a deploy if it has a revision, and otherwise the new value of a secret. */
interface Change {
  readonly at: number;
  readonly text: string;
  readonly revision?: number;
}

const plots = [
  ['rate', 'Requests a second', ({ requests }: Minute) => requests],
  ['errors', '5xx responses', ({ requests, errors }: Minute) => errors / (requests || 1)],
  ['time', 'Mean response time', ({ requests, totalMs }: Minute) => totalMs / (requests || 1)],
] as const;

/** Plots the last hour of all routes of a project, with a line for each change. */
export function TrafficPlot({ of }: { of: Project }) {
  const { project } = of;
  const { cluster } = usePage();
  const path = `v1/traffic?period=hour&project=${project}`;
  const { value, problem } = usePolledJson<TrafficBody>(path, project, 5000);
  const changes = useChanges(of);
  const minutes = sumTrafficByMinute(value?.routes ?? []);
  if (minutes.length === 0 && !value?.missing.length && problem === undefined) return null;
  const now = Date.now();
  const timeOf = (age: number): string => formatTimeOfDay(now - age * minuteMs).slice(0, 5);
  return (
    <section class="plots traffic">
      <h2>Traffic</h2>
      <ErrorMessage of={problem} />
      {value?.missing.map(({ machine, why }) => (
        <ErrorMessage of={`${machineName(cluster, machine)} ${why}`} />
      ))}
      {minutes[0] && <p>Last minute: {describeTraffic(minutes[0])}</p>}
      {minutes.length > 0 &&
        plots.map(([field, title, valueOf]) => {
          const peak = minutes.reduce((a, b) =>
            a.requests === 0 || valueOf(b) > valueOf(a) ? b : a,
          );
          return (
            <figure class={field}>
              <figcaption>
                {title}, up to {formatTraffic(peak)[field]}
              </figcaption>
              <div class="plot">
                {minutes.map((minute, age) => (
                  <span
                    title={`${timeOf(age)}: ${describeTraffic(minute)}`}
                    style={{ '--height': `${(100 * valueOf(minute)) / (valueOf(peak) || 1)}%` }}
                  />
                ))}
                <Marks changes={changes} spanMs={minutes.length * minuteMs} />
              </div>
              <small>{timeOf(minutes.length)}</small>
              <small>now</small>
            </figure>
          );
        })}
      {changes.some(({ at, revision }) => !revision && now - at < minutes.length * minuteMs) && (
        <p class="quiet">
          <small>A dot marks the change of a secret or variable.</small>
        </p>
      )}
    </section>
  );
}

function useChanges({ project, number }: Project): Change[] {
  const { cluster, log } = usePage();
  const path = `v1/projects/${project}/revisions`;
  const history = usePolledJson<ProjectRevisionsBody>(path, `${project} ${number}`, minuteMs);
  const events = log.entries.filter(({ secret }) => secret !== undefined);
  const listPath = `v1/credentials?afterRevision=${events.at(-1)?.revision ?? 0}`;
  const list = usePolledJson<CredentialListBody>(listPath, `${number} ${listPath}`, minuteMs);
  const secrets = (list.value?.credentials ?? [])
    .filter(({ units }) => units.some((unit) => cluster.units.get(unit)?.body.project === project))
    .flatMap(({ name, origin }) => {
      // The record has only the latest change, and the loaded events may not reach back to it.
      const earlier = events.filter(({ secret }) => secret === name).map(({ at }) => at);
      const times = new Set([origin.at, ...earlier]);
      return [...times].map((at) => ({ at: at ?? 0, text: `the secret ${name} was set` }));
    });
  const deploys = (history.value?.revisions ?? []).map(({ number: revision, origin }) => ({
    at: origin.at ?? 0,
    text: `revision ${revision}`,
    revision,
  }));
  return [...deploys, ...secrets];
}

function Marks({ changes, spanMs }: { changes: readonly Change[]; spanMs: number }) {
  const now = Date.now();
  const marks = changes
    .map((change) => ({ ...change, right: (100 * Math.max(0, now - change.at)) / spanMs }))
    .filter(({ right }) => right < 100);
  const labelled = chooseLabels(marks.filter(({ revision }) => revision));
  return (
    <>
      {marks.map((mark) => (
        <b
          class={mark.revision ? '' : 'secret'}
          title={`${formatTimeOfDay(mark.at).slice(0, 5)}: ${mark.text}`}
          style={{ right: `${mark.right}%` }}
        >
          {labelled.has(mark) && mark.revision}
        </b>
      ))}
    </>
  );
}

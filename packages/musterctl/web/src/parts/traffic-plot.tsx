import { describeTraffic, formatTraffic, sumTrafficByMinute } from '@muster/core/model/traffic';
import type {
  CredentialListBody,
  ProjectRevisionsBody,
  TrafficBody,
} from '@muster/protocol/bodies';
import { minuteMs } from '../model/events.ts';
import { chooseLabels, roundUpScale } from '../model/plots.ts';
import type { Project } from '../model/project.ts';
import { formatNumber, formatTimeOfDay } from '../model/text.ts';
import { usePage, usePolledJson } from './hooks.ts';
import { PlotFrame } from './plot-frame.tsx';
import { ErrorMessage, SilentMachines } from './text.tsx';

type Minute = TrafficBody['routes'][number]['minutes'][number];

/** A change is a deploy if it has a revision, and otherwise the new value of a secret. */
interface Change {
  readonly at: number;
  readonly text: string;
  readonly revision?: number;
}

const plots = [
  {
    field: 'rate',
    title: 'Requests a second',
    unit: '',
    valueOf: ({ requests }: Minute) => requests / 60,
  },
  {
    field: 'errors',
    title: '5xx responses',
    unit: '%',
    valueOf: ({ requests, errors }: Minute) => (100 * errors) / (requests || 1),
  },
  {
    field: 'time',
    title: 'Mean response time',
    unit: 'ms',
    valueOf: ({ requests, totalMs }: Minute) => totalMs / (requests || 1),
  },
] as const;

const leastMinutes = 10;

/** Plots up to an hour of all routes of a project, with a line for each change. */
export function TrafficPlot({ of }: { of: Project }) {
  const { project } = of;
  const path = `v1/traffic?period=hour&project=${project}`;
  const { value, problem } = usePolledJson<TrafficBody>(path, project, 5000);
  const changes = useChanges(of);
  const hour = sumTrafficByMinute(value?.routes ?? []);
  const oldest = hour.findLastIndex(({ requests }) => requests > 0);
  const minutes = hour.slice(0, Math.max(leastMinutes, oldest + 1));
  if (minutes.length === 0 && problem === undefined) return <SilentMachines of={value?.missing} />;
  const now = Date.now();
  const timeOf = (age: number): string => formatTimeOfDay(now - age * minuteMs).slice(0, 5);
  return (
    <section class="plots traffic">
      <h2>Traffic</h2>
      <ErrorMessage of={problem} />
      <SilentMachines of={value?.missing} />
      {minutes[0] && <p>Last minute: {describeTraffic(minutes[0])}</p>}
      {minutes.length > 0 &&
        plots.map(({ field, title, unit, valueOf }) => {
          const peak = minutes.reduce((a, b) =>
            a.requests === 0 || valueOf(b) > valueOf(a) ? b : a,
          );
          const top = roundUpScale(valueOf(peak));
          return (
            <figure class={field}>
              <figcaption>
                {title}, up to {formatTraffic(peak)[field]}
              </figcaption>
              <PlotFrame
                top={top}
                format={(each) => formatNumber(each) + unit}
                times={[timeOf(minutes.length), timeOf(minutes.length / 2)]}
              >
                <div class="plot">
                  {minutes.map((minute, age) => (
                    <span
                      title={`${timeOf(age)}: ${describeTraffic(minute)}`}
                      style={{ '--height': `${(100 * valueOf(minute)) / top}%` }}
                    />
                  ))}
                  <Marks changes={changes} spanMs={minutes.length * minuteMs} />
                </div>
              </PlotFrame>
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

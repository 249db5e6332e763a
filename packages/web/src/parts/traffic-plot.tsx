import { describeTraffic, formatTraffic, sumTrafficByMinute } from '@muster/core/browser';
import type { ProjectRevisionsBody, TrafficBody } from '@muster/protocol';
import { machineName } from '../model/cluster.ts';
import { minuteMs } from '../model/events.ts';
import type { Project } from '../model/project.ts';
import { formatTimeOfDay } from '../model/text.ts';
import { usePage, usePolledJson } from './hooks.ts';
import { ErrorMessage } from './text.tsx';

type Minute = TrafficBody['routes'][number]['minutes'][number];

const plots = [
  ['rate', 'Requests a second', ({ requests }: Minute) => requests],
  ['errors', '5xx responses', ({ requests, errors }: Minute) => errors / (requests || 1)],
  ['time', 'Mean response time', ({ requests, totalMs }: Minute) => totalMs / (requests || 1)],
] as const;

/** Plots the last hour of all routes of a project, with a line for each deploy. */
export function TrafficPlot({ of: { project, number } }: { of: Project }) {
  const { cluster } = usePage();
  const path = `v1/traffic?period=hour&project=${project}`;
  const { value, problem } = usePolledJson<TrafficBody>(path, project, 5000);
  const history = usePolledJson<ProjectRevisionsBody>(
    `v1/projects/${project}/revisions`,
    `${project} ${number}`,
    minuteMs,
  );
  const minutes = sumTrafficByMinute(value?.routes ?? []);
  if (minutes.length === 0 && !value?.missing.length && problem === undefined) return null;
  const now = Date.now();
  const timeOf = (age: number): string => formatTimeOfDay(now - age * minuteMs).slice(0, 5);
  const deploys = (history.value?.revisions ?? [])
    .map((each) => ({ ...each, age: Math.max(0, now - (each.origin.at ?? 0)) / minuteMs }))
    .filter(({ age }) => age < minutes.length);
  return (
    <section class="traffic">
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
                {deploys.map((each) => (
                  <b
                    title={`${timeOf(each.age)}: revision ${each.number}`}
                    style={{ right: `${(100 * each.age) / minutes.length}%` }}
                  >
                    {each.number}
                  </b>
                ))}
              </div>
              <small>{timeOf(minutes.length)}</small>
              <small>now</small>
            </figure>
          );
        })}
    </section>
  );
}

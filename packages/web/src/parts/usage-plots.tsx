import { useState } from 'preact/hooks';
import type { UsageHistoryBody } from '@muster/protocol';
import { minuteMs } from '../model/events.ts';
import { runsOf, stepPaths } from '../model/plots.ts';
import { formatBytes, formatNumber, formatTimeOfDay } from '../model/text.ts';
import { ShowMoreList } from './controls.tsx';
import { usePolledJson } from './hooks.ts';
import { ErrorMessage, Text } from './text.tsx';

/** As in `musterctl top`, 100% is one busy CPU. */
const formatCpus = (cpus: number): string => `${formatNumber(Math.round(cpus * 1000) / 10)}%`;

/** Plots the last 24 hours. `of` is the API path of a project or of a machine. */
export function UsagePlots(props: {
  of: string;
  capacity?: { cpus: number; memoryBytes: number };
}) {
  const { of, capacity } = props;
  const { value, problem } = usePolledJson<UsageHistoryBody>(`${of}/use-history`, of, minuteMs);
  return (
    <section class="plots history">
      <h2>The last 24 hours</h2>
      <ErrorMessage of={problem} />
      {value && (
        <>
          <ShowMoreList items={value.missing} first={3}>
            {({ machine, why }) => <ErrorMessage of={`${machine} ${why}`} />}
          </ShowMoreList>
          <Plot
            history={value}
            title="CPU"
            values={value.cpus}
            size={capacity?.cpus}
            format={formatCpus}
          />
          <Plot
            history={value}
            title="Memory"
            values={value.memoryBytes}
            size={capacity?.memoryBytes}
          />
          {value.disks.map(({ path, usedBytes, sizeBytes }) => (
            <Plot
              key={path}
              history={value}
              title={`Disk ${path}`}
              values={usedBytes}
              size={sizeBytes}
            />
          ))}
          {incompleteRuns(value).length > 0 && (
            <p class="quiet">
              <small>
                {capacity
                  ? 'There are no samples of the hatched times.'
                  : 'A machine has no samples of the hatched times, so values there may be too low.'}
              </small>
            </p>
          )}
        </>
      )}
    </section>
  );
}

/** The current interval is left out, because its first sample may still come. */
const incompleteRuns = ({ isComplete }: UsageHistoryBody) =>
  runsOf(isComplete.slice(0, -1).map((each) => !each));

interface PlotProps {
  history: UsageHistoryBody;
  title: string;
  values: UsageHistoryBody['cpus'];
  /** The top of the plot. Without it, that is the highest value. */
  size?: number | undefined;
  format?: (value: number) => string;
}

function Plot({ history, title, values, size, format = formatBytes }: PlotProps) {
  const [pointed, setPointed] = useState<number | null>(null);
  const { length } = values;
  const measured = values.filter((value) => value !== null);
  const peak = Math.max(0, ...measured);
  const timeOf = (index: number): string =>
    formatTimeOfDay(history.since + index * history.intervalMs).slice(0, 5);
  const describe = (value: number | null | undefined): string =>
    value == null ? 'not measured' : `${format(value)}${size ? ` of ${format(size)}` : ''}`;
  const summary = measured.length === 0 ? ': not measured' : `, up to ${describe(peak)}`;
  const point = (event: { offsetX: number; currentTarget: HTMLElement }): void =>
    setPointed(Math.floor((length * event.offsetX) / event.currentTarget.clientWidth));
  const percent = (count: number): string => `${(100 * count) / length}%`;
  return (
    <figure>
      <figcaption>
        <Text of={title} limit={60} />
        {pointed === null ? summary : ` at ${timeOf(pointed)}: ${describe(values[pointed])}`}
      </figcaption>
      <div class="chart" onMouseMove={point} onMouseLeave={() => setPointed(null)}>
        {incompleteRuns(history).map(({ from, to }) => (
          <i style={{ left: percent(from), width: percent(to - from) }} />
        ))}
        <svg viewBox={`0 0 ${length} 100`} preserveAspectRatio="none" aria-hidden="true">
          {stepPaths(values, Math.max(peak, size ?? 0.01)).map(({ line, area }) => (
            <g>
              <path class="area" d={area} />
              <path class="line" d={line} />
            </g>
          ))}
        </svg>
      </div>
      <div class="axis">
        {[0, 1, 2, 3].map((quarter) => (
          <small>{timeOf((quarter * length) / 4)}</small>
        ))}
        <small>now</small>
      </div>
    </figure>
  );
}

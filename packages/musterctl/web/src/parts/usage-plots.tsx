import { useState } from 'preact/hooks';
import type { UsageHistoryBody } from '@muster/protocol/bodies';
import { minuteMs } from '../model/events.ts';
import { roundUpScale, runsOf, stepPaths } from '../model/plots.ts';
import { formatBytes, formatDuration, formatNumber, formatTimeOfDay } from '../model/text.ts';
import { usePolledJson } from './hooks.ts';
import { PlotFrame } from './plot-frame.tsx';
import { ErrorMessage, SilentMachines, Text } from './text.tsx';

/** As in `musterctl top`, 100% is one busy CPU. */
const formatCpus = (cpus: number): string => `${formatNumber(Math.round(cpus * 1000) / 10)}%`;

/** Plots up to 24 hours. `of` is the API path of a project or of a machine. */
export function UsagePlots(props: {
  of: string;
  capacity?: { cpus: number; memoryBytes: number };
}) {
  const { of, capacity } = props;
  const { value: day, problem } = usePolledJson<UsageHistoryBody>(
    `${of}/use-history`,
    of,
    minuteMs,
  );
  const value = day && fitToData(day);
  return (
    <section class="plots history">
      <h2>The last {value ? formatDuration(value.cpus.length * value.intervalMs) : '24 h'}</h2>
      <ErrorMessage of={problem} />
      {value && (
        <>
          <SilentMachines of={value.missing} />
          <Plot
            history={value}
            title="CPU"
            values={value.cpus}
            size={capacity?.cpus}
            format={formatCpus}
            roundUp={(cpus) => roundUpScale(Math.max(cpus, 0.01))}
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

/** Drops the time before the first sample. */
function fitToData(day: UsageHistoryBody): UsageHistoryBody {
  const all = [day.cpus, day.memoryBytes, ...day.disks.map(({ usedBytes }) => usedBytes)];
  const first = day.cpus.findIndex((_, index) => all.some((values) => values[index] !== null));
  const start = Math.max(0, first);
  return {
    ...day,
    since: day.since + start * day.intervalMs,
    isComplete: day.isComplete.slice(start),
    cpus: day.cpus.slice(start),
    memoryBytes: day.memoryBytes.slice(start),
    disks: day.disks.map((disk) => ({ ...disk, usedBytes: disk.usedBytes.slice(start) })),
  };
}

const roundUpBytes = (bytes: number): number => 2 ** Math.max(21, Math.ceil(Math.log2(bytes)));

/** The current interval is left out, because its first sample may still come. */
const incompleteRuns = ({ isComplete }: UsageHistoryBody) =>
  runsOf(isComplete.slice(0, -1).map((each) => !each));

interface PlotProps {
  history: UsageHistoryBody;
  title: string;
  values: UsageHistoryBody['cpus'];
  /** The top of the plot. Without it, that is the highest value, rounded up. */
  size?: number | undefined;
  format?: (value: number) => string;
  roundUp?: (peak: number) => number;
}

function Plot(props: PlotProps) {
  const { history, title, values, size, format = formatBytes, roundUp = roundUpBytes } = props;
  const [pointed, setPointed] = useState<number | null>(null);
  const { length } = values;
  const measured = values.filter((value) => value !== null);
  const peak = Math.max(0, ...measured);
  const top = size ? Math.max(peak, size) : roundUp(peak);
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
      {measured.length > 0 && (
        <PlotFrame
          top={top}
          format={format}
          times={[0, 1, 2, 3].map((quarter) => timeOf((quarter * length) / 4))}
        >
          <div class="chart" onMouseMove={point} onMouseLeave={() => setPointed(null)}>
            {incompleteRuns(history).map(({ from, to }) => (
              <i style={{ left: percent(from), width: percent(to - from) }} />
            ))}
            <svg viewBox={`0 0 ${length} 100`} preserveAspectRatio="none" aria-hidden="true">
              {stepPaths(values, top).map(({ line, area }) => (
                <g>
                  <path class="area" d={area} />
                  <path class="line" d={line} />
                </g>
              ))}
            </svg>
          </div>
        </PlotFrame>
      )}
    </figure>
  );
}

import type { CallMetricsObserver } from '@muster/core/runtime/call-observer';
import { Counter, Gauge, Histogram } from 'prom-client';
import type { Registry } from 'prom-client';

/** The upper bounds of histogram buckets in seconds, from a local call to a noticeable delay. */
const buckets = [0.001, 0.0025, 0.005, 0.01, 0.025, 0.1, 0.25, 1, 5];

/** Maps the last part of a gauge's name to its help text and the function for its value. */
export type GaugeTable<T> = Record<string, [string, (of: T) => number | null | undefined]>;

/** Creates Prometheus metrics in one registry. */
export class MetricFactory {
  readonly #registers: [Registry];

  constructor(registers: Registry) {
    this.#registers = [registers];
  }

  counter<T extends string>(name: string, help: string, labelNames: T[] = []): Counter<T> {
    return new Counter({ name, help, labelNames, registers: this.#registers });
  }

  /** Creates a counter that starts at 0 for every combination of the given label values. */
  counterFor<T extends string>(
    name: string,
    help: string,
    labels: Record<T, readonly string[]>,
  ): Counter<T> {
    const counter = this.counter<string>(name, help, Object.keys(labels));
    let series: Record<string, string>[] = [{}];
    for (const [label, values] of Object.entries<readonly string[]>(labels))
      series = series.flatMap((each) => values.map((value) => ({ ...each, [label]: value })));
    for (const each of series) counter.inc(each, 0);
    return counter;
  }

  gauge<T extends string>(name: string, help: string, labelNames: T[] = []): Gauge<T> {
    return new Gauge({ name, help, labelNames, registers: this.#registers });
  }

  seconds<T extends string>(name: string, help: string, labelNames: T[] = []): Histogram<T> {
    return new Histogram({ name, help, labelNames, buckets, registers: this.#registers });
  }

  /** @param read - returns the value whenever the metrics are requested; it must not decrease */
  computedCounter(name: string, help: string, read: () => number): void {
    const collect = (): void => {
      counter.reset();
      counter.inc(read());
    };
    const counter = new Counter({ name, help, registers: this.#registers, collect });
  }

  /** Creates a metric that is computed on request, and has a value for each value of a label. */
  computedByLabel(
    label: string,
    { name, help, type = 'gauge' }: { name: string; help: string; type?: 'counter' | 'gauge' },
    read: () => Iterable<readonly [string, number]>,
  ): void {
    const collect = (): void => {
      metric.reset();
      for (const [value, count] of new Map(read())) metric.inc({ [label]: value }, count);
    };
    const options = { name, help, labelNames: [label], registers: this.#registers, collect };
    const metric = type === 'counter' ? new Counter(options) : new Gauge(options);
  }

  /** @param read - returns the value whenever the metrics are requested; null for no value */
  computedGauge(name: string, help: string, read: () => number | null): void {
    const collect = (): void => {
      const value = read();
      if (value === null) gauge.remove();
      else gauge.set(value);
    };
    const gauge = new Gauge({ name, help, registers: this.#registers, collect });
  }

  /** Creates gauges that are computed from one source. They have no value while that is absent. */
  gaugeTable<T>(prefix: string, source: () => T | null | undefined, table: GaugeTable<T>): void {
    for (const [name, [help, valueOf]] of Object.entries(table)) {
      this.computedGauge(`${prefix}_${name}`, help, () => {
        const found = source();
        return found == null ? null : (valueOf(found) ?? null);
      });
    }
  }

  /** Creates a counter and a histogram for calls. The label contains the name of the operation. */
  calls(prefix: string, label: string, of: string): CallMetricsObserver {
    const durations = this.seconds(
      `${prefix}_duration_seconds`,
      `How long ${of} took, by ${label}.`,
      [label],
    );
    const calls = this.counter(
      `${prefix}s_total`,
      `Number of ${of}, by ${label} and how they ended: ok, refused, or unanswered.`,
      [label, 'result'],
    );
    return (operation) => {
      const began = performance.now();
      return (result) => {
        durations.observe({ [label]: operation }, (performance.now() - began) / 1000);
        calls.inc({ [label]: operation, result });
      };
    };
  }
}

import type { ComponentChildren } from 'preact';

/** Puts a scale at the left of a plot, and evenly spaced times below it. The last one is "now". */
export function PlotFrame(props: {
  top: number;
  format: (value: number) => string;
  times: readonly string[];
  children: ComponentChildren;
}) {
  const { top, format, times, children } = props;
  return (
    <div class="plot-frame">
      <div class="scale">
        <small>{format(top)}</small>
        <small>{format(top / 2)}</small>
        <small>0</small>
      </div>
      {children}
      <div class="axis">
        {[...times, 'now'].map((time) => (
          <small>{time}</small>
        ))}
      </div>
    </div>
  );
}

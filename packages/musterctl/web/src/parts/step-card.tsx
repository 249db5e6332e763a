import type { InProgressItem } from '../model/under-way.ts';
import { AgeSuffix, LinkedText, Remark } from './text.tsx';

export function InProgressCard({ step }: { step: InProgressItem }) {
  const { subject, state, since, why, progress, isWaiting } = step;
  return (
    <div class={isWaiting ? 'step waiting' : 'step'} data-row>
      <b>
        <LinkedText of={subject} />
      </b>{' '}
      <LinkedText of={state} />
      {progress && ` ${progress.moved} of ${progress.of}`}
      {since != null && <AgeSuffix since={since} />}
      {progress && <progress value={progress.moved} max={progress.of || 1} />}
      {why && <Remark as="p" of={why} />}
    </div>
  );
}

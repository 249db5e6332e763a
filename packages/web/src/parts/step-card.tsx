import type { InProgressItem } from '../model/under-way.ts';
import { Age, LinkedText } from './text.tsx';

export function InProgressCard({ step }: { step: InProgressItem }) {
  const { subject, state, since, why, progress, isWaiting } = step;
  return (
    <div class={isWaiting ? 'step waiting' : 'step'} data-row>
      <b>
        <LinkedText of={subject} />
      </b>{' '}
      <LinkedText of={state} />
      {progress && ` ${progress.moved} of ${progress.of}`}
      {since != null && (
        <span class="quiet">
          {' '}
          · <Age since={since} />
        </span>
      )}
      {progress && <progress value={progress.moved} max={progress.of || 1} />}
      {why && (
        <p class="quiet">
          <LinkedText of={why} />
        </p>
      )}
    </div>
  );
}

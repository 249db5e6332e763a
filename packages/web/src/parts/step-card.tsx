import type { Step } from '../model/under-way.ts';
import { Age, Sentence } from './text.tsx';

export function StepCard({
  step: { subject, state, since, why, progress, isWaiting },
}: {
  step: Step;
}) {
  return (
    <div class={isWaiting ? 'step waiting' : 'step'} data-row>
      <b>
        <Sentence of={subject} />
      </b>{' '}
      <Sentence of={state} />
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
          <Sentence of={why} />
        </p>
      )}
    </div>
  );
}

import { describeAttempt } from '@muster/core/status/follow-phrase';
import type { AttemptBody, AttemptLogBody } from '@muster/protocol/bodies';
import { usePolledJson, useRightsOnProject } from './hooks.ts';
import { Text } from './text.tsx';

/** Shows what has become of a sync's latest commit, unless it is deployed. */
export function Attempt({ of }: { of: AttemptBody }) {
  const { canInspect } = useRightsOnProject(of.project);
  if (of.phase === 'deployed') return null;
  const hasOutput = of.phase === 'building' || (of.reason && of.reason === of.lastFailure);
  return (
    <section>
      <p>
        <Text of={`Commit ${describeAttempt(of)}`} />
      </p>
      {canInspect && hasOutput && <AttemptOutput of={of} />}
    </section>
  );
}

function AttemptOutput({ of }: { of: AttemptBody }) {
  const path = `v1/projects/${of.project}/attempt/log`;
  const { value } = usePolledJson<AttemptLogBody>(path, `${of.commit} ${of.phase}`, 10_000);
  if (value?.commit !== of.commit) return null;
  const lines = `${value.log}${value.error ?? ''}`.trimEnd().split('\n').slice(-15);
  return (
    <pre>
      {lines.map((line) => (
        <div>
          <Text of={line} />
        </div>
      ))}
    </pre>
  );
}

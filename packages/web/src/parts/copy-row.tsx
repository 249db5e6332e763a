import type { Copy } from '../model/cluster.ts';
import { isWrong } from '../model/status.ts';
import { Age, Mark, Sentence, Text } from './text.tsx';

/** Shows systemd's state of a copy, with its time and reason. */
export function CopyState({ of: { state, status, reason } }: { of: Copy }) {
  if (state === null)
    return (
      <span class={isWrong(status) ? 'problem' : 'quiet'}>
        <Sentence of={reason ?? 'its machine has not reported yet'} />
      </span>
    );
  const { activeState, subState, since } = state;
  return (
    <span class="quiet">
      <Text of={activeState === subState ? activeState : `${activeState} (${subState})`} /> for{' '}
      <Age since={since} />
      {reason && (
        <span class={isWrong(status) ? 'why problem' : 'why'}>
          <Sentence of={reason} />
        </span>
      )}
    </span>
  );
}

export function CopyRow({
  copy,
  name,
  href,
}: {
  copy: Copy;
  name: string;
  href: string | undefined;
}) {
  return (
    <div class="row" data-row>
      <a class="name" href={href}>
        <Mark of={copy.status} />
        <Text of={name} limit={256} />
      </a>
      <CopyState of={copy} />
    </div>
  );
}

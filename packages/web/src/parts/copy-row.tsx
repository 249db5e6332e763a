import type { Copy } from '../model/cluster.ts';
import { isProblem } from '../model/status.ts';
import { Age, LinkedText, StatusIcon, Text } from './text.tsx';

/** Shows systemd's state of a copy, with its time and reason. */
export function CopyState({ of: { state, status, reason } }: { of: Copy }) {
  if (state === null)
    return (
      <span class={isProblem(status) ? 'problem' : 'quiet'}>
        <LinkedText of={reason ?? 'its machine has not reported yet'} />
      </span>
    );
  const { activeState, subState, since } = state;
  return (
    <span class="quiet">
      <Text of={activeState === subState ? activeState : `${activeState} (${subState})`} /> for{' '}
      <Age since={since} />
      {reason && (
        <span class={isProblem(status) ? 'why problem' : 'why'}>
          <LinkedText of={reason} />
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
        <StatusIcon of={copy.status} />
        <Text of={name} limit={256} />
      </a>
      <CopyState of={copy} />
    </div>
  );
}

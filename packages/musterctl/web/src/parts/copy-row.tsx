import type { Copy } from '../model/cluster.ts';
import { isProblemStatus } from '../model/status.ts';
import type { DisplayStatus } from '../model/status.ts';
import { shortUnitName } from '../model/text.ts';
import { ShowMoreList } from './controls.tsx';
import { Age, Remark, StatusIcon, Text } from './text.tsx';
import { unitHref } from './url-hash.ts';

/** Shows systemd's state of a copy, with its time and reason. */
export function CopyState({ of: { state, status, reason } }: { of: Copy }) {
  if (state === null)
    return (
      <Remark
        class={isProblemStatus(status) ? 'problem' : 'quiet'}
        of={reason ?? 'its machine has not reported yet'}
      />
    );
  const { activeState, subState, since, condition } = state;
  const isFinished = condition === 'finished';
  const inSystemd = activeState === subState ? activeState : `${activeState} (${subState})`;
  return (
    <span class="quiet">
      <Text of={isFinished ? 'finished' : `${inSystemd} for`} /> <Age since={since} />
      {isFinished && ' ago'}
      {reason && <Remark class={isProblemStatus(status) ? 'why problem' : 'why'} of={reason} />}
    </span>
  );
}

/** The status icon and the name at the start of a row, as a link. */
export function RowLink(props: { status: DisplayStatus; name: string; href: string | undefined }) {
  return (
    <a class="name" {...(props.href === undefined ? {} : { href: props.href })}>
      <StatusIcon of={props.status} />
      <Text of={props.name} limit={256} />
    </a>
  );
}

/** Lists copies. By default, each row has the name of its unit and links to it. */
export function CopyList({
  copies,
  first,
  linkOf = ({ unit, machine }) => ({ name: shortUnitName(unit), href: unitHref(unit, machine) }),
}: {
  copies: readonly Copy[];
  first: number;
  linkOf?: (copy: Copy) => { name: string; href: string | undefined };
}) {
  return (
    <ShowMoreList class="rows" items={copies} first={first}>
      {(copy) => (
        <div key={`${copy.unit} ${copy.machine}`} class="row" data-row>
          <RowLink status={copy.status} {...linkOf(copy)} />
          <CopyState of={copy} />
        </div>
      )}
    </ShowMoreList>
  );
}

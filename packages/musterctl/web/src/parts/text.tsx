import { useEffect, useState } from 'preact/hooks';
import { statusLabel } from '../model/status.ts';
import type { DisplayStatus } from '../model/status.ts';
import { formatDuration, isTemplate, sanitizeText, shortUnitName } from '../model/text.ts';
import { ShowMoreList } from './controls.tsx';
import { usePage } from './hooks.ts';
import { machineHref, unitOrTemplateHref } from './url-hash.ts';

/** Shows untrusted text from the cluster, truncated and without control characters. */
export function Text({ of, limit }: { of: string; limit?: number }) {
  return <bdi>{sanitizeText(of, limit)}</bdi>;
}

const namesAndCommands =
  /(`musterctl [^`\n]+`|"musterctl [^"\n]+"|[\w:@\\.-]{1,255}\.[a-z]{4,9}\b|\b[0-9a-f]{32}\b|\b[0-9a-f]{8}\b)/;

/** Shows a sentence with links to its units and machines, and with quoted commands as code. */
export function LinkedText({ of }: { of: string }) {
  const { machines, shortIds, units } = usePage().cluster;
  const parts = sanitizeText(of)
    .split(namesAndCommands)
    .map((part, index) => {
      if (index % 2 === 0) return part;
      if (part.startsWith('musterctl ', 1)) return <code>{part.slice(1, -1)}</code>;
      const machine = machines.get(part) ?? shortIds.get(part);
      if (machine)
        return (
          <a href={machineHref(machine.id)}>
            <Text of={machine.name} limit={64} />
          </a>
        );
      return units.has(part) || isTemplate(part) ? (
        <a href={unitOrTemplateHref(part)}>{shortUnitName(part)}</a>
      ) : (
        part
      );
    });
  return <bdi>{parts}</bdi>;
}

/** The icon of a status. Each has its own shape, so that it does not depend on colour. */
export function StatusIcon({ of }: { of: DisplayStatus }) {
  return <i class={`mark ${of}`} role="img" aria-label={statusLabel(of)} />;
}

export function Age({ since }: { since: number }) {
  const [, setNow] = useState(0);
  const ms = Date.now() - since;
  useEffect(() => {
    const timer = setTimeout(() => setNow(Date.now()), ms < 60_000 ? 1000 : 20_000);
    return () => clearTimeout(timer);
  });
  return <time title={new Date(since).toString()}>{formatDuration(ms)}</time>;
}

export function AgeSuffix({ since }: { since: number }) {
  return (
    <span class="quiet">
      {' '}
      · <Age since={since} />
    </span>
  );
}

/** A `LinkedText` in a `span` or a paragraph. It is quiet, unless it gets another class. */
export function Remark(props: { of: string; as?: 'span' | 'p'; class?: string }) {
  const Tag = props.as ?? 'span';
  return (
    <Tag class={props.class ?? 'quiet'}>
      <LinkedText of={props.of} />
    </Tag>
  );
}

export function ErrorMessage({ of }: { of: string | null | undefined }) {
  return of ? (
    <p class="problem" role="alert">
      <LinkedText of={of} />
    </p>
  ) : null;
}

/** Names the machines whose figures are missing. One that is down has its own problem instead. */
export function SilentMachines(props: {
  of: readonly { machine: string; why: string }[] | undefined;
}) {
  const { machines } = usePage().cluster;
  const silent = props.of?.filter(({ machine }) => machines.get(machine)?.presence !== 'absent');
  return (
    <ShowMoreList items={silent ?? []} first={3}>
      {({ machine, why }) => <ErrorMessage of={`${machine} ${why}`} />}
    </ShowMoreList>
  );
}

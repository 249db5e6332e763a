import type { ClusterProblemCode } from '@muster/core/status/problem-codes';
import type { RoutesBody } from '@muster/protocol/bodies';
import type { Machine } from '../model/cluster.ts';
import { machineUpdates } from '../model/os-updates.ts';
import {
  describeAlerts,
  describeClusterBackup,
  describeEncryption,
  describeFirewall,
} from '../model/precautions.ts';
import type { Setting } from '../model/precautions.ts';
import { reportedHealth } from '../model/problems.ts';
import { problemsFirst } from '../model/status.ts';
import type { DisplayStatus } from '../model/status.ts';
import { formatAgo, joinWithDots } from '../model/text.ts';
import { NotSetUp } from '../parts/advice.tsx';
import { DataBackups } from '../parts/backups.tsx';
import { ShowMoreList } from '../parts/controls.tsx';
import { RowLink } from '../parts/copy-row.tsx';
import { useMachineDetails, usePage, usePolledJson } from '../parts/hooks.ts';
import { ErrorMessage, LinkedText, Remark, StatusIcon, Text } from '../parts/text.tsx';
import { machineHref } from '../parts/url-hash.ts';

const everyMs = 10_000;

export function ClusterView() {
  const { machines, answers } = usePage().cluster;
  const rows = [...machines.values()]
    .filter(({ presence }) => presence !== 'gone')
    .map((machine) => ({ machine, ...machineUpdates(machine, answers) }));
  return (
    <div class="cluster">
      <h1>Cluster</h1>
      <div class="rows precautions">
        <Precaution
          title="Backup of the cluster"
          path="v1/backup-storage"
          code="backup-storage-failing"
          describe={describeClusterBackup}
        />
        <Precaution
          title="Alerts"
          path="v1/notify"
          code="notify-failing"
          describe={describeAlerts}
        />
        <Precaution
          title="Firewall"
          path="v1/firewall"
          code="firewall-failing"
          describe={describeFirewall}
        />
        <Precaution
          title="Encryption"
          path="v1/encryption"
          code="encryption-failing"
          describe={describeEncryption}
        />
      </div>
      <NotSetUp isOpen />
      <h2>Systems and updates</h2>
      <ShowMoreList class="rows systems" items={rows.sort(problemsFirst)} first={12}>
        {(row) => <SystemRow key={row.machine.id} {...row} />}
      </ShowMoreList>
      <DataBackups />
      {answers.summary.counts.routes !== undefined && <Certificates />}
    </div>
  );
}

function Precaution<T>(props: {
  title: string;
  path: string;
  /** The code of the problem with which musterd reports that it does not work. */
  code: ClusterProblemCode;
  describe: (body: T) => Setting;
}) {
  const { problems } = usePage().cluster.answers;
  const { value, problem } = usePolledJson<T>(props.path, props.path, everyMs);
  const unknown = { isOn: false, text: problem ? `unknown: ${problem}` : 'Loading …' };
  const { isOn, text } = value === undefined ? unknown : props.describe(value);
  const health = reportedHealth(problems, isOn, ({ code }) => code === props.code);
  return <StatusRow title={props.title} text={text} {...health} />;
}

function StatusRow(props: {
  title: string;
  status: DisplayStatus;
  text: string;
  titles?: readonly string[];
}) {
  const { title, status, text, titles = [] } = props;
  return (
    <div class="row">
      <span>
        <StatusIcon of={status} />
        <Text of={title} limit={256} />
      </span>
      <span>
        <LinkedText of={text} />
        <Remark class="why problem" of={joinWithDots(...titles.slice(0, 3))} />
      </span>
    </div>
  );
}

function SystemRow(props: { machine: Machine } & ReturnType<typeof machineUpdates>) {
  const { machine, status, summary, pending, notes } = props;
  const { id, name, body, update, presence } = machine;
  const { details, problem } = useMachineDetails(body?.id, String(update?.bootId));
  const system = details?.system ?? (update?.version && `OS version ${update.version}`);
  return (
    <div class="row" data-row>
      <RowLink status={status} name={name} href={machineHref(id)} />
      <div>
        {presence === 'absent' ? (
          <b class="problem">This machine is down.</b>
        ) : (
          <Text of={system ?? 'unknown system'} limit={100} />
        )}
        <Remark
          class="why quiet"
          of={joinWithDots(
            update?.kernel && `kernel ${update.kernel}`,
            body && `musterd ${body.version}`,
          )}
        />
      </div>
      <div>
        {pending.length === 0 ? (
          <LinkedText of={summary} />
        ) : (
          <details>
            <summary>
              <LinkedText of={summary} />
            </summary>
            <ShowMoreList items={pending} first={20}>
              {(each) => (
                <Remark class="why quiet" of={`${each.name} ${each.from ?? ''} → ${each.to}`} />
              )}
            </ShowMoreList>
          </details>
        )}
        {notes.map((note) => (
          <Remark class="why quiet" of={note} />
        ))}
        <ErrorMessage of={props.problem ?? problem} />
      </div>
      <div>
        last update: {details?.upgradedAt ? formatAgo(details.upgradedAt) : 'unknown'}
        <Remark class="why quiet" of={props.window} />
      </div>
    </div>
  );
}

function Certificates() {
  const { value, problem } = usePolledJson<RoutesBody>('v1/routes', '', everyMs);
  const rows = [...Map.groupBy(value?.routes ?? [], ({ host }) => host)].map(([title, routes]) => {
    const certificate = routes.find((route) => route.certificate)?.certificate;
    if (!certificate) return { title, status: 'idle', text: 'plain HTTP' } as const;
    const { state, summary, note } = certificate;
    const status = state === 'valid' && note === null ? 'up' : 'unhealthy';
    return { title, status, text: joinWithDots(summary, note) } as const;
  });
  return (
    <section class="certificates">
      <h2>Certificates</h2>
      <ErrorMessage of={problem} />
      <ShowMoreList class="rows" items={rows.sort(problemsFirst)} first={12}>
        {(row) => <StatusRow key={row.title} {...row} />}
      </ShowMoreList>
    </section>
  );
}

import type { ClusterProblemCode } from '@muster/core/status/problem-codes';
import { shortList } from '@muster/core/text/first-few';
import { describeUndo } from '@muster/core/updates/package-undo';
import type { ClusterResponses, Machine } from './cluster.ts';
import { reportedHealth } from './problems.ts';
import { formatAgo, joinWithDots, pluralize } from './text.ts';

type Updates = ClusterResponses['updates'];
type Row = Updates['machines'][number];

const updateProblemCodes: ReadonlySet<string> = new Set<ClusterProblemCode>([
  'update-stopped',
  'packages-stopped',
  'release-upgrade-failed',
  'rollback-lost',
  'updates-overdue',
  'updates-no-room',
  'apt-failing',
  'unattended-upgrades',
  'other-rebooter',
]);

/** Describes the OS updates of one machine, also while none is in progress. */
export function machineUpdates(
  { id, update, presence }: Pick<Machine, 'id' | 'update' | 'presence'>,
  { updates, problems }: Pick<ClusterResponses, 'updates' | 'problems'>,
) {
  const group = updates.groups.find(({ name }) => name === update?.group);
  const rollout = updates.packageRollouts?.find((each) => each.group === update?.group);
  const {
    state,
    changes = [],
    keptBack = [],
    error,
    sourceError,
    upgrade,
  } = update?.packages ?? {};
  const pending = state === 'installed' || state === 'booted' ? [] : changes;
  const skipped = (rollout?.skipped ?? []).map(({ source, version }) => `${source} ${version}`);
  const undo = rollout?.canary?.undos?.find(({ machine }) => machine === id);
  const failure = rollout?.canary?.machine === id ? rollout.canary.failure : null;
  const problem = update?.problem ?? (undo?.stage === 'done' ? null : (error ?? failure));
  const isChecked = state !== undefined && state !== 'unavailable' && state !== 'downloading';
  const { status, titles } = reportedHealth(
    problems,
    isChecked && group !== undefined && !group.paused,
    ({ code, machines }) => updateProblemCodes.has(code) && machines.includes(id),
  );
  return {
    status: problem || presence === 'absent' ? 'failed' : status,
    problem: problem ?? titles[0],
    pending,
    summary: joinWithDots(
      isChecked ? pendingText(pending) : 'pending packages are not known',
      isChecked && rollout?.install === 'security' && 'only security updates',
      isChecked && rollout && `checked ${formatAgo(rollout.frozenAt)}`,
      update?.state === 'waiting' && !problem && !undo && (update.why ?? 'waits for a reboot'),
      update?.task === 'reboot' && update.state !== 'waiting' && update.state,
    ),
    notes: [
      upgrade && pending.length > 0 && `upgrade from ${upgrade.from} to ${upgrade.to}`,
      skipped.length > 0 && `skipped: ${shortList(skipped, 10)}`,
      keptBack.length > 0 && `left out: ${shortList(keptBack, 10)}`,
      sourceError,
      undo && describeUndo(undo),
    ].filter((note) => typeof note === 'string'),
    window: update === null ? '' : windowText(group),
  };
}

function pendingText(changes: NonNullable<Row['packages']>['changes']): string {
  const security = changes.filter(({ isSecurity }) => isSecurity).length;
  const count = pluralize(changes.length, 'pending package');
  return security === 0 ? count : `${count}, ${security} for security`;
}

function windowText(group: Updates['groups'][number] | undefined): string {
  if (group === undefined) return 'automatic updates are off';
  return group.paused ? `paused by ${group.paused.by}` : `window: ${group.windowState}`;
}

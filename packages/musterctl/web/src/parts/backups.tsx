import { backupUnitsOf } from '@muster/core/data/backup-names';
import { shortList } from '@muster/core/text/first-few';
import { formatBytes } from '@muster/core/text/quantities';
import type { DataBackupsBody } from '@muster/protocol/bodies';
import { requestJson } from '../live/requests.ts';
import { reportedHealth } from '../model/problems.ts';
import type { Problems } from '../model/problems.ts';
import { problemsFirst } from '../model/status.ts';
import { formatAgo, formatTimeOfDay, joinWithDots, shortUnitName } from '../model/text.ts';
import { ShowMoreList } from './controls.tsx';
import { RowLink } from './copy-row.tsx';
import {
  useAction,
  useMachineDetails,
  usePage,
  usePolledJson,
  useRightsOnProject,
} from './hooks.ts';
import { ErrorMessage, Remark } from './text.tsx';
import { unitHref } from './url-hash.ts';

type DataBackup = DataBackupsBody['backups'][number];

function backupHealth({ unit, lastSuccess }: DataBackup, problems: Problems) {
  const own: readonly string[] = Object.values(backupUnitsOf(unit));
  return reportedHealth(problems, lastSuccess !== null, ({ code, units }) =>
    units.some((name) => (code === 'data-backup-overdue' ? name === unit : own.includes(name))),
  );
}

/** Lists the units with `Backup=` of one project, or of the whole cluster. */
export function DataBackups({ project }: { project?: string }) {
  const { value, problem } = usePolledJson<DataBackupsBody>('v1/data-backups', '', 3000);
  const { problems } = usePage().cluster.answers;
  const rows = (value?.backups ?? [])
    .filter((backup) => project === undefined || backup.project === project)
    .map((backup) => ({ backup, ...backupHealth(backup, problems) }));
  return (
    <section class="backups">
      <h2>Backups of data</h2>
      <ErrorMessage of={problem} />
      {value && rows.length === 0 && <p class="quiet">No unit has Backup=.</p>}
      <ShowMoreList class="rows" items={rows.sort(problemsFirst)} first={10}>
        {(row) => <BackupRow key={row.backup.unit} {...row} />}
      </ShowMoreList>
    </section>
  );
}

function BackupRow({
  backup,
  status,
  titles,
}: { backup: DataBackup } & ReturnType<typeof backupHealth>) {
  const { unit, project, lastSuccess, result, calendar, method, omitted } = backup;
  const notes = [
    result === 'running' && 'one is running',
    method === 'live' && 'may be inconsistent',
    omitted.length > 0 && `leaves out ${shortList(omitted)}`,
  ];
  const { job } = backupUnitsOf(unit);
  const { canWrite } = useRightsOnProject(project);
  const places = usePage().cluster.units.get(job)?.body.machines;
  const machine = places?.find(({ role }) => role === 'holder')?.machine;
  const { details, problem } = useMachineDetails(machine, `${lastSuccess} ${result}`);
  const { bytes, verifiedAt } = details?.backups.find((each) => each.unit === unit) ?? {};
  const action = useAction();
  const start = async (): Promise<string> => {
    await requestJson('backup', { unit });
    return `Requested at ${formatTimeOfDay(Date.now())}.`;
  };
  const press = (): void => {
    const question = `${unit} is stopped while its data are copied. Back it up now?`;
    if (method !== 'stopped' || confirm(question)) action.run(start);
  };
  return (
    <div class="row" data-row>
      <RowLink status={status} name={shortUnitName(unit)} href={unitHref(job)} />
      <div>
        {lastSuccess === null
          ? 'no backup yet'
          : joinWithDots(
              formatAgo(lastSuccess),
              bytes == null ? 'size unknown' : formatBytes(bytes),
              verifiedAt == null ? 'verification unknown' : `verified ${formatAgo(verifiedAt)}`,
            )}
        <Remark class="why quiet" of={joinWithDots(calendar, ...notes, action.note)} />
        <Remark class="why problem" of={joinWithDots(...titles)} />
        <ErrorMessage of={action.problem ?? problem} />
      </div>
      {canWrite && (
        <button disabled={action.isBusy || result === 'running'} onClick={press}>
          Back up now
        </button>
      )}
    </div>
  );
}

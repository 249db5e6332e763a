import { backupUnitsOf } from '@muster/core/data/backup-names';
import { quadletTypeIn } from '@muster/core/quadlet/stored-text';
import { parseUnitFile, serializeUnitFile } from '@muster/core/unit-file/parser';
import { deriveExecService, parseOptionLines, quoteExecWords } from './run-services.ts';

const inContainer = `container=$(podman ps -q --filter "label=PODMAN_SYSTEMD_UNIT=$0")
[ "$container" ] || { echo "$0 does not run"; exit 1; }
exec podman exec "$container" "$@"`;

/**
 * Returns the service that runs `BackupCommand=` in a unit's environment, or in its container. The
 * backup's job adds the unit's real user and starts it, so a backup needs neither musterd nor etcd.
 */
export function dumpServiceText(unit: string, text: string, command: string): string {
  const file = parseUnitFile(text);
  const words = ['sh', '-ec', command];
  const own =
    quadletTypeIn(file) === null
      ? deriveExecService({ unit, file, user: '', slice: '' }, { work: { type: 'command', words } })
          .options
      : parseOptionLines('Service', [
          `ExecStart=${quoteExecWords(['sh', '-ec', inContainer, unit, ...words])}`,
        ]);
  const added = [
    ...parseOptionLines('Unit', [`BindsTo=${backupUnitsOf(unit).job}`]),
    ...parseOptionLines('Service', ['Type=oneshot']),
  ];
  return serializeUnitFile({ options: [...own, ...added] });
}

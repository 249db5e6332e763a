import { describeRevocations } from '@muster/core/recovery/restore';
import { adviceForKeptCredential } from '@muster/core/status/noted-records';
import { escapeControls } from '@muster/core/text/printable';
import type { RestoreStatusBody } from '@muster/protocol/bodies';
import { shortNameList } from '@muster/cli-base/output/fold-names';
import { isRestoreOnHold } from '@muster/cli-base/progress/wait-for-hold';
import { machineDisplayName, machineList } from './accept-lines.ts';

/* These lines name what the machines know, and the restored backup does not. */

export function describeStickyDataLocations(body: RestoreStatusBody): string[] {
  return (body.stickyData ?? []).map(({ unit, machine, inBackup, follows }) => {
    const [now, before] = [machine, inBackup].map((id) => machineDisplayName(body, id));
    if (inBackup === null) return `${unit} has its data on ${now}, and will run only there.`;
    return follows
      ? `${unit} has moved from ${before} to ${now} since the backup, and will run only there.`
      : `${unit} has moved to ${now} since the backup, but runs with old data. Then choose: musterctl move --without-data ${unit} MACHINE`;
  });
}

export function forgottenJobLines({ jobs = [] }: RestoreStatusBody): string[] {
  if (jobs.length === 0) return [];
  return [
    `The backup lacks the last run of ${shortNameList(jobs)}. In spite of Once=yes, the next apply or sync repeats it.`,
  ];
}

export function keptCredentialLines(body: RestoreStatusBody): string[] {
  return (body.credentials ?? []).flatMap(({ name, machines, isInBackup }) => [
    isInBackup
      ? `The secret ${name} is newer on ${machineList(body, machines)}, and stays so there. Other machines get the old value.`
      : `The secret ${name} is only on ${machineList(body, machines)}, and stays there. Other machines get no value.`,
    ...adviceForKeptCredential({ name, machines, isInBackup }, isRestoreOnHold(body)).map(
      (line) => `  ${line}`,
    ),
  ]);
}

export function revocationLines({ revocations, hostnames }: RestoreStatusBody): string[] {
  return describeRevocations(revocations, (name) => escapeControls(hostnames[name] ?? name));
}

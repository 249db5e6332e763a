import { randomBytes } from 'node:crypto';
import type { ApiClient } from '@muster/client/client';
import { startRemoteExec } from '@muster/client/remote-run';
import { backupUnitsOf } from '@muster/core/data/backup-names';
import { variableProblem } from '@muster/core/projects/project-variables';
import { fetchBackupSecretName } from '../data-operations/backup-secret.ts';
import { asPlainObject } from './allowed-calls.ts';
import { httpError } from './guards.ts';
import { projectIn } from './project-calls.ts';

/** Starts the job of a unit with `Backup=`, or joins its run. The job goes on without musterctl. */
export async function startBackup(client: ApiClient, body: unknown) {
  const { unit } = asPlainObject(body);
  const backup = (await client.dataBackups()).find((each) => each.unit === unit);
  if (backup === undefined) throw httpError(403, 'the page can only back up a unit with Backup=');
  const { credentials } = await client.credentials();
  const secret = await fetchBackupSecretName(client, backup.project);
  // systemd would skip the job without an error.
  if (!credentials.some(({ name }) => name === secret))
    throw httpError(400, 'there is no storage for backups: musterctl backup-storage set FILE');
  const place = await client.runPlace(backupUnitsOf(backup.unit).job);
  const run = await startRemoteExec(await client.connectRun(place), {
    id: randomBytes(8).toString('hex'),
    bootId: place.bootId,
    unit: place.unit,
    work: { type: 'job' },
  });
  run.detach();
  return { isNew: run.isNew };
}

/** Sets one variable of an existing project. Neither the response nor an error has the value. */
export async function setVariable(client: ApiClient, query: URLSearchParams, body: unknown) {
  const { name, value } = asPlainObject(body);
  if (typeof name !== 'string' || typeof value !== 'string')
    throw httpError(403, 'the page can only set one variable; use musterctl env');
  const problem = variableProblem(name, value);
  if (problem !== null) throw httpError(400, `the variable ${problem}`);
  const project = projectIn(query);
  // This fails for an unknown project, for which musterd would store the variable.
  await client.rollout(project);
  const { result, warnings } = await client.changeVariables(project, {
    variables: [{ name, value }],
  });
  return { result, warnings };
}

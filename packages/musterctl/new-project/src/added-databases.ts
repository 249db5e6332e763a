import { CommandFailedError } from '@muster/cli-base/args/errors';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { readIfPresent } from './application-files.ts';
import { findWebUnit } from './infer-record.ts';
import type { TemplateRequest } from './stack-templates.ts';

/** The variables with a database's address, which win over those that the application has had. */
const addressVariables = {
  postgres: ['DATABASE_URL', 'DB_HOST'],
  redis: ['REDIS_URL', 'REDIS_HOST'],
};

/**
 * Checks that a new, empty database does not replace one that the application uses. Returns the
 * warnings for what cannot be checked.
 * @throws {CommandFailedError} if it probably does, unless that is forced
 */
export async function checkAddedDatabases(
  old: TemplateRequest,
  next: TemplateRequest,
  force: boolean,
  context: CommandContext,
): Promise<string[]> {
  const added = next.databases.filter((name) => !old.databases.includes(name));
  if (added.length === 0) return [];
  const path = findWebUnit(old.project);
  const web = (path && readIfPresent(path)) ?? '';
  const stored = await readVariableNames(context, old.project).catch(() => null);

  return added.flatMap((name) => {
    const variables = addressVariables[name];
    const inCluster = variables.find((each) => stored?.includes(each));
    const inUnit = variables.find((each) => new RegExp(`^[^#\\n]*\\b${each}=`, 'm').test(web));
    let reason: string | undefined;
    if (inCluster !== undefined) reason = `"musterctl env" has a ${inCluster} for ${old.project}`;
    else if (inUnit !== undefined) reason = `${path} sets ${inUnit}`;
    else if (name === 'postgres' && /^StateDirectory=/m.test(web))
      reason = `${path} has a StateDirectory=, which may hold an SQLite database`;
    else if (name === 'postgres' && /^Volume=[^./]/m.test(web))
      reason = `${path} has a Volume=, which may hold an SQLite database`;

    const effect = 'the application would switch to the new, empty database';
    if (reason !== undefined && !force) {
      throw new CommandFailedError(
        `${reason}, and ${effect}: export its data first, and then add --force. Nothing deletes the old data.`,
      );
    }
    if (reason !== undefined) return `Warning: ${reason}. Import the data into the new database.`;
    if (stored !== null) return [];
    return `Warning: if "musterctl env" has a ${variables.join(' or ')} for ${old.project}, ${effect}.`;
  });
}

/**
 * The first apply generates the secret with the database's variables, and no later one changes it.
 * @throws {CommandFailedError} if a database gets more variables, unless that is forced
 */
export function assertNoLateVariables(
  old: TemplateRequest,
  next: TemplateRequest,
  force: boolean,
): void {
  const isChanged = old.values['databaseVariables'] !== next.values['databaseVariables'];
  if (force || !isChanged || !old.databases.includes('postgres')) return;
  throw new CommandFailedError(
    `--db-variable does not reach a database that is deployed, because no apply changes the secret ${old.project}-db-url. Set the variable with "musterctl env set ${old.project} NAME", or add --force if the database is not deployed yet.`,
  );
}

async function readVariableNames({ connect }: CommandContext, project: string): Promise<string[]> {
  const { variables } = await connect({ isBrief: true }).variables(project);
  return variables.map(({ name }) => name);
}

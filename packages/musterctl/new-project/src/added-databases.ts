import { CommandFailedError } from '@muster/cli-base/args/errors';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { readIfPresent } from './application-files.ts';
import { findWebUnit } from './infer-record.ts';
import type { TemplateRequest } from './stack-templates.ts';

const urlVariables = { postgres: 'DATABASE_URL', redis: 'REDIS_URL' };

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
    const variable = urlVariables[name];
    let reason: string | undefined;
    if (stored?.includes(variable)) reason = `"musterctl env" has a ${variable} for ${old.project}`;
    else if (new RegExp(`^[^#\\n]*\\b${variable}=`, 'm').test(web))
      reason = `${path} sets ${variable}`;
    else if (name === 'postgres' && /^StateDirectory=/m.test(web))
      reason = `${path} has a StateDirectory=, which may hold an SQLite database`;

    const effect = 'the application would switch to the new, empty database';
    if (reason !== undefined && !force) {
      throw new CommandFailedError(
        `${reason}, and ${effect}: export its data first, and then add --force. Nothing deletes the old data.`,
      );
    }
    if (reason !== undefined) return `Warning: ${reason}. Import the data into the new database.`;
    if (stored !== null) return [];
    return `Warning: if "musterctl env" has a ${variable} for ${old.project}, ${effect}.`;
  });
}

async function readVariableNames({ connect }: CommandContext, project: string): Promise<string[]> {
  const { variables } = await connect({ isBrief: true }).variables(project);
  return variables.map(({ name }) => name);
}

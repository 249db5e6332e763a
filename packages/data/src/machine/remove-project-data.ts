import { ConflictError } from '@muster/core/runtime/errors';
import { runProgram } from '@muster/systemd/programs/run-program';
import directories from '../scripts/directories.sh' with { type: 'text' };
import removeProject from '../scripts/remove-project.sh' with { type: 'text' };

export const removeProjectScript = [directories, removeProject].join('\n');

/** Deletes all that a project with limits has written on this machine. It can be repeated. */
export async function removeProjectData(project: string): Promise<void> {
  const command = ['bash', '-c', removeProjectScript, 'remove-project', project];
  const { status, errorText } = await runProgram(command, { timeoutMs: 300_000 });
  if (status !== 0)
    throw new ConflictError(errorText.trim().split('\n')[0] || 'it was interrupted');
}

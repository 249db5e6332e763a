import { runProgram } from '../programs/run-program.ts';
import type { UserManager } from './user-manager.ts';

export interface UnitDetails {
  readonly invocationId: string | null;
  readonly fragmentPath: string;
  readonly needDaemonReload: boolean;
  readonly mainPid: number;
}

/** Asks systemctl, so that the code under test does not judge itself. Undefined if not loaded. */
export async function unitDetails(
  { env }: UserManager,
  name: string,
): Promise<UnitDetails | undefined> {
  // Unlike a plain name, a pattern does not load the unit.
  const command = ['systemctl', '--user', 'show', '--all', `${name}*`];
  const { status, stdout, stderr } = await runProgram(command, { env, timeoutMs: 20_000 });
  if (status !== 0) throw new Error(`systemctl show ${name} failed: ${stderr}`);
  const value = (key: string): string => new RegExp(`^${key}=(.*)`, 'm').exec(stdout)?.[1] ?? '';
  if (stdout === '') return undefined;
  return {
    invocationId: value('InvocationID'),
    fragmentPath: value('FragmentPath'),
    needDaemonReload: value('NeedDaemonReload') === 'yes',
    mainPid: Number(value('MainPID')),
  };
}

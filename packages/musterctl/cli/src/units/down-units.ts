import { ApiError } from '@muster/client/api-error';
import { escapeControls } from '@muster/core/text/printable';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { hostNameRefresher } from '@muster/cli-base/connection/host-names';
import { withMachineArguments } from '@muster/cli-base/output/problem-lines';

/**
 * Says what the cluster knows about a unit that should run, and that no machine can be asked about.
 * Returns null if the unit is not pending, or the cluster does not say.
 */
export async function describePendingUnit(
  context: CommandContext,
  unit: string,
): Promise<string | null> {
  if (context.programName === 'fleetctl') return null;
  const explanation = await context
    .connect()
    .explain(unit)
    .catch(() => null);
  if (explanation?.status !== 'pending') return null;
  const text = `${unit} is down: ${explanation.reason}. See what is safe to do: musterctl status`;
  return withNames(context, text);
}

/** Explains the error that a unit has no machine, or that its machine is down. Null for others. */
export async function describeMissingMachine(
  context: CommandContext,
  unit: string,
  { code, message }: ApiError,
): Promise<string | null> {
  if (context.programName === 'fleetctl') return null;
  if (!['machine-absent', 'machine-unreachable', 'not-placed'].includes(code)) return null;
  const pending = await describePendingUnit(context, unit);
  if (pending !== null || code !== 'machine-absent') return pending;
  return withNames(context, `${unit}: ${message}`);
}

/** Throws an error again, with the message of `describeMissingMachine` if that has one. */
export async function rethrowExplained(
  context: CommandContext,
  unit: string,
  error: unknown,
): Promise<never> {
  if (error instanceof ApiError)
    error.message = (await describeMissingMachine(context, unit, error)) ?? error.message;
  throw error;
}

/** Piped output usually keeps machine ids, but only people read these lines. */
async function withNames({ environment, connect }: CommandContext, text: string): Promise<string> {
  if (environment['MUSTER_HOSTNAMES'] !== 'no') await hostNameRefresher('everywhere')(connect());
  return escapeControls(withMachineArguments(text));
}

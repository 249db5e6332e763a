import type { InvocationResult } from '@muster/core/interfaces/systemd';
import type { ProcessExit } from '@muster/core/model/exit-status';
import { asArray, asString } from './dbus-values.ts';
import { busInterfaceWithResult } from './unit-names.ts';

export const unitInterface = 'org.freedesktop.systemd1.Unit';
export const serviceInterface = 'org.freedesktop.systemd1.Service';

/** Reads one property of one unit. */
type ReadProperty = (from: string, property: string) => Promise<unknown>;

/** Reads how the current or last run of a unit went. After a success it needs two properties. */
export async function readInvocationResult(
  name: string,
  read: ReadProperty,
): Promise<InvocationResult> {
  const withResult = busInterfaceWithResult(name);
  const [invocation, answer] = await Promise.all([
    read(unitInterface, 'InvocationID'),
    withResult === null ? null : read(withResult, 'Result'),
  ]);
  const id = Buffer.isBuffer(invocation) ? invocation.toString('hex') : '';
  const invocationId = id === '' ? null : id;
  const result = answer === null ? null : asString(answer);
  if (result === null || result === 'success' || withResult !== serviceInterface) {
    return { result, exit: null, invocationId };
  }
  const [end, before, after] = await Promise.all([
    readServiceEnd(read),
    failedCommand('ExecStartPre', read),
    failedCommand('ExecStartPost', read),
  ]);
  const main = toProcessExit(end.ExecMainCode, end.ExecMainStatus);
  const command = before ?? after;
  // A failed start command ends the main process, and vice versa, so blame the earlier failure.
  const isCause =
    command !== null &&
    (main === null || main.status === 0 || command.at <= end.ExecMainExitTimestampMonotonic);
  return {
    result: wasStartLimitHit(end) ? 'start-limit-hit' : result,
    exit: isCause ? command.exit : main,
    invocationId,
  };
}

/** Returns an option's first failed command and its exit time, in µs of the monotonic clock. */
async function failedCommand(
  option: string,
  read: ReadProperty,
): Promise<{ exit: ProcessExit; at: number } | null> {
  for (const command of asArray(await read(serviceInterface, option))) {
    // The fields are those of `ExecStart` in org.freedesktop.systemd1(5).
    const [, , mayFail, , , , at, , code, status] = asArray(command);
    const exit = toProcessExit(Number(code), Number(status));
    if (mayFail !== true && exit !== null && exit.status !== 0)
      return { exit: { ...exit, option }, at: Number(at) };
  }
  return null;
}

/** Maps the numbers about a service's end to their interfaces. Times are monotonic, in µs. */
const exitProperties = {
  /** The si_code of the main process, or 0 if there was none. @see waitid(2) */
  ExecMainCode: serviceInterface,
  ExecMainStatus: serviceInterface,
  ExecMainExitTimestampMonotonic: serviceInterface,
  NRestarts: serviceInterface,
  RestartUSec: serviceInterface,
  StartLimitBurst: unitInterface,
  InactiveEnterTimestampMonotonic: unitInterface,
};

export interface ServiceExitProperties extends Record<keyof typeof exitProperties, number> {
  readonly ActiveState: string;
}

async function readServiceEnd(read: ReadProperty): Promise<ServiceExitProperties> {
  const reads = Object.entries(exitProperties).map(async ([property, from]) => {
    // The largest number arrives as null, and means infinity to systemd.
    return [property, Number((await read(from, property)) ?? Infinity)];
  });
  const [state, ...numbers] = await Promise.all([read(unitInterface, 'ActiveState'), ...reads]);
  return { ...Object.fromEntries(numbers), ActiveState: asString(state) };
}

/**
 * Whether systemd gave up because the service was started too often. `Result` rarely says so: if a
 * run had failed before, it keeps the result of that run. Two signs remain. systemd has restarted
 * the service as often as the limit allows. And the service did not fail when its process ended,
 * but after the delay before the next start.
 */
export function wasStartLimitHit(end: ServiceExitProperties): boolean {
  const wait = end.InactiveEnterTimestampMonotonic - end.ExecMainExitTimestampMonotonic;
  return (
    end.ActiveState === 'failed' &&
    end.StartLimitBurst > 0 &&
    end.NRestarts >= end.StartLimitBurst &&
    // Allow for half the delay: newer systemd may start counting it before it records the exit.
    wait >= end.RestartUSec / 2
  );
}

/** Converts a waitid(2) code and status. Returns null for 0, when no process has ended. */
export function toProcessExit(siCode: number, status: number): ProcessExit | null {
  const code = (['exited', 'killed', 'dumped'] as const)[siCode - 1];
  return code === undefined ? null : { code, status };
}

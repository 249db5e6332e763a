import type { MachineOsStatus } from '@muster/core/model/update';
import type { ClockAndLog } from '@muster/core/runtime/log';
import { runPeriodically } from '@muster/core/runtime/periodic';
import type { Environment } from '@muster/host/config/config-sources';
import { runProgram } from '@muster/systemd/programs/run-program';
import script from './host-checks.sh' with { type: 'text' };

export type HostFindings = Pick<MachineOsStatus, 'otherRebooters' | 'oldDatabases'>;

interface HostCheckOptions extends ClockAndLog {
  readonly env: Environment;
  readonly state: { found(change: { host: HostFindings }): void };
  /** The directory that contains /etc, /usr and /proc, for tests. */
  readonly root?: string;
}

const checkEveryMs = 60_000;

/** Reports what host-checks.sh finds. After a failed check, the last result stays. Never rejects. */
export async function repeatHostChecks(
  options: HostCheckOptions,
  signal: AbortSignal,
): Promise<void> {
  const { env, clock, log, state, root = '' } = options;
  const command = ['sh', '-c', script, 'host-checks', root];
  let isFailing = false;
  await runPeriodically({ clock, everyMs: checkEveryMs, signal }, async () => {
    const result = await runProgram(command, { env, signal, timeoutMs: 30_000 });
    if (signal.aborted) return;
    if (result.status === 0) state.found({ host: parseFindings(result.stdout) });
    else if (!isFailing)
      log.warn({ error: result.errorText }, 'cannot look for other rebooters and old databases');
    isFailing = result.status !== 0;
  });
}

function parseFindings(output: string): HostFindings {
  const lines = [...new Set(output.split('\n'))].sort().map((line) => line.split(' '));
  const otherRebooters = lines.flatMap(([type, name = '']) => (type === 'rebooter' ? name : []));
  const oldDatabases = lines.flatMap(([type, unit = '', version = '', current = '']) =>
    type === 'database' ? { unit, version, current } : [],
  );
  return {
    ...(otherRebooters.length > 0 && { otherRebooters }),
    ...(oldDatabases.length > 0 && { oldDatabases }),
  };
}

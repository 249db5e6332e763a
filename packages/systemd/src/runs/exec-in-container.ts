import { ExecRefusedError } from '@muster/core/interfaces/exec';
import type { ExecRequest } from '@muster/core/interfaces/exec';
import { neededImages } from '@muster/core/quadlet/images';
import { quadletTypeIn } from '@muster/core/quadlet/stored-text';
import { parseUnitFile } from '@muster/core/unit-file/parser';
import type { ManagerContext } from '../files/locations.ts';
import { PodmanError } from '../podman/podman-error.ts';
import { commandTimeoutMs, runProgram } from '../programs/run-program.ts';
import { execStopTimeoutMs, parseOptionLines, quoteExecWords } from './run-services.ts';
import type { ExecServiceUnits } from './run-services.ts';
import stopScript from './stop-exec.sh' with { type: 'text' };

interface ContainerCommand extends Pick<ExecRequest, 'terminal'> {
  readonly unit: string;
  /** The unit's stored file. */
  readonly text: string;
  /** The name of the service that will run the command. */
  readonly service: string;
  readonly words: readonly string[];
}

/** Returns the services that run and stop a command of `musterctl exec`. */
export async function containerExecServices(
  { manager, env }: ManagerContext,
  { unit, text, service, words, terminal }: ContainerCommand,
): Promise<ExecServiceUnits> {
  const file = parseUnitFile(text);
  const remedy = `"musterctl run ${unit} -- COMMAND" runs a command in a copy of it`;
  if (quadletTypeIn(file) !== 'container')
    throw new ExecRefusedError('not-runnable', `${unit} is no container: ${remedy}`);
  const podman = ['podman', ...(neededImages(file, unit)[0]?.globalArgs ?? [])];
  const list = [...podman, 'ps', '--quiet', `--filter=label=PODMAN_SYSTEMD_UNIT=${unit}`];
  const listed = await runProgram(list, { env, timeoutMs: commandTimeoutMs });
  if (listed.status !== 0) throw new PodmanError(listed.errorText.trim());
  const [id = ''] = listed.stdout.split('\n');
  if (id === '') {
    const message = `${unit} has no running container: see "musterctl status ${unit}"`;
    throw new ExecRefusedError('not-runnable', message);
  }
  // Without `--detach-keys=`, podman would remove Ctrl-P and Ctrl-Q from the input.
  const flags = ['--interactive', '--detach-keys=', ...(terminal ? ['--tty', '--env=TERM'] : [])];
  const seconds = String(execStopTimeoutMs / 1000);
  const stop = ['bash', '-c', stopScript, 'stop-exec', `--${manager}`, service, seconds];
  const serviceOf = (command: readonly string[], ...lines: string[]) => ({
    options: parseOptionLines('Service', [`ExecStart=${quoteExecWords(command)}`, ...lines]),
  });
  return {
    // conmon may outlast the command, and passes SIGTERM on instead of ending.
    copy: serviceOf([...podman, 'exec', ...flags, id, ...words], 'KillMode=mixed'),
    remove: serviceOf(stop, 'Type=oneshot', 'TimeoutStartSec=60s'),
  };
}

import type { Lab } from '../lab/lab.ts';

export interface CommandRun {
  readonly command: string;
  readonly ms: number;
  /** Its output if it has failed; null: it has succeeded. */
  readonly failure: string | null;
}

const files = `mkdir -p /root/commands/project && cd /root/commands
  printf '[Service]\\nExecStart=/bin/sleep infinity\\n' | tee one.service many@.service >project/part.service
  echo 'project: commands' >project/muster.yaml
  printf '[Service]\\nExecStart=/bin/sleep infinity\\nLoadCredential=word\\n[X-Fleet]\\nMachineMetadata=muster-role=worker\\n' >secret.service`;

const reads = ['status', 'list-units', 'list-unit-files', 'list-machines', 'events -n 5', 'names'];

/** Returns commands for a server that leave the cluster as they have found it. */
function serverCommands(address: string): string[] {
  return [
    ...['submit', 'load', 'start', 'restart', 'status', 'explain', 'cat', 'journal'].map(
      (verb) => `${verb} one.service`,
    ),
    `move --yes one.service ${address}`,
    ...['stop', 'unload', 'destroy'].map((verb) => `${verb} one.service`),
    'scale many@ 2',
    'scale --yes many@ 0',
    'plan project',
    'apply --yes project',
    'rollout commands',
    'destroy --yes --project commands',
    'credential set word <one.service',
    'start secret.service',
    'destroy secret.service',
    'credential list',
    `metadata set ${address} colour=blue`,
    `cordon ${address}`,
    `uncordon ${address}`,
    `drain --dry-run ${address}`,
    `reboot --dry-run ${address}`,
    'updates',
    'brake',
    'cluster',
    'token create worker',
    'token list',
    'certificate list',
    'events -n 5 one.service',
  ];
}

/** Runs 40 commands of all kinds with the packaged musterctl: on a server, and reads on a worker. */
export async function runAllCommands(
  lab: Lab,
  { server, worker }: { readonly server: number; readonly worker: number },
): Promise<CommandRun[]> {
  const { address } = await lab.machine(worker);
  const runs: CommandRun[] = [];
  const run = async (machine: number, command: string): Promise<void> => {
    const began = performance.now();
    const ran = await lab.try(machine, `cd /root/commands && musterctl ${command}`);
    const failure = ran.status === 0 ? null : `status ${ran.status}: ${ran.stdout}${ran.stderr}`;
    runs.push({
      command: command.replace(address, 'MACHINE'),
      ms: performance.now() - began,
      failure,
    });
  };
  await Promise.all([server, worker].map((machine) => lab.sh(machine, files)));
  for (const command of serverCommands(address)) await run(server, command);
  for (const command of reads) await run(worker, command);
  return runs;
}

import type { Lab } from '../lab/lab.ts';

/**
 * Each round replaces /etc/hosts by the operator's lines, as Ansible would. When musterd touches a
 * file to put its own lines back, it is killed after a delay. The range of the delays adapts to the
 * disk, so that about a third of the kills come after the file was replaced.
 */
const program = (rounds: number): string => String.raw`
  const fs = require('node:fs');
  const sh = (command) => require('node:child_process').execSync(command, { encoding: 'utf8' });
  const read = () => fs.readFileSync('/etc/hosts', 'latin1');
  const others = () => read().replace(/^.*\.muster\r?\n/gm, '');
  const own = others() + '# caf\xe9 \r\n\n10.9.9.9\tprinter  # ours\n';
  const result = { early: 0, faults: [] };
  let rangeMs = 10;
  (async () => {
    for (let round = 0; round < ${rounds}; round++) {
      const pid = Number(sh('systemctl show -P MainPID musterd'));
      if (!(pid > 1)) throw new Error('musterd does not run');
      process.kill(pid, 'SIGSTOP');
      fs.writeFileSync('/etc/next', own, 'latin1');
      fs.renameSync('/etc/next', '/etc/hosts');
      const watcher = fs.watch('/etc');
      process.kill(pid, 'SIGCONT');
      await require('node:events').once(watcher, 'change', { signal: AbortSignal.timeout(20000) });
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, rangeMs * ((round * 0.618) % 1));
      process.kill(pid, 'SIGKILL');
      watcher.close();
      sh('systemctl stop musterd; systemctl reset-failed; getent ahostsv4 localhost');
      if (read() === own) result.early += 1;
      rangeMs *= read() === own ? 1.1 : 0.83;
      if (others() !== own) result.faults.push(read());
      sh('systemctl start musterd; timeout 20 sh -c "until grep -q web.muster /etc/hosts; do sleep 0.05; done"');
      if (others() !== own) result.faults.push(read());
    }
    console.log(JSON.stringify(result));
  })();
`;

interface Interruptions {
  /** The number of rounds in which musterd died before it had replaced the file. */
  readonly early: number;
  /** The contents in which the operator's lines were not the same bytes. */
  readonly faults: readonly string[];
}

/** Kills the musterd of a machine again and again while it writes `web.muster` to /etc/hosts. */
export async function interruptWrites(
  lab: Lab,
  machine: number,
  rounds: number,
): Promise<Interruptions> {
  const { status, stdout, stderr } = await lab.try(machine, 'node -', program(rounds));
  if (status !== 0) throw new Error(`the interruptions on machine ${machine} failed: ${stderr}`);
  const result: Interruptions = JSON.parse(stdout);
  return result;
}

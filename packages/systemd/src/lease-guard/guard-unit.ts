import { escapeSpecifiers } from '../files/lease-binding.ts';

/**
 * Returns the unit file of the guard.
 * @param systemctl - the command that calls this manager, such as `systemctl` and `--user`
 */
export function leaseGuardUnitText(directory: string, systemctl: readonly string[]): string {
  const script = quote(`${directory}/lease-guard`);
  const args = [directory, ...systemctl].map(quote).join(' ');
  const run = (step: 'check' | 'watch' | 'end'): string => `/bin/sh ${script} ${step} ${args}`;
  return `# Written by muster: units with OnPartition=stop end with this one.
[Unit]
Description=muster: stops units with OnPartition=stop when this machine has lost its lease
DefaultDependencies=no
Conflicts=shutdown.target
Before=shutdown.target
StartLimitIntervalSec=0

[Service]
ExecStartPre=${run('check')}
ExecStart=${run('watch')}
ExecStopPost=${run('end')}
TimeoutStopSec=infinity
OOMScoreAdjust=-1000
`;
}

/** Quotes a word for a command line in a unit file. */
function quote(word: string): string {
  const escaped = escapeSpecifiers(word).replaceAll(/[\\"]/g, '\\$&').replaceAll('$', '$$$$');
  return `"${escaped}"`;
}

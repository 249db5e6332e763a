import { SyncedCluster } from '@muster/lab/fixtures/synced-cluster';
import type { Lab } from '@muster/lab/lab';
import { percentile, seconds } from './row.ts';
import type { AddRows, Row } from './row.ts';

const samples = 7;

/** Measures `sync.service` with a repository over ssh, by the time stamps of systemd. */
export async function syncRows(lab: Lab, add: AddRows): Promise<void> {
  const synced = await SyncedCluster.up(2, lab);
  // Another timer takes its place, because systemd forgets the times of a unit that nothing needs.
  await lab.sh(2, 'systemd-run -q --on-active=1h --unit=keep -p Wants=sync.service true');
  await lab.sh(1, 'musterctl stop sync.timer');
  await synced.run();
  // The machines of a lab share their monotonic clock.
  const stamp = async (machine: number, unit: string, name: string): Promise<number> =>
    Number(await lab.sh(machine, `systemctl show -P ${name}TimestampMonotonic ${unit}`)) / 1000;
  const [withNews, without, gitAlone]: [number[], number[], number[]] = [[], [], []];
  const ssh = 'ssh -i /srv/deploy -o StrictHostKeyChecking=no';
  const ask = `git -c core.sshCommand='${ssh}' ls-remote 127.0.0.1:/srv/shop.git >/dev/null`;
  for (let i = 0; i < samples; i += 1) {
    const commit = await synced.push(`sed -i 's/VERSION=.*/VERSION=${i}/' units/app.service`);
    await synced.run();
    const began = await stamp(2, 'sync', 'InactiveExit');
    await synced.untilAt(commit);
    withNews.push((await stamp(1, 'app', 'ActiveEnter')) - began);
    await synced.run();
    without.push(
      (await stamp(2, 'sync', 'InactiveEnter')) - (await stamp(2, 'sync', 'InactiveExit')),
    );
    gitAlone.push(
      Number(await lab.sh(1, `at=$(date +%s%3N); ${ask}; echo $(($(date +%s%3N) - at))`)),
    );
  }
  const floor = percentile(gitAlone, 0.5);
  const row = (what: string, times: readonly number[]): Row => ({
    what: `sync over ssh, ${what}, p50`,
    measured: `${seconds(percentile(times, 0.5))} (slowest ${seconds(Math.max(...times))})`,
    floor: `${seconds(floor)} (git ls-remote)`,
    ratio: percentile(times, 0.5) / floor,
  });
  add(
    row('from its start until the changed unit is active', withNews),
    row('without news', without),
  );
}

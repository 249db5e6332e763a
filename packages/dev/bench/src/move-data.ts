// The unit has 1 GB in 100 files, and logs the time ten times a second. Its downtime is the longest
// gap in that log. The baseline copies to an rsync daemon while the unit runs, and then does
// `stop`, rsync, `move` and `start`. It verifies nothing.

import { Cluster } from '@muster/lab/cluster';
import { putFiles } from '@muster/lab/fixtures/podman-cluster';
import { longLease } from '@muster/lab/lab';
import type { Lab } from '@muster/lab/lab';
import { seconds } from './row.ts';
import type { AddRows } from './row.ts';

const unit = `[Service]
ExecStart=/bin/sh -c 'while date +%%s%%3N >>/var/lib/db/log; do sleep 0.1; done'
StateDirectory=db
[X-Fleet]
Sticky=yes
`;

/** Moves a unit with 1 GB to another machine by hand with rsync, and back with `--with-data`. */
export async function moveDataRows(lab: Lab, add: AddRows): Promise<void> {
  const cluster = await Cluster.up(2, longLease, lab);
  const [first, second] = [cluster.at(1), cluster.at(2)];
  await putFiles(lab, 1, { '/srv/db.service': unit });
  await putFiles(lab, 2, {
    '/srv/rsyncd.conf': '[db]\npath=/var/lib/db\nread only=no\nuid=0\ngid=0\n',
  });
  await lab.sh(
    2,
    'mkdir /var/lib/db; systemd-run rsync --daemon --no-detach --config=/srv/rsyncd.conf',
  );
  await lab.sh(
    1,
    `set -e; musterctl submit /srv/db.service; musterctl move db ${first.name}; musterctl start db
     head -c 1GB /dev/urandom | split -b 10MB - /var/lib/db/part-`,
  );
  const measure = async (command: string, to: number) => {
    const began = performance.now();
    await lab.sh(1, `set -e; ${command}`);
    const totalMs = performance.now() - began;
    const times = (await lab.sh(to, 'sleep 1; cat /var/lib/db/log; : >/var/lib/db/log')).split(
      '\n',
    );
    const gaps = times.slice(1).map((time, i) => Number(time) - Number(times[i]));
    return { totalMs, downMs: Math.max(...gaps) };
  };
  const rsync = `rsync -aHAXS --delete --fsync /var/lib/db/ ${second.address}::db/`;
  const steps = [
    rsync,
    'musterctl stop db',
    rsync,
    `musterctl move --without-data db ${second.name}`,
  ];
  const plain = await measure([...steps, 'musterctl start db'].join('; '), 2);
  await lab.sh(1, 'rm -r /var/lib/db');
  const own = await measure(`musterctl move --with-data db ${first.name}`, 1);
  for (const [what, key] of [
    ['downtime', 'downMs'],
    ['whole command', 'totalMs'],
  ] as const) {
    add({
      what: `move --with-data of 1 GB: ${what}`,
      measured: seconds(own[key]),
      floor: seconds(plain[key]),
      ratio: own[key] / plain[key],
    });
  }
}

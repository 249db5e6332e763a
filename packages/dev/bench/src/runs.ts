// The data passes through `musterctl run … cat`, once in a service and once in a container. The
// reader stalls for the first 10 s.

import { container, podmanCluster, putFiles } from '@muster/lab/fixtures/podman-cluster';
import type { Lab } from '@muster/lab/lab';
import { seconds } from './row.ts';
import type { AddRows } from './row.ts';
import { serviceUsage } from './usage.ts';

/** These are the same 1 GB of random bytes each time. */
const data = 'for i in $(seq 100); do cat /srv/data; done';

/** Sends 1 GB through `cat` on another machine, to a reader that stalls at first. */
export async function runRows(lab: Lab, add: AddRows): Promise<void> {
  const cluster = await podmanCluster(2, lab);
  const onSecond = '[X-Fleet]\nMachineMetadata=region=b\n';
  await putFiles(lab, 1, {
    '/srv/service.service': `[Service]\nExecStart=/bin/true\n${onSecond}`,
    '/srv/container.container': container('1', onSecond),
  });
  await lab.sh(1, 'cd /srv; head -c 10MB /dev/urandom >data; musterctl load service container');
  const sum = await lab.sh(1, `${data} | cksum`);
  for (const kind of ['service', 'container']) {
    const before = await serviceUsage(cluster, 'musterd');
    const reader = `until test -e /srv/${kind}.read; do sleep 0.1; done; cksum`;
    const echoed = lab.sh(1, `${data} | musterctl run ${kind} -- /bin/busybox cat | (${reader})`);
    await lab.sh(1, 'sleep 10');
    const stalled = await serviceUsage(cluster, 'musterd');
    const growth = Math.max(...stalled.map(({ rssMb }, i) => rssMb - (before[i]?.rssMb ?? 0)));
    await lab.sh(1, `touch /srv/${kind}.read`);
    const began = performance.now();
    const isSame = (await echoed) === sum;
    const took = seconds(performance.now() - began);
    add({
      what: `run: 1 GB through cat in a ${kind}; growth of musterd while the reader stalls`,
      measured: `${isSame ? 'unchanged' : 'changed'} in ${took}; ${growth.toFixed(0)} MiB`,
      floor: null,
      ratio: null,
      hasFailed: !isSame,
    });
  }
}

import { setTimeout as pause } from 'node:timers/promises';
import { Cluster } from '@muster/lab/cluster';
import { interruptWrites } from '@muster/lab/fixtures/interrupted-writes';
import { failuresOf } from '@muster/lab/fixtures/name-clients';
import type { Attempt } from '@muster/lab/fixtures/name-clients';
import { NamedService } from '@muster/lab/fixtures/named-service';
import type { Lab } from '@muster/lab/lab';
import { say, step } from './progress.ts';
import { seconds } from './row.ts';
import type { AddRows, Row } from './row.ts';

const noFloor = { floor: null, ratio: null };

/** Measures what clients of a name notice of a drain and of a power cut, also in containers. */
export async function nameRows(lab: Lab, add: AddRows): Promise<void> {
  await moveRows(await serviceWithClients(lab), 'on 5 machines', add);
  await lab.down();
  const web = new NamedService(await Cluster.up(3, { system: 'podman' }, lab));
  await web.launch();
  await Promise.all(web.machines.map((machine) => web.clients.startContainers(machine)));
  await moveRows(web, 'in 6 containers', add);
}

/** Checks that names outlast a long outage and many crashes. This takes a quarter of an hour. */
export async function nameOutageRows(lab: Lab, add: AddRows): Promise<void> {
  const [minutes, kills] = [10, 200];
  const web = await serviceWithClients(lab);
  step(`${minutes} min without musterd and etcd`);
  const attempts = await web.outage(() => pause(minutes * 60_000));
  add(failureRow(`${minutes} min without musterd and etcd, then a restart of each`, attempts));
  step(`${kills} kills of musterd`);
  const { early, faults } = await interruptWrites(lab, 5, kills);
  add({
    what: `musterd killed in ${kills} writes of /etc/hosts, ${early} of them unfinished`,
    measured: `${faults.length} damaged`,
    ...noFloor,
    hasFailed: faults.length > 0,
  });
}

async function serviceWithClients(lab: Lab): Promise<NamedService> {
  const web = new NamedService(await Cluster.up(5, {}, lab));
  await web.launch();
  await Promise.all(web.machines.map((machine) => web.clients.start(machine)));
  return web;
}

async function moveRows(web: NamedService, where: string, add: AddRows): Promise<void> {
  step(`a drain and a power cut, with clients of a name ${where}`);
  add(failureRow(`a drain, clients ${where}`, await web.drain()));
  const { delays } = await web.powerCut();
  const delayRow = (resolver: string): Row => {
    const own = [...delays].filter(([client]) => client.endsWith(`/${resolver.toLowerCase()}`));
    const slowest = Math.max(...own.map(([, ms]) => ms));
    return {
      what: `power cut: new copy up until all ${resolver} clients ${where} are connected`,
      measured: seconds(slowest),
      ...noFloor,
    };
  };
  add(delayRow('glibc'), delayRow('Go'));
}

function failureRow(during: string, attempts: readonly Attempt[]): Row {
  for (const line of failuresOf(attempts)) say(line);
  const failed = attempts.filter(({ error }) => error !== null).length;
  return {
    what: `failed connections to a name during ${during}`,
    measured: `${failed} of ${attempts.length}`,
    ...noFloor,
    hasFailed: failed > 0,
  };
}

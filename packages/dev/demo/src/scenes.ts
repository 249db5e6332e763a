import { setTimeout as pause } from 'node:timers/promises';
import { monotonicMs } from '@muster/lab/fixtures/name-clients';
import { untilText } from '@muster/lab/lab';
import type { MachineIdentity } from '@muster/lab/lab';
import type { Customers } from './customers.ts';
import { applyShop, say } from './stage.ts';
import type { Stage } from './stage.ts';
import type { Row } from './tally.ts';

/** A scene leaves the cluster healthy and the shop as it was, so scenes can run in any order. */
export type Scene = (stage: Stage, customers: Customers) => AsyncGenerator<Row>;

export const [firstTitle, secondTitle] = ['Corner Shop', 'Summer Sale'];

/** Waits until the shop works, and returns the requests of the event. */
export async function end(customers: Customers, event: string, title = firstTitle): Promise<Row> {
  await customers.untilOrdered();
  say(['The customers see:', ...(await customers.untilServed(title))].join('\n  '));
  return { event, requests: await customers.take() };
}

async function* deploy(stage: Stage, customers: Customers): AsyncGenerator<Row> {
  const before = (await (await stage.cluster.api()).rollout('shop')).number;

  say('\n# Deploy: the shop gets a new title, and a script with another name.');
  await stage.type(`sed -i 's/${firstTitle}/${secondTitle}/' units/shop/config.json`);
  await stage.type(`sed -i 's/Thank you/Many thanks/' units/shop/app/assets/browser.*`);
  await stage.type('units/shop/hash-assets');
  await stage.type(applyShop);
  yield end(customers, 'deploy', secondTitle);

  say('\n# Bad deploy: a mistake in the config file keeps the program from starting.');
  await stage.type(`sed -i 's/"products"/"prodcuts"/' units/shop/config.json`);
  await stage.type(applyShop, 1);
  await stage.type(`sed -i 's/"prodcuts"/"products"/' units/shop/config.json`);
  yield end(customers, 'bad deploy', secondTitle);

  say('\n# Undo: the first revision comes back.');
  await stage.type('musterctl rollout history shop');
  await stage.type(`musterctl rollout undo shop ${before}`);
  yield end(customers, 'undo');
}

async function* drain(stage: Stage, customers: Customers): AsyncGenerator<Row> {
  say('\n# Drain: a machine hands its units to the others.');
  const web = (await stage.cluster.states()).find(({ unit }) => unit.startsWith('shop-web@'));
  const name = stage.machines.find(({ id }) => id === web?.machine)?.name;
  await stage.type(`musterctl drain ${name}`);
  await stage.type(`musterctl uncordon ${name}`);
  yield end(customers, 'drain');
}

/** Asks the machines in turn, once a second, for the problems that `musterctl status` shows. */
async function problemsDuring(
  { cluster, machines }: Stage,
  work: () => Promise<void>,
): Promise<{ answers: number; problems: string[] }> {
  const problems = new Map<string, string>();
  const done = new AbortController();
  let answers = 0;
  const watch = async (): Promise<void> => {
    for (let turn = 0; !done.signal.aborted; turn++) {
      const asked = cluster.api(machines[turn % machines.length]?.machine);
      // A machine that reboots does not answer, or has only what it knew before.
      const body = await asked.then((api) => api.problems()).catch(() => null);
      if (body !== null && body.silentSince === undefined) {
        answers += 1;
        for (const { key, title, why } of body.causes) problems.set(key, `${title}: ${why}`);
      }
      await pause(1000);
    }
  };
  await Promise.all([work().finally(() => done.abort()), watch()]);
  return { answers, problems: [...problems.values()] };
}

async function* reboot(stage: Stage, customers: Customers): AsyncGenerator<Row> {
  say(
    '\n# Rolling reboot: the address and the primary move. Each proxy waits 80 s for idle clients.',
  );
  await stage.type('musterctl updates set settle=5s');
  const { answers, problems } = await problemsDuring(stage, () =>
    stage.type(`musterctl reboot ${stage.machines.map(({ name }) => name).join(' ')}`),
  );
  say(`Problems in ${answers} answers of status during the reboot: ${problems.length}`);
  if (answers === 0) throw new Error('no machine has answered during the reboot');
  if (problems.length > 0) throw new Error(`a healthy cluster has shown:\n${problems.join('\n')}`);
  yield end(customers, 'rolling reboot');
}

async function* sickReplica(stage: Stage, customers: Customers): AsyncGenerator<Row> {
  const sick = (await stage.databases()).findLast(({ role }) => role !== 'Leader');
  if (sick === undefined) throw new Error('there is no replica');
  const others = stage.machines.filter((each) => each !== sick.on);
  const api = await stage.cluster.api();
  const onSick = `scripts/lab sh ${sick.on.machine}`;

  say(`\n# Sick replica: ${sick.unit} runs but cannot replicate, so no other machine may reboot.`);
  const user = await stage.cluster.lab.sh(sick.on.machine, `systemctl show -P UID ${sick.unit}`);
  const rule = `skuid ${user} oif != lo tcp dport 8432 reject with tcp reset`;
  await stage.type(
    `${onSick} nft 'table ip sick { chain out { type filter hook output priority 0; ${rule}; }; }'`,
  );
  const condition = async (): Promise<string> =>
    `${(await api.states()).find(({ unit }) => unit === sick.unit)?.condition}`;
  await untilText(condition, 'unhealthy');
  await stage.type(`musterctl reboot --no-block ${others.map(({ name }) => name).join(' ')}`);
  await pause(30_000);
  await stage.type('musterctl updates');
  const waiting = (await api.updates()).machines.filter(({ state }) => state === 'waiting');
  if (waiting.length !== others.length) throw new Error('a reboot has begun');
  for (const { name } of others) await stage.type(`musterctl uncordon ${name}`);
  await stage.type(`${onSick} nft delete table ip sick`);
  await stage.databases();
  yield end(customers, 'sick replica');
}

/** Only a synchronous replica can take over, so this may need several switchovers. */
async function movePrimary(stage: Stage, to: MachineIdentity): Promise<void> {
  for (let turn = 0; turn < 6; turn++) {
    const databases = await stage.databases();
    if (databases.some(({ role, on }) => role === 'Leader' && on === to)) return;
    const candidates = databases.filter(({ role }) => role.endsWith('Standby'));
    const next = candidates.find(({ on }) => on === to) ?? candidates[0];
    await stage.type(
      `musterctl run pg-db@1 -- /srv/pg/env patronictl switchover --force --candidate ${next?.name}`,
    );
  }
  throw new Error(`the primary does not come to ${to.name}`);
}

/** @param verbs - those of scripts/lab that begin and end the outage */
function outage(event: string, verbs: readonly [string, string]): Scene {
  return async function* (stage, customers) {
    const victim = await stage.holder();
    say(`\n# Before the ${event}: ${victim.name} has the address, and shall have the primary too.`);
    stage.avoid(victim);
    await movePrimary(stage, victim);
    yield end(customers, `before the ${event}`);
    if ((await stage.holder()) !== victim) throw new Error('the address has moved without a cause');

    say(`\n# The ${event} hits ${victim.name} without warning.`);
    const from = monotonicMs();
    await stage.type(`scripts/lab ${verbs[0]} ${victim.machine}`);
    const cut = { from, to: monotonicMs() };
    yield { ...(await end(customers, event)), cut };

    say(`\n# ${victim.name} returns, and its database becomes a replica.`);
    await stage.type(`scripts/lab ${verbs[1]} ${victim.machine}`);
    await stage.cluster.settled();
    await stage.databases();
    await stage.type('musterctl run pg-db@1 -- /srv/pg/env patronictl list');
    if ((await stage.holder()) === victim) throw new Error('the address has moved back');
    yield end(customers, `return after the ${event}`);
  };
}

export const scenes: ReadonlyMap<string, Scene> = new Map([
  ['deploy', deploy],
  ['drain', drain],
  ['reboot', reboot],
  ['sick-replica', sickReplica],
  ['cable-cut', outage('cable cut', ['cut', 'mend'])],
  ['power-cut', outage('power cut', ['kill', 'boot'])],
]);

import { AptRepository } from '@muster/lab/fixtures/apt-repository';
import { waitFor } from '@muster/lab/lab';
import type { Probed } from '@muster/lab/lab';
import type { Customers } from './customers.ts';
import { end } from './scenes.ts';
import { say } from './stage.ts';
import type { Stage } from './stage.ts';
import type { Row } from './tally.ts';

const realPackages = ['libc6', 'haproxy', 'muster'];
const repositories = new WeakMap<Stage, Promise<AptRepository>>();
let versions = 0;

function repositoryOf(stage: Stage): Promise<AptRepository> {
  const repository = repositories.get(stage) ?? AptRepository.serve(stage.cluster, stage.outside);
  repositories.set(stage, repository);
  return repository;
}

function onEach({ cluster, machines }: Stage, command: string): Promise<string[]> {
  return Promise.all(machines.map(({ machine }) => cluster.lab.sh(machine, command)));
}

/** Starts a rollout, shows `musterctl updates` at each step, and returns how it ends. */
async function rollOut(stage: Stage, soak: string): Promise<string> {
  const { cluster, machines } = stage;
  const window = `${(new Date().getUTCHours() + 12) % 24}:00/1h`;
  await stage.type(
    `musterctl updates set install=all rollback=on soak=${soak} settle=5s window=${window}`,
  );
  await stage.type('musterctl updates start');
  let shown = '';
  let turn = 0;
  const probe = async (): Promise<Probed<string>> => {
    // A machine that reboots does not answer, or has only what it knew before.
    const { machine = 1 } = machines[turn++ % machines.length] ?? {};
    const body = await (await cluster.api(machine)).updates();
    const { stage: now = '', canary } = body.packageRollouts?.[0] ?? {};
    const undo = canary?.undos?.[0]?.stage;
    const saw = `${now} ${undo} ${canary?.soakEndsAt} ${body.machines.map(({ task }) => task === 'reboot').join()}`;
    if (body.silentSince !== undefined) return { done: false, saw };
    if (saw !== shown)
      say(`$ musterctl updates\n${await cluster.lab.sh(machine, 'musterctl updates')}\n`);
    shown = saw;
    if (undo === 'done') return { done: true, value: 'rolled back' };
    return now === 'done' || undo === 'failed' ? { done: true, value: now } : { done: false, saw };
  };
  return waitFor('the end of the rollout', probe, 30 * 60_000);
}

export async function* goodUpdate(stage: Stage, customers: Customers): AsyncGenerator<Row> {
  say(`\n# Good update: an apt repository gets new versions of ${realPackages.join(', ')}.`);
  const suffix = `+demo${++versions}`;
  await (await repositoryOf(stage)).republish(stage.cluster, realPackages, suffix);
  if ((await rollOut(stage, '20s')) !== 'done') throw new Error('the good update has stopped');
  const installed = await onEach(stage, `dpkg-query -W ${realPackages.join(' ')}`);
  const updated = installed.filter((list) => list.split(suffix).length > realPackages.length);
  const old = await onEach(
    stage,
    "grep -l ' /usr/.*(deleted)$' /proc/[0-9]*/maps 2>/dev/null | wc -l",
  );
  const processes = old.reduce((sum, count) => sum + Number(count), 0);
  say(
    `${updated.length} of ${installed.length} machines have the packages. ${processes} processes run replaced code.`,
  );
  const hasFailed = updated.length < installed.length || processes > 0;
  yield { ...(await end(customers, 'good update')), hasFailed };
}

export async function* badUpdate(stage: Stage, customers: Customers): AsyncGenerator<Row> {
  say(
    "\n# Bad update: a package makes the shop's web server crash after 25 s, and is rolled back.",
  );
  const repository = await repositoryOf(stage);
  const [good, bad] = [String(++versions), String(++versions)];
  await repository.publish('demo-library', good);
  await onEach(stage, 'apt-get update && apt-get install -y demo-library');
  const files = {
    '/usr/share/demo-library/crash.cjs': 'setTimeout(() => process.exit(1), 25_000);',
    '/usr/lib/systemd/system/shop-web@.service.d/demo-library.conf':
      '[Service]\nEnvironment=NODE_OPTIONS=--require=/usr/share/demo-library/crash.cjs\n',
  };
  await repository.publish('demo-library', bad, { files });
  const ended = await rollOut(stage, '5min');
  await stage.type('musterctl status', 'any');
  const restored = (await onEach(stage, 'cat /usr/share/demo-library/version')).filter(
    (each) => each === good,
  );
  say(`${restored.length} of ${stage.machines.length} machines have the old package.`);
  const hasFailed = ended !== 'rolled back' || restored.length < stage.machines.length;
  yield { ...(await end(customers, 'bad update')), mayFail: true, hasFailed };

  say('\n# Repair: the fixed package reaches all machines.');
  await repository.publish('demo-library', String(++versions));
  if ((await rollOut(stage, '40s')) !== 'done') throw new Error('the repair has stopped');
  yield end(customers, 'repair');
}

import { setTimeout as pause } from 'node:timers/promises';
import { waitFor } from '@muster/lab/lab';
import type { MachineIdentity, Probed } from '@muster/lab/lab';
import type { Customers } from './customers.ts';
import { growthOf } from './growth.ts';
import type { Usage } from './growth.ts';
import { end, firstTitle, secondTitle } from './scenes.ts';
import type { Scene } from './scenes.ts';
import { applyShop, say } from './stage.ts';
import type { Stage } from './stage.ts';
import type { Row } from './tally.ts';
import { goodUpdate } from './update-scenes.ts';

/** `begin` and `repair` are commands, in which N stands for the number of the machine. */
interface Fault {
  readonly name: string;
  readonly begin: string;
  readonly repair?: string;
  readonly endsMusterd?: true;
}

const onMachine = 'scripts/lab sh N';
/** Machine 1 and one more are a majority. */
const signalEtcd = (signal: string): string =>
  [onMachine, 'scripts/lab sh 1']
    .map((shell) => `${shell} systemctl kill -s ${signal} muster-etcd`)
    .join('; ');

/** Their number has no common divisor with that of the operations, so each pair gets its turn. */
const faults: readonly Fault[] = [
  {
    name: 'power cut',
    begin: 'scripts/lab kill N',
    repair: 'scripts/lab boot N',
    endsMusterd: true,
  },
  { name: 'paused etcd', begin: signalEtcd('STOP'), repair: signalEtcd('CONT') },
  { name: 'cable cut', begin: 'scripts/lab cut N', repair: 'scripts/lab mend N' },
  {
    name: 'killed musterd',
    begin: `${onMachine} systemctl kill -s KILL musterd`,
    endsMusterd: true,
  },
  { name: 'killed database', begin: `${onMachine} systemctl kill -s KILL 'pg-db@*'` },
  {
    name: 'paused musterd',
    begin: `${onMachine} systemctl kill -s STOP musterd`,
    repair: `${onMachine} systemctl kill -s CONT musterd`,
    endsMusterd: true,
  },
  { name: 'killed proxy', begin: `${onMachine} systemctl kill -s KILL proxy` },
];
const operations = ['deploy', 'reboot', 'drain'] as const;
const faultMs = 30_000;

/** The musterd of machine 1 runs throughout, so that its use of memory can be followed. */
async function readUsage(stage: Stage): Promise<Usage> {
  const text = await stage.cluster.lab.sh(
    1,
    `pid=$(systemctl show -P MainPID musterd)
    echo $pid $(awk '/^RssAnon:/ { print $2 }' /proc/$pid/status) $(ls /proc/$pid/fd | wc -l)`,
  );
  const [pid = NaN, kiB = NaN, descriptors = NaN] = text.split(' ').map(Number);
  say(`musterd of machine 1 has ${(kiB / 1024).toFixed(1)} MiB and ${descriptors} descriptors.`);
  return { pid, kiB, descriptors };
}

/** The command may have ended in the fault, but the reboot that it requested goes on. */
async function untilRebooted(stage: Stage): Promise<void> {
  const probe = async (): Promise<Probed<void>> => {
    const { machines } = await (await stage.cluster.api()).updates();
    const busy = machines.filter(({ state }) => state !== 'updated' && state !== 'unknown');
    return busy.length === 0
      ? { done: true, value: undefined }
      : { done: false, saw: JSON.stringify(busy) };
  };
  await waitFor('the reboot to end', probe, 600_000);
}

async function inject(stage: Stage, fault: Fault, { machine }: MachineIdentity): Promise<void> {
  const type = (command: string) => stage.type(command.replace(/\bN\b/, `${machine}`));
  await type(fault.begin);
  if (fault.repair === undefined) return;
  await pause(faultMs);
  await type(fault.repair);
}

/** One fault hits the machine of the primary, if it may, while an operation is under way. */
async function playRound(stage: Stage, round: number, title: string): Promise<string> {
  const [fault, operation] = [faults[round % faults.length], operations[round % operations.length]];
  const [witness, second, third] = stage.machines;
  if (!fault || !second || !third) throw new Error('the soak test needs three machines');
  const primary = (await stage.databases()).find(({ role }) => role === 'Leader')?.on ?? second;
  const sparesWitness = fault.endsMusterd === true || fault.name === 'paused etcd';
  const victim = primary === witness && sparesWitness ? (round % 2 ? second : third) : primary;
  const other = victim === second ? third : second;
  const event = `${round + 1}: ${fault.name} in a ${operation}`;
  say(`\n# Round ${event}, on ${victim.name}.`);

  await stage.type(`sed -i '/"title"/s/: ".*"/: "${title}"/' units/shop/config.json`);
  const command = operation === 'deploy' ? applyShop : `musterctl ${operation} ${other.name}`;
  // A proxy waits 80 s before its machine goes down, and every other fault is to hit that moment.
  const isLate = operation === 'reboot' && round % 2 === 0;
  const delayMs = (isLate ? 85_000 : 3000) + ((round * 7000) % 12_000);
  const bootOf = async (): Promise<unknown> =>
    (await (await stage.cluster.api()).updates()).machines.find((m) => m.machine === other.id)
      ?.bootId;
  const boot = await bootOf();
  await Promise.all([
    stage.type(command, 'any'),
    pause(delayMs).then(() => inject(stage, fault, victim)),
  ]);

  await untilRebooted(stage);
  await stage.cluster.settled();
  if (operation === 'reboot' && (await bootOf()) === boot)
    throw new Error(`${other.name} has not rebooted`);
  await stage.databases();
  if (operation === 'drain') {
    await stage.type(command);
    await stage.type(`musterctl uncordon ${other.name}`);
  }
  if (operation === 'deploy') {
    await stage.type('musterctl rollout retry shop', 'any');
    await stage.type(applyShop);
  }
  return event;
}

/** Faults hit deploys, reboots and drains for this long. Requests may fail, but the cluster has to recover. */
export function soak(minutes: number): Scene {
  return async function* (stage: Stage, customers: Customers): AsyncGenerator<Row> {
    await stage.type('musterctl updates set settle=5s');
    await stage.type('musterctl cluster set rebalance=auto');
    const until = performance.now() + minutes * 60_000;
    // The package rollout comes first, because it reboots the machine whose musterd is followed.
    yield* goodUpdate(stage, customers);
    const usages: Usage[] = [];
    let title = firstTitle;
    for (let round = 0; performance.now() < until || title !== firstTitle; round++) {
      if (operations[round % operations.length] === 'deploy')
        title = title === firstTitle ? secondTitle : firstTitle;
      const event = await playRound(stage, round, title);
      yield { ...(await end(customers, event, title)), mayFail: true };
      usages.push(await readUsage(stage));
    }
    const { summary, isSteady } = growthOf(usages);
    say(`\n${summary}`);
    const hasFailed = !(isSteady ?? minutes < 60);
    yield { ...(await end(customers, 'after the soak test')), hasFailed };
  };
}

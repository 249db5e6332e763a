import { stageUpdate } from '@muster/lab/fixtures/fake-os';
import { ports, services, turnOn } from '@muster/lab/fixtures/five-machines';
import { UpdateLab } from '@muster/lab/fixtures/update-lab';
import { Lab } from '@muster/lab/lab';
import { DemoBoard } from './board.ts';

/* `npm run demo:updates`. Its script names the lab, and removes it. */

const say = (text: string): void => void process.stdout.write(`${text}\n`);

/** @returns whether each machine has booted once, and each poll was answered */
async function demo(lab: Lab): Promise<boolean> {
  say('Booting five machines in three racks, with version 1.0 of their OS.');
  const site = await UpdateLab.up(lab, 5, { as: 'node' });
  say('Installing version 2.0 on each, which needs a reboot.');
  await site.onAll((machine) => stageUpdate(lab, machine, '2.0', 'flatcar'));
  say('Starting six instances of web@ and a single service.');
  await site.cluster.launch(services);
  say('Waiting until the machines have noticed the update (up to 20 s).');
  await site.until('the need of a reboot', (rows) =>
    rows.every(({ state }) => state === 'waiting'),
  );
  say('From now on, a program outside the cluster polls each service every 100 ms.');
  const poller = await site.poll(ports);
  say(`\n$ musterctl ${turnOn.join(' ')}\n${await site.musterctl(...turnOn)}`);
  const board = new DemoBoard(process.stdout);
  await site.until(
    'the update',
    async (rows) => {
      board.show(rows, await site.ask((api) => api.states()));
      return site.haveVersion(rows, '2.0');
    },
    300_000,
  );
  const { seconds } = board;
  const polled = [...(await poller.stop()).values()];
  say('\nSERVICE         POLLS  MISSED');
  for (const [i, { polls, misses }] of polled.entries()) {
    say(`${services[i]?.name.padEnd(16)}${String(polls).padEnd(7)}${misses.length}`);
  }
  const total = polled.reduce((sum, { polls }) => sum + polls, 0);
  const missed = polled.flatMap(({ misses }) => misses).length;
  const reboots = (await site.downtimes()).length;
  say(
    `\n${site.all.length} machines updated with ${reboots} reboots in ${seconds} s. ${missed} of ${total} polls were missed.`,
  );
  return missed === 0 && reboots === site.all.length;
}

demo(new Lab(process.argv[2])).then(
  (isGood) => process.exit(isGood ? 0 : 1),
  (error: unknown) => {
    process.stderr.write(`${String(error)}\n`);
    process.exit(1);
  },
);

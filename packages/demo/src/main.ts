import { Cluster } from '@muster/lab/cluster';
import { Outside } from '@muster/lab/fixtures/outside';
import { Lab } from '@muster/lab/lab';
import type { Customers } from './customers.ts';
import { say, Stage } from './stage.ts';
import { isGood, markdownOf, splitAtReboot, summaryOf } from './tally.ts';
import type { Row } from './tally.ts';

/* This is `npm run demo`. Its script names the lab, and removes it. */

const apply = 'musterctl apply --yes units/proxy units/shop';
const [firstTitle, secondTitle] = ['Corner Shop', 'Summer Sale'];

async function* story(stage: Stage, customers: Customers): AsyncGenerator<Row> {
  const end = async (event: string, title = firstTitle): Promise<Row> => {
    say(['The customers see:', ...(await customers.untilServed(title))].join('\n  '));
    return { event, requests: await customers.take(), mayFail: false };
  };

  say('\n# Deploy: the shop gets a new title, and a script with another name.');
  await stage.type(`sed -i 's/${firstTitle}/${secondTitle}/' units/shop/config.json`);
  await stage.type(`sed -i 's/Thank you/Many thanks/' units/shop/app/assets/browser.*`);
  await stage.type('units/shop/hash-assets');
  await stage.type(apply);
  yield end('deploy', secondTitle);

  say('\n# Bad deploy: a mistake in the config file keeps the program from starting.');
  await stage.type(`sed -i 's/"products"/"prodcuts"/' units/shop/config.json`);
  await stage.type(apply, 1);
  yield end('bad deploy', secondTitle);

  say('\n# Undo: the first revision comes back.');
  await stage.type('musterctl rollout history shop');
  await stage.type('musterctl rollout undo shop 1');
  yield end('undo');

  say('\n# Drain: a machine hands its units to the others.');
  const { name: drained } = await stage.busiest();
  await stage.type(`musterctl drain ${drained}`);
  await stage.type(`musterctl uncordon ${drained}`);
  yield end('drain');

  say('\n# Rolling reboot: the database stays with its data, so orders fail in its turn.');
  await stage.type('musterctl updates set settle=5s');
  const names = stage.machines.map(({ name }) => name);
  const reboot = await stage.typeReboot(`musterctl reboot ${names.join(' ')}`);
  yield* splitAtReboot(await end('rolling reboot'), reboot);

  const victim = await stage.busiest();
  say(`\n# Power cut: ${victim.name} dies. Requests to it fail until the load balancer notices.`);
  await stage.type(`scripts/lab kill ${victim.machine}`);
  yield { ...(await end('power cut (not planned)')), mayFail: true };
}

/** @returns whether each planned event was free of failures, and no order is lost */
async function demo(lab: Lab, outside: Outside): Promise<boolean> {
  say('# Three machines boot, get the .deb, and become the servers of a cluster.');
  const cluster = await Cluster.up(3, { servers: 3, system: 'host', as: 'node' }, lab);
  const stage = new Stage(cluster, outside);
  const customers = await stage.open();
  say(`
From now on an HTTPS request begins every 50 ms, and none is repeated. Every tenth is an order.
muster brings no load balancer. An HAProxy beside the machines stands for yours: it passes TCP on
to those that are ready, asks them every second, and tries each connection once.`);
  const rows: Row[] = [];
  for await (const row of story(stage, customers)) {
    rows.push(row);
    say(summaryOf(row));
  }

  const confirmed = customers.orders();
  const stored = await stage.storedOrders();
  // An id that was confirmed twice stands for a lost order.
  const kept = new Set(confirmed.filter((id) => stored.has(id))).size;
  say(`\nThe database has ${kept} of ${confirmed.length} confirmed orders.`);
  for (const row of rows) if (!isGood(row)) say(`The demo has failed in: ${row.event}.`);
  say(`\n${markdownOf(rows)}`);
  return rows.every(isGood) && kept === confirmed.length;
}

function main(): void {
  const lab = new Lab(process.argv[2]);
  const outside = new Outside(lab);
  const exit = (status: number): void => void outside.close().finally(() => process.exit(status));
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => exit(130));
  process.stdout.on('error', () => exit(1));
  demo(lab, outside).then(
    (isPassed) => exit(isPassed ? 0 : 1),
    (error: unknown) => {
      process.stderr.write(`${String(error)}\n`);
      exit(1);
    },
  );
}

main();

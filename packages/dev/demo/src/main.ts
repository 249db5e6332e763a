import { Cluster } from '@muster/lab/cluster';
import { Outside } from '@muster/lab/fixtures/outside';
import { Lab } from '@muster/lab/lab';
import { scenes } from './scenes.ts';
import type { Scene } from './scenes.ts';
import { soak } from './soak.ts';
import { say, Stage } from './stage.ts';
import { isGood, markdownOf, storedOnce, summaryOf } from './tally.ts';
import type { Row } from './tally.ts';
import { badUpdate, goodUpdate } from './update-scenes.ts';

/* This is `npm run demo`. Its script names the lab and the scenes, and removes the lab. */

/** @returns whether each planned event was free of failures, and no order is lost or doubled */
async function demo(lab: Lab, outside: Outside, chosen: readonly Scene[]): Promise<boolean> {
  say('# Three machines boot, get the .deb, and become the servers of a cluster.');
  const cluster = await Cluster.up(3, { servers: 3, system: 'ha', as: 'node' }, lab);
  const stage = new Stage(cluster, outside);
  const customers = await stage.open();
  say(`
From now on an HTTPS request to ${stage.address} begins every 100 ms. Every fifth is an order.
None is repeated, unless HTTP/2 says that it was not processed.`);
  const rows: Row[] = [];
  for (const scene of chosen) {
    for await (const row of scene(stage, customers)) {
      rows.push(row);
      say(summaryOf(row));
    }
  }

  const confirmed = customers.confirmedOrders();
  const kept = storedOnce(confirmed, await stage.storedOrders()).length;
  say(`\nThe database has ${kept} of ${confirmed.length} confirmed orders exactly once.`);
  for (const row of rows) if (!isGood(row)) say(`The demo has failed in: ${row.event}.`);
  say(`\n${markdownOf(rows)}`);
  return rows.every(isGood) && kept === confirmed.length;
}

/** These scenes run only if they are named, as `npm run demo:updates` does. */
const named = new Map([...scenes, ['good-update', goodUpdate], ['bad-update', badUpdate]]);

function main(): void {
  const lab = new Lab(process.argv[2]);
  const names = process.argv.slice(3);
  const chosen =
    names.length === 0
      ? [...scenes.values()]
      : names.map((name) => {
          const soaked = /^soak(?:=([1-9]\d*))?$/.exec(name);
          const scene = soaked === null ? named.get(name) : soak(Number(soaked[1] ?? 60));
          if (scene !== undefined) return scene;
          process.stderr.write(
            `demo: there is no scene '${name}', only ${[...named.keys()].join(', ')}, soak\n`,
          );
          return process.exit(2);
        });
  const outside = new Outside(lab);
  const exit = (status: number): void => void outside.close().finally(() => process.exit(status));
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => exit(130));
  process.stdout.on('error', () => exit(1));
  demo(lab, outside, chosen).then(
    (isPassed) => exit(isPassed ? 0 : 1),
    (error: unknown) => {
      process.stderr.write(`${String(error)}\n`);
      exit(1);
    },
  );
}

main();

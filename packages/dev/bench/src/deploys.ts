// The part names of the case deploy takes about a quarter of an hour. Its HTTP server needs 3 s to
// listen, and ends at once on SIGTERM. Each of three machines has a client that sends a request to
// `web.muster` every 100 ms, on a new connection. It looks the name up only every 5 s, like a Go
// program, and uses all addresses in turn, like a proxy.
//
// A request without the status 200 within 5 s has failed, and is not repeated. Requests count from
// the start of the command until each client has reached all instances in the right version. The
// client on a machine that reboots does not count. The baseline is the same deploy without
// `Check=`.

import { setTimeout as pause } from 'node:timers/promises';
import { namedPort, openNamedShop } from '@muster/lab/fixtures/named-shop';
import type { Observation, Shop } from '@muster/lab/fixtures/shop';
import { faults } from '@muster/lab/fixtures/shop-programs';
import type { Lab } from '@muster/lab/lab';
import { say, step } from './progress.ts';
import { seconds } from './row.ts';
import type { AddRows, Row } from './row.ts';

const check = 'Check=/up';
const quietMs = 10_000;

/** Measures what the clients of a name notice of changes, with three instances and with one. */
export async function deployRows(lab: Lab, add: AddRows): Promise<void> {
  const shop = await openNamedShop(lab, check);
  const measure = async (what: string, event: () => Promise<Observation>): Promise<void> => {
    step(what);
    add(rowOf(what, await event()));
  };
  await shop.scale(3);
  await measure('no event', () =>
    shop.observe(() => pause(quietMs, { status: 0, stdout: '', stderr: '' })),
  );
  await measureChanges(shop, '3 instances', add);
  await measure('3 instances: scale-down to 2', () => shop.scale(2));
  // With three instances, the drained one has no machine to go to.
  await measure('2 instances: drain', () => shop.drain());
  await measure('2 instances: scale-down to 1', () => shop.scale(1));
  await measureChanges(shop, '1 instance', add);
}

async function measureChanges(shop: Shop, size: string, add: AddRows): Promise<void> {
  step(`${size}: a deploy without ${check}, and one with it`);
  // A stop waits if the running or the next file has a check, so the floor is the second deploy.
  shop.options = namedPort;
  await shop.deploy();
  const floor = await shop.deploy();
  shop.options = `${namedPort}\n${check}`;
  await shop.deploy();
  const deploy = rowOf(`${size}: deploy`, await shop.deploy());
  add({ ...deploy, floor: `${summary(floor)} (without Check=)` });
  const events = {
    'new credential': () => shop.changeCredential(),
    drain: () => shop.drain(),
    'musterctl reboot': () => shop.reboot(),
  };
  for (const [name, event] of Object.entries(events)) {
    step(`${size}: ${name}`);
    add(rowOf(`${size}: ${name}`, await event()));
  }
  for (const fault of faults) {
    const what = `${size}: a version that ${fault}`;
    step(what);
    add(rowOf(what, await shop.deploy(fault), 1));
  }
  step(`${size}: a good version again`);
  await shop.deploy();
}

export function rowOf(what: string, seen: Observation, status = 0): Row {
  const { requests, errors, ran } = seen;
  for (const error of new Set(errors)) say(`a request failed with: ${error}`);
  if (ran.status !== status) say(`the command said:\n${ran.stdout}${ran.stderr}`);
  const showsStatus = status !== 0 || ran.status !== 0;
  const expected = ran.status === status ? '' : ` instead of ${status}`;
  return {
    what,
    measured: `${summary(seen)}${showsStatus ? `, exit status ${ran.status}${expected}` : ''}`,
    floor: null,
    ratio: null,
    hasFailed: requests === 0 || errors.length > 0 || ran.status !== status,
  };
}

function summary({ requests, errors, ms }: Observation): string {
  return `${requests} requests, ${errors.length} failed, ${seconds(ms)}`;
}

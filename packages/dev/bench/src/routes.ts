// The parts routes and single of the case deploy have the program and the events of deploys.ts. Six
// clients outside of the machines send GET and POST in turn with HTTPS, through a TCP load
// balancer. Four keep an HTTP/1.1 connection each, and two share one with HTTP/2. A POST has 50 kB
// and takes 300 ms. `LAB_SYSTEM=trixie` gives the machines HAProxy 3.0.
//
// No request is repeated. One has failed if it gets no 200 within 70 s, or if the instances have
// seen its id twice. A refused HTTP/2 stream is counted apart only in a reload or a reboot.
//
// The case route-outage waits for the renewal of a certificate of two minutes. Then it stops
// musterd and etcd for 10 minutes, restarts HAProxy, and boots all machines.

import { setTimeout as pause } from 'node:timers/promises';
import { Cluster } from '@muster/lab/cluster';
import { monotonicMs } from '@muster/lab/fixtures/name-clients';
import { Outside } from '@muster/lab/fixtures/outside';
import { Pebble } from '@muster/lab/fixtures/pebble';
import type { Observation } from '@muster/lab/fixtures/shop';
import { faults } from '@muster/lab/fixtures/shop-programs';
import { Site } from '@muster/lab/fixtures/site';
import { shopHost } from '@muster/lab/fixtures/site-programs';
import { untilText, waitFor } from '@muster/lab/lab';
import type { Lab, Ran } from '@muster/lab/lab';
import { step } from './progress.ts';
import { seconds } from './row.ts';
import type { AddRows, Row } from './row.ts';
import { rowOf } from './deploys.ts';
import { chosenSystem } from './shape.ts';

const entries = [1, 2, 3];
const shopLines = 'RouteReuse=yes';
const outageMs = 10 * 60_000;
const certificateSeconds = 120;
const succeeded: Ran = { status: 0, stdout: '', stderr: '' };

/** Measures what the visitors of a route notice of changes, with three ingress machines. */
export function routeRows(lab: Lab, add: AddRows): Promise<void> {
  return withOutside(lab, async (outside) => {
    // Machine 1 stays up for musterctl and the WebSocket, so the shop runs on the others.
    const site = new Site(await Cluster.up(3, chosenSystem(), lab), outside, {
      entries,
      hosts: [2, 3],
      shopLines,
    });
    await measureChanges(site, 'route', add, {
      drain: () => site.shop.drain(),
      'rolling reboot': () => site.reboot([2, 3]),
    });
  });
}

/** Does the same on a single machine. */
export function singleRouteRows(lab: Lab, add: AddRows): Promise<void> {
  return withOutside(lab, async (outside) => {
    const site = new Site(await Cluster.up(1, chosenSystem(), lab), outside, {
      entries: [1],
      hosts: [1],
      shopLines,
    });
    await measureChanges(site, 'route on one machine', add, {});
  });
}

/** Measures how soon a certificate comes from pebble, its renewal, and a long outage of muster. */
export function routeOutageRows(lab: Lab, add: AddRows): Promise<void> {
  return withOutside(lab, async (outside) => {
    const host = 'blog.example.com';
    const pebble = new Pebble(outside);
    const env = { ...pebble.trust.env, MUSTER_AGENT_OFFLINE: '10s' };
    const cluster = await Cluster.up(3, { ...pebble.trust, env }, lab);
    const trust = ['--cacert', await pebble.start(cluster, host, certificateSeconds)];
    const site = new Site(cluster, outside, {
      entries,
      hosts: [3],
      proxyLines: `Certificates=${pebble.directory}`,
    });
    await site.open();
    const first = await measure(site, 'a new host gets its certificate', () =>
      site.observeProxies(() => site.addHost(host, 1)),
    );
    add(first);
    const served = (): Promise<string[]> =>
      Promise.all(
        entries.map((each) => site.curl(each, `https://${host}/`, [...trust, '-w', '%{certs}'])),
      );
    const pids = async (): Promise<string> =>
      JSON.stringify(await cluster.running(['proxy.service']));
    const [old, before] = [await served(), await pids()];
    const untilRenewed = async (): Promise<Ran> => {
      const probe = async () =>
        (await served()).some((each) => old.includes(each))
          ? ({ done: false, saw: 'the old certificate' } as const)
          : ({ done: true, value: succeeded } as const);
      await waitFor('a renewal', probe, certificateSeconds * 1000);
      return (await pids()) === before
        ? succeeded
        : { status: 1, stdout: '', stderr: 'a proxy was restarted' };
    };
    add(
      await measure(site, 'it is renewed without a restart', () =>
        site.observeProxies(untilRenewed),
      ),
    );
    await measureOutage(site, add);
  });
}

async function measureOutage(site: Site, add: AddRows): Promise<void> {
  const { lab } = site.shop.cluster;
  const everywhere = (command: string) => Promise.all(entries.map((each) => lab.sh(each, command)));
  const stop = async (): Promise<Ran> => {
    await lab.etcd('stop');
    await everywhere('systemctl stop musterd');
    return pause(outageMs, succeeded);
  };
  add(await measure(site, 'musterd and etcd are stopped', () => site.shop.observe(stop)));
  const events = {
    'then a restart of each HAProxy': () => everywhere('systemctl restart proxy'),
    'then a power cut and a boot of all machines': () =>
      Promise.all(entries.map((each) => lab.kill(each).then(() => lab.boot(each)))),
  };
  for (const [what, event] of Object.entries(events)) {
    step(what);
    await event();
    const began = monotonicMs();
    const answers = await Promise.allSettled(
      entries.map((each) => untilText(() => site.curl(each, `https://${shopHost}/`), /key-1/)),
    );
    const count = answers.filter(({ status }) => status === 'fulfilled').length;
    const measured = `${count} of ${entries.length} proxies answer after ${seconds(monotonicMs() - began)}`;
    add({ what, measured, floor: null, ratio: null, hasFailed: count < entries.length });
  }
}

async function measureChanges(
  site: Site,
  title: string,
  add: AddRows,
  more: Readonly<Record<string, () => Promise<Observation>>>,
): Promise<void> {
  const { shop } = site;
  await site.open();
  await site.openChat(1);
  const measureAll = async (size: string): Promise<void> => {
    for (const fault of faults)
      add(
        await measure(
          site,
          `${title}, ${size}: a version that ${fault}`,
          () => shop.deploy(fault),
          1,
        ),
      );
    const events = {
      deploy: () => shop.deploy(),
      'new credential': () => shop.changeCredential(),
      ...more,
    };
    for (const [name, event] of Object.entries(events))
      add(await measure(site, `${title}, ${size}: ${name}`, event));
  };
  await measureAll('1 instance');
  add(await measure(site, `${title}: scale-up to 3`, () => shop.scale(3)));
  await measureAll('3 instances');
  add(await measure(site, `${title}: scale-down to 1`, () => shop.scale(1)));
  add(
    await measure(site, `${title}: reload for a new host`, () =>
      site.observeProxies(() => site.addHost('blog.test', 1)),
    ),
  );
  const isOpen = await site.isChatOpen();
  const measured = isOpen ? 'open' : 'closed';
  const what = `${title}: a WebSocket to another unit, after all these`;
  add({ what, measured, floor: null, ratio: null, hasFailed: !isOpen });
}

async function measure(
  site: Site,
  what: string,
  event: () => Promise<Observation>,
  status = 0,
): Promise<Row> {
  step(what);
  const since = monotonicMs();
  const seen = await event();
  const row = rowOf(what, seen, status);
  const visits = site.visitors.visits(since);
  const slowest = visits.reduce((ms, { began, at }) => Math.max(ms, at - began), 0);
  const refused = visits.filter(({ isRefused }) => isRefused).length;
  const streams = refused === 0 ? '' : `, ${refused} HTTP/2 streams refused`;
  return {
    ...row,
    measured: `${row.measured}, slowest ${seconds(slowest)}${streams}`,
  };
}

async function withOutside(lab: Lab, work: (outside: Outside) => Promise<void>): Promise<void> {
  const outside = new Outside(lab);
  try {
    await work(outside);
  } finally {
    await outside.close();
  }
}

// The site is built by Vite, which the first run installs into test-results/bench. Each machine has
// a proxy, and the clients use plain HTTP through a TCP load balancer.
//
// Chromium loads the page again and again without a cache. A load is broken unless its script, its
// style sheet and a chunk that is imported 300 ms later arrive. A tab from before the command
// imports another chunk after it. The baseline is a rolling update without `Assets=`.
//
// Plain requests begin every 50 ms, and an upload of 25 s begins just before the command. A switch
// counts from the start of musterctl, or from the crash of an instance, until the last request that
// did not get the wanted version.

import { execFileSync } from 'node:child_process';
import { setTimeout as pause } from 'node:timers/promises';
import { Cluster } from '@muster/lab/cluster';
import { monotonicMs } from '@muster/lab/fixtures/name-clients';
import { Outside } from '@muster/lab/fixtures/outside';
import type { Lab } from '@muster/lab/lab';
import { repository } from '@muster/lab/packages';
import { say, step } from '../progress.ts';
import { chosenSystem } from '../shape.ts';
import { seconds } from '../row.ts';
import type { AddRows, Row } from '../row.ts';
import { SiteClient } from './site-client.ts';
import { blueGreenLines, SiteProject } from './site-project.ts';
import type { Visit } from './visit.ts';
import { installVite } from './vite-site.ts';

interface Bench {
  readonly site: SiteProject;
  readonly outside: Outside;
  /** Runs one measurement, and reports its row. */
  readonly measure: (what: string, work: () => Promise<Result>) => Promise<void>;
}

type Result = Pick<Row, 'measured' | 'hasFailed'> & Partial<Pick<Row, 'floor'>>;

/** Measures what browsers, uploads and plain requests notice of blue-green deploys. */
export async function blueGreenRows(lab: Lab, add: AddRows, machines: number): Promise<void> {
  execFileSync(`${repository}/scripts/setup`, ['chromium:chromium'], { stdio: 'inherit' });
  installVite();
  const outside = new Outside(lab);
  const measure: Bench['measure'] = async (event, work) => {
    const what = `${machines === 1 ? '1 machine' : `${machines} machines`}, ${event}`;
    step(what);
    add({ what, floor: null, ratio: null, ...(await work()) });
  };
  try {
    const site = new SiteProject(await Cluster.up(machines, chosenSystem(), lab), outside);
    await site.startProxies();
    await measurePages({ site, outside, measure });
    const client = new SiteClient(outside, 'requests');
    await measureOneInstance({ site, outside, measure }, client);
    await measureTenInstances({ site, outside, measure }, client);
  } finally {
    await outside.close();
  }
}

async function measurePages({ site, outside, measure }: Bench): Promise<void> {
  const rolling = 'MinReadySec=1s';
  site.build('v1', 3, rolling);
  await site.apply();
  const chromium = execFileSync('sh', ['-c', 'command -v chromium'], { encoding: 'utf8' }).trim();
  const browser = new SiteClient(outside, 'browser', chromium);
  const observe = async (command: () => Promise<unknown>, version: string): Promise<Result> => {
    const opened = await browser.visit('open-tab');
    const since = monotonicMs();
    await command();
    await browser.untilServed('page', version, 3);
    const tabErrors = errorsOf([opened, await browser.visit('use-tab')]);
    const pages = browser.visits('page', since);
    const broken = errorsOf(pages);
    return {
      measured: `${broken} of ${pages.length} page loads broken, earlier tab ${tabErrors === 0 ? 'works' : 'broken'}`,
      hasFailed: broken + tabErrors > 0,
    };
  };
  try {
    await browser.untilServed('page', 'v1', 3);
    step('the baseline: a rolling update without Assets=');
    site.build('v2', 3, rolling);
    const { measured: floor } = await observe(() => site.apply(), 'v2');
    site.build('v2', 3);
    await site.apply();
    site.build('bad', 3);
    await measure('Chromium: deploy that fails its check', () =>
      observe(() => site.apply(1), 'v2'),
    );
    site.build('v3', 3);
    await measure('Chromium: deploy', async () => ({
      ...(await observe(() => site.apply(), 'v3')),
      floor,
    }));
    await measure('Chromium: undo of a finished deploy', () => observe(() => site.undo(), 'v2'));
  } finally {
    await browser.close();
  }
}

async function measureOneInstance({ site, measure }: Bench, client: SiteClient): Promise<void> {
  step('scaling down to 1 instance');
  site.build('v2', 1);
  await site.apply();
  const observe = async (command: () => Promise<unknown>, version: string): Promise<Result> => {
    const since = monotonicMs();
    const [upload] = await Promise.all([client.visit('upload'), pause(500).then(command)]);
    await client.untilServed('request', version, 20);
    const { measured, hasFailed } = summaryOf(client.visits('request', since));
    const isCut = errorsOf([upload]) > 0;
    return {
      measured: `upload of ${seconds(upload.to - upload.from)} ${isCut ? 'cut off' : 'complete'}, ${measured}`,
      hasFailed: isCut || hasFailed === true,
    };
  };
  site.build('v4', 1);
  await measure('1 instance: deploy', () => observe(() => site.apply(), 'v4'));
  site.build('bad', 1);
  await measure('1 instance: bad version', () => observe(() => site.apply(1), 'v4'));
}

async function measureTenInstances({ site, measure }: Bench, client: SiteClient): Promise<void> {
  step('scaling up to 10 instances');
  site.build('v4', 10);
  await site.apply();
  /** Returns how long after `since` the last request began that did not get this version. */
  const timeUntilOnly = async (version: string, since: number): Promise<string> => {
    await client.untilServed('request', version, 40);
    const others = client.visits('request', since).filter(({ answer }) => answer !== version);
    return seconds(Math.max(since, ...others.map(({ from }) => from)) - since);
  };
  site.build('v5', 10);
  await measure('10 instances: deploy', async () => {
    const since = monotonicMs();
    const applyMs = await site.apply();
    const switched = await timeUntilOnly('v5', since);
    const requests = summaryOf(client.visits('request', since));
    const measured = `switched after ${switched}, apply took ${seconds(applyMs)}, ${requests.measured}`;
    return { ...requests, measured };
  });
  const switchBack = async (canary: string, cause: () => unknown): Promise<Result> => {
    site.build(canary, 10, `${blueGreenLines}\nCanarySec=5min`);
    await site.apply(0, '--no-block');
    await client.untilServed('request', canary, 40);
    const since = monotonicMs();
    const [back] = await Promise.all([timeUntilOnly('v5', since), cause()]);
    const requests = summaryOf(client.visits('request', since));
    return { ...requests, measured: `${back}, ${requests.measured}` };
  };
  await measure('10 instances: switch back after an undo', () =>
    switchBack('v6', () => site.undo()),
  );
  await measure('10 instances: switch back after a crash', async () => ({
    ...(await switchBack('v7', () => client.send('crash'))),
    // The requests that are open at the instance that crashes cannot succeed.
    hasFailed: false,
  }));
}

function summaryOf(requests: readonly Visit[]): Result {
  const failed = errorsOf(requests);
  const slowest = Math.max(...requests.map(({ from, to }) => to - from));
  return {
    measured: `${failed} of ${requests.length} requests failed, slowest ${seconds(slowest)}`,
    hasFailed: failed > 0,
  };
}

/** Prints the distinct errors of some visits, and returns how many have failed. */
function errorsOf(visits: readonly Visit[]): number {
  const errors = visits.flatMap(({ kind, error }) => (error === null ? [] : `${kind}: ${error}`));
  for (const error of new Set(errors)) say(error);
  return errors.length;
}

import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { ports } from '@muster/host/config/membership';
import { installation } from '@muster/lab/fixtures/fresh-machines';
import { serveNpmRegistry } from '@muster/lab/fixtures/npm-registry';
import type { NpmRegistry } from '@muster/lab/fixtures/npm-registry';
import { longLease, untilText } from '@muster/lab/lab';
import type { Lab } from '@muster/lab/lab';
import { repository } from '@muster/lab/packages';
import type { LinkCounts, LinkSpeed } from '@muster/lab/slow-link';
import { say, step } from '../progress.ts';
import { seconds } from '../row.ts';
import { readBuildMs, timeBuildScript, writeApplication, writePage } from './nextjs-application.ts';
import { connectComputer } from './user-computer.ts';
import type { UserComputer } from './user-computer.ts';

export type StepName = 'first deploy' | 'change of one line' | 'unchanged apply' | 'status';

export interface StepCost extends LinkCounts {
  readonly ms: number;
  /** The time of the build script on the machine; null: nothing was built. */
  readonly buildMs: number | null;
}

export type StepCosts = Readonly<Record<StepName, StepCost>>;

const proxy = `${repository}/units/proxy`;

/** Boots a new cluster, logs in to it from a new computer, and deploys from there. */
export async function measureSteps(lab: Lab, speed: LinkSpeed): Promise<StepCosts> {
  const top = mkdtempSync('/var/tmp/muster-bench-');
  const cleanups: (() => unknown)[] = [() => rmSync(top, { recursive: true }), () => lab.down()];
  try {
    writeApplication(`${top}/shop`, 'version 1');
    // Of the lab's systems, this one has curl, which the .deb recommends.
    await lab.up(1, { system: 'ha', etcd: 0, musterd: false, binds: [proxy] });
    const { address } = await lab.machine(1);

    const registry = await serveNpmRegistry(lab);
    cleanups.push(() => registry.close());
    const token = await setUpMachine(lab, registry);

    const servers = [{ host: address, port: ports.api }, registry.https];
    const { curlHome } = registry;
    const computer = await connectComputer(lab, { speed, servers, home: `${top}/home`, curlHome });
    cleanups.push(() => computer.close());
    await computer.musterctl(top, 'login', address, token);

    return await deploy(lab, computer, `${top}/shop`);
  } finally {
    for (const cleanup of cleanups.toReversed()) await cleanup();
  }
}

/** Makes a cluster with the proxy, which reaches registry.npmjs.org. @returns an admin's token */
async function setUpMachine(lab: Lab, { https }: NpmRegistry): Promise<string> {
  const ca = '/usr/local/share/ca-certificates/registry.crt';
  const ttl = longLease.env.MUSTER_MACHINE_TTL;
  await lab.sh(
    1,
    `${installation()}
    echo ${https.host} registry.npmjs.org >>/etc/hosts
    echo '${readFileSync(https.caFile, 'utf8')}' >${ca}
    cat ${ca} >>/etc/ssl/certs/ca-certificates.crt
    systemctl set-environment NODE_EXTRA_CA_CERTS=${ca} MUSTER_MACHINE_TTL=${ttl}
    musterctl init
    musterctl apply --yes --project proxy ${proxy}`,
  );
  const output = await lab.sh(1, 'musterctl token create admin kim');
  const [token] = /muster1_\w+/.exec(output) ?? [];
  if (token === undefined) throw new Error(`token create has printed no token: ${output}`);
  return token;
}

async function deploy(lab: Lab, computer: UserComputer, folder: string): Promise<StepCosts> {
  const { address } = await lab.machine(1);
  const page = () => lab.net('curl', '-fsSk', '--connect-to', `::${address}:`, 'https://shop.test');
  const apply = () => computer.musterctl(folder, 'apply', '--yes', 'units');

  const first = await measure(computer, 'first deploy', async () => {
    await computer.musterctl(folder, 'new', '--host', 'shop.test');
    timeBuildScript(folder);
    return apply();
  });
  await untilText(page, /version 1/, 10_000);

  writePage(folder, 'version 2');
  const change = await measure(computer, 'change of one line', apply);
  await untilText(page, /version 2/, 10_000);

  const unchanged = await measure(computer, 'unchanged apply', apply);
  const status = await measure(computer, 'status', () => computer.musterctl(folder, 'status'));
  if (first.buildMs === null || change.buildMs === null || unchanged.buildMs !== null) {
    throw new Error('the first two applies have to show the log of a build, and the third none');
  }
  return {
    'first deploy': first,
    'change of one line': change,
    'unchanged apply': unchanged,
    status,
  };
}

async function measure(
  computer: UserComputer,
  name: StepName,
  act: () => Promise<string>,
): Promise<StepCost> {
  step(name);
  computer.takeCounts();
  const began = performance.now();
  const output = await act();
  const cost = { ms: performance.now() - began, ...computer.takeCounts() };
  say(`${name}: ${seconds(cost.ms)}, ${cost.bytesUp} bytes up, ${cost.bytesDown} down`);
  return { ...cost, buildMs: readBuildMs(output) };
}

import { setTimeout as pause } from 'node:timers/promises';
import { Cluster, sleeper } from '@muster/lab/cluster';
import { waitFor } from '@muster/lab/lab';
import type { Lab } from '@muster/lab/lab';
import { Observer } from './observer.ts';
import { upOptionsFor } from './shape.ts';
import type { Setup } from './shape.ts';
import { namePrefix } from './units.ts';

/**
 * Long events that affect the whole cluster and must not touch a unit: an outage of etcd, and an
 * upgrade of muster.
 */
export const scenarios = ['outage', 'upgrade'] as const;
type Scenario = (typeof scenarios)[number];

export interface ScenarioOptions {
  readonly lab: Lab;
  readonly setup: Setup;
  readonly scenario: Scenario;
  /** How long the outage of etcd lasts. An upgrade takes as long as it needs. */
  readonly minutes: number;
  readonly say: (text: string) => void;
}

/** A main process: `UNIT on MACHINE: PID`. */
type Running = string;

const machines = 5;
const units = 50;
/** By this time the leader would have regarded a machine as absent and moved its units. */
const quietMs = 15_000;

/** @returns one line for each process that has ended or is new; empty: no unit was touched */
export async function runScenario(options: ScenarioOptions): Promise<readonly string[]> {
  const { lab, setup, scenario, say } = options;
  const cluster = await Cluster.up(machines, upOptionsFor(setup), lab);
  const observer = new Observer(lab.name, machines);
  await cluster.launch([
    sleeper(`${namePrefix}everywhere.service`, 'Global=true'),
    ...Array.from({ length: units }, (_, i) => sleeper(`${namePrefix}keep-${i}.service`)),
  ]);
  observer.assertUnitsVisible();
  const before = runningNow(observer);
  say(`${units + 1} units, ${before.length} main processes on ${machines} machines`);
  if (scenario === 'outage') await outage(cluster, observer, { ...options, before });
  else await upgrade(cluster, observer, { setup, say, before });
  await pause(quietMs);
  const after = runningNow(observer);
  const touched = differences(before, after);
  say(`before: ${before.length} main processes; after: ${after.length}; ${touched.length} changed`);
  return touched;
}

async function outage(
  cluster: Cluster,
  observer: Observer,
  { minutes, say, before }: ScenarioOptions & { before: readonly Running[] },
): Promise<void> {
  const { lab } = cluster;
  const { etcd } = await lab.status();
  for (const { member } of etcd) await lab.etcd('kill', member);
  say(`all ${etcd.length} members of etcd are down for ${minutes} min`);
  const end = performance.now() + minutes * 60_000;
  while (performance.now() < end) {
    await pause(Math.min(60_000, end - performance.now()));
    const left = Math.max(0, end - performance.now());
    const changed = differences(before, runningNow(observer)).length;
    say(
      `${(left / 60_000).toFixed(1)} min to go, ${changed} of ${before.length} processes changed`,
    );
  }
  for (const { member } of etcd) await lab.etcd('start', member);
  await cluster.settled();
  say('etcd is back, and all machines are present');
}

/** Replaces musterd on one machine after the other, as described in docs/guides/upgrade.md. */
async function upgrade(
  cluster: Cluster,
  observer: Observer,
  { setup, say, before }: Pick<ScenarioOptions, 'setup' | 'say'> & { before: readonly Running[] },
): Promise<void> {
  for (const machine of cluster.numbers.values()) {
    const replace = setup.shape === 'installed' ? installPackageAgain : runNextVersion;
    const what = await replace(cluster, machine);
    await cluster.settled();
    const changed = differences(before, runningNow(observer)).length;
    say(`machine ${machine} has ${what}, ${changed} processes changed`);
  }
}

/** dpkg runs the same scripts as for a newer version. @returns what the machine has, for people */
async function installPackageAgain({ lab }: Cluster, machine: number): Promise<string> {
  const mainPid = (): Promise<string> => lab.sh(machine, 'systemctl show -P MainPID musterd');
  const before = await mainPid();
  await lab.sh(machine, 'dpkg --install /opt/muster/muster.deb');
  if ([before, '0'].includes(await mainPid()))
    throw new Error(`the package has not restarted musterd on machine ${machine}`);
  return 'the package again and a new musterd';
}

/** @returns what the machine has, for people */
async function runNextVersion(cluster: Cluster, machine: number): Promise<string> {
  const api = await cluster.api(machine);
  const { version } = await api.version();
  const next = `${version}-next`;
  await installNext(cluster, machine, { version, next });
  await waitFor(
    `machine ${machine} to run musterd ${next}`,
    async () => {
      const { version: saw } = await api.version();
      return saw === next ? { done: true, value: null } : { done: false, saw };
    },
    30_000,
  );
  return `musterd ${next} instead of ${version}`;
}

/** Installs the same program with another version string. */
async function installNext(
  { lab }: Cluster,
  machine: number,
  { version, next }: { version: string; next: string },
): Promise<void> {
  const program = '/usr/local/lib/musterd-next.cjs';
  await lab.sh(
    machine,
    `sed 's/"${version}"/"${next}"/' /opt/muster/musterd.cjs >${program}
     exec=$(systemctl cat musterd | sed -n 's|^ExecStart=\\(.*\\)/opt/muster/musterd.cjs|ExecStart=\\1${program}|p')
     printf '[Service]\\nExecStart=\\n%s\\n' "$exec" >/etc/systemd/system/musterd.service.d/70-next.conf
     systemctl daemon-reload && systemctl restart musterd`,
  );
}

function runningNow(observer: Observer): readonly Running[] {
  return observer
    .alive()
    .map(({ unit, machine, pid }) => `${unit} on ${machine}: ${pid}`)
    .sort();
}

function differences(before: readonly Running[], after: readonly Running[]): readonly string[] {
  const gone = before.filter((each) => !after.includes(each)).map((each) => `gone: ${each}`);
  const come = after.filter((each) => !before.includes(each)).map((each) => `new: ${each}`);
  return [...gone, ...come];
}

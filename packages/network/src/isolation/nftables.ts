import { existsSync, readdirSync, statSync } from 'node:fs';
import { projectSliceName } from '@muster/core/confinement/sandbox';
import { MusterError } from '@muster/core/runtime/errors';
import { readFileIfPresent } from '@muster/host/state-files/atomic-file';
import { cgroupPrefix, findNft, missingNft, NftTables, runOrThrow } from '../nftables/tables.ts';
import {
  confinedSliceName,
  isolationProbeScript,
  isolationScripts,
  isolationTables,
  refusalCounterPrefix,
  removalScript,
} from './rules.ts';
import type { IsolationPolicy } from './rules.ts';

export class IsolationError extends MusterError {
  readonly code = 'isolation';
}

/** This machine's two tables of nftables, and the service that owns one of them. */
export interface IsolationFirewall {
  /** The directory in which the cgroups of the projects' slices appear. */
  readonly sliceDirectory: string;
  /** Returns why this machine cannot enforce any rules, or null. */
  probe(): Promise<string | null>;
  /** Returns whether `load` has been tried in this boot, and not been undone by `remove`. */
  isInstalled(): boolean;
  hasProcesses(project: string): Promise<boolean>;
  /** Starts the missing slices. Returns a text that changes when one of them gets a new cgroup. */
  startSlices(projects: readonly string[]): Promise<string>;
  /** Stops the slices of all other projects, except those that have a process or a loaded unit. */
  stopSlicesExcept(projects: readonly string[]): Promise<void>;
  /** Replaces the rules. At least one table is in force throughout. */
  load(policy: IsolationPolicy): Promise<void>;
  /** Returns whether both tables have their rules. */
  areLoaded(): Promise<boolean>;
  /** Returns the number of refusals of each project in a table, or null if it is not loaded. */
  refusals(table: keyof typeof isolationTables): Promise<ReadonlyMap<string, number> | null>;
  /** Deletes the empty chain and the counter that `load` leaves of a project without rules. */
  removeProject(project: string): Promise<void>;
  /** Removes the tables and the service, if there are any. */
  remove(): Promise<void>;
}

const sliceDropInPath = `/run/systemd/system/${confinedSliceName}.d/muster-isolation.conf`;

/** A restart would give the slice a new cgroup, which no rule matches. */
const sliceDropIn = '[Unit]\nRefuseManualStop=yes\n';

/** No unit of a project with limits starts during a pass, so a backlog is spread over several. */
const maxStopsPerPass = 20;

export function openIsolationFirewall(): IsolationFirewall {
  const prefix = cgroupPrefix();
  const sliceDirectory = `/sys/fs/cgroup/${prefix}${confinedSliceName}`;
  const tables = new NftTables({
    name: 'muster-isolation',
    description: "muster's rules that isolate projects from each other",
    tables: isolationTables,
    chain: 'output',
  });
  return {
    sliceDirectory,
    probe: async () => {
      if (findNft() === null) return missingNft;
      if (!existsSync(`/sys/fs/cgroup/${prefix}init.scope`))
        return 'it has no cgroups v2: boot it with systemd.unified_cgroup_hierarchy=1';
      return tables.check(isolationProbeScript(prefix));
    },
    isInstalled: () => tables.isInstalled(),
    hasProcesses: (project) => isPopulated(`${sliceDirectory}/${projectSliceName(project)}`),
    startSlices: (projects) => startSlices(sliceDirectory, projects.map(projectSliceName)),
    stopSlicesExcept: (projects) =>
      stopUnusedSlices(sliceDirectory, new Set(projects.map(projectSliceName))),
    load: (policy) =>
      tables.load(isolationScripts(policy, prefix), { [sliceDropInPath]: sliceDropIn }),
    areLoaded: () => tables.areLoaded(),
    refusals: async (table) => readRefusals(await tables.list('counters', table)),
    removeProject: (project) => tables.change(removalScript(project)),
    remove: async () => {
      if (tables.isInstalled()) await tables.remove(sliceDropInPath);
    },
  };
}

async function startSlices(parent: string, slices: readonly string[]): Promise<string> {
  const idOf = (slice: string) => statSync(`${parent}/${slice}`, { throwIfNoEntry: false })?.ino;
  const missing = slices.filter((slice) => idOf(slice) === undefined);
  if (missing.length > 0) await runOrThrow('systemctl', 'start', ...missing);
  return slices.map(idOf).join();
}

async function isPopulated(cgroup: string): Promise<boolean> {
  return /^populated 1$/m.test((await readFileIfPresent(`${cgroup}/cgroup.events`)) ?? '');
}

async function stopUnusedSlices(parent: string, kept: ReadonlySet<string>): Promise<void> {
  const names = existsSync(parent) ? readdirSync(parent) : [];
  const others = names.filter((name) => name.endsWith('.slice') && !kept.has(name));
  let stopped = 0;
  for (const slice of others) {
    if (await isPopulated(`${parent}/${slice}`)) continue;
    // A stop would also end the units without a process, such as a socket that listens.
    const units = await runOrThrow('systemctl', 'show', '--property=RequiredBy', '--value', slice);
    if (units.trim() !== '') continue;
    await runOrThrow('systemctl', 'stop', '--job-mode=fail', slice);
    if (++stopped === maxStopsPerPass) return;
  }
}

interface CounterListing {
  readonly nftables: readonly { readonly counter?: { name: string; packets: number } }[];
}

function readRefusals(listing: string | null): ReadonlyMap<string, number> | null {
  if (listing === null) return null;
  const { nftables }: CounterListing = JSON.parse(listing);
  const counters = nftables.flatMap(({ counter }) => counter ?? []);
  if (counters.length === 0) return null;
  return new Map(counters.map((c) => [c.name.slice(refusalCounterPrefix.length), c.packets]));
}

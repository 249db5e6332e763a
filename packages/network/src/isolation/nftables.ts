import { existsSync, statSync } from 'node:fs';
import { MusterError } from '@muster/core';
import { projectSliceName } from '@muster/core/confinement';
import { readFileIfPresent } from '@muster/host';
import { findNft, missingNft, NftTables, runOrThrow } from '../nftables/tables.ts';
import {
  confinedSliceName,
  isolationProbeScript,
  isolationScripts,
  isolationTables,
  refusalCounterPrefix,
} from './rules.ts';
import type { IsolationPolicy } from './rules.ts';

export class IsolationError extends MusterError {
  readonly code = 'isolation';
}

/** This machine's two tables of nftables, and the service that owns one of them. */
export interface IsolationFirewall {
  /** The directory in which the cgroups of the projects' slices appear. */
  readonly sliceDirectory: string;
  /**
   * Returns why this machine cannot enforce any rules, or null.
   * @param asksKernel - false only looks for the program, and so loads no module of the kernel
   */
  probe(asksKernel: boolean): Promise<string | null>;
  /** Returns whether `load` has been tried in this boot, and not been undone by `remove`. */
  isInstalled(): boolean;
  hasProcesses(project: string): Promise<boolean>;
  /** Starts the missing slices. Returns a text that changes when one of them gets a new cgroup. */
  startSlices(projects: readonly string[]): Promise<string>;
  /** Replaces the rules. At least one table is in force throughout. */
  load(policy: IsolationPolicy): Promise<void>;
  /** Returns whether both tables have their rules. */
  areLoaded(): Promise<boolean>;
  /** Returns the number of refusals of each project in a table, or null if it is not loaded. */
  refusals(table: keyof typeof isolationTables): Promise<ReadonlyMap<string, number> | null>;
  /** Removes the tables and the service, if there are any. */
  remove(): Promise<void>;
}

const sliceDropInPath = `/run/systemd/system/${confinedSliceName}.d/muster-isolation.conf`;

/** A restart would give the slice a new cgroup, which no rule matches. */
const sliceDropIn = '[Unit]\nRefuseManualStop=yes\n';

export function openIsolationFirewall(): IsolationFirewall {
  const isUnified = existsSync('/sys/fs/cgroup/cgroup.controllers');
  const prefix = isUnified ? '' : 'unified/';
  const sliceDirectory = `/sys/fs/cgroup/${prefix}${confinedSliceName}`;
  const tables = new NftTables({
    name: 'muster-isolation',
    description: "muster's rules that isolate projects from each other",
    tables: isolationTables,
    chain: 'output',
  });
  return {
    sliceDirectory,
    probe: async (asksKernel) => {
      if (findNft() === null) return missingNft;
      if (!existsSync(`/sys/fs/cgroup/${prefix}init.scope`))
        return 'it has no cgroups v2: boot it with systemd.unified_cgroup_hierarchy=1';
      return asksKernel ? tables.check(isolationProbeScript(prefix)) : null;
    },
    isInstalled: () => tables.isInstalled(),
    hasProcesses: async (project) => {
      const path = `${sliceDirectory}/${projectSliceName(project)}/cgroup.events`;
      return /^populated 1$/m.test((await readFileIfPresent(path)) ?? '');
    },
    startSlices: (projects) => startSlices(sliceDirectory, projects.map(projectSliceName)),
    load: (policy) =>
      tables.load(isolationScripts(policy, prefix), { [sliceDropInPath]: sliceDropIn }),
    areLoaded: () => tables.areLoaded(),
    refusals: async (table) => readRefusals(await tables.list('counters', table)),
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

import { existsSync, statSync } from 'node:fs';
import { mkdir, rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import { MusterError } from '@muster/core';
import { projectSliceName } from '@muster/core/confinement';
import { readFileIfPresent, writeFileAtomically } from '@muster/host';
import { runProgram } from '@muster/systemd';
import type { ProgramResult } from '@muster/systemd';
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
  /** Returns the number of refusals of each project in a table, or null if it is not loaded. */
  refusals(table: keyof typeof isolationTables): Promise<ReadonlyMap<string, number> | null>;
  /** Removes the tables and the service, if there are any. */
  remove(): Promise<void>;
}

const serviceName = 'muster-isolation.service';
const servicePath = `/run/systemd/system/${serviceName}`;
const sliceDropInPath = `/run/systemd/system/${confinedSliceName}.d/muster-isolation.conf`;
const directory = '/run/muster-isolation';
const scriptPath = (name: string): string => `${directory}/${name}.nft`;
const timeoutMs = 90_000;

/** A restart would give the slice a new cgroup, which no rule matches. */
const sliceDropIn = '[Unit]\nRefuseManualStop=yes\n';

/**
 * An owned table ends with its process. `nft -i` therefore reads a FIFO that never ends, and the
 * ordinary table is loaded again at the end, in case a flush has removed it. `nft -i` goes on after
 * an error, so only the listing shows that the table is loaded.
 */
const serviceText = (nft: string): string => `[Unit]
Description=muster's rules that isolate projects from each other
DefaultDependencies=no
IgnoreOnIsolate=yes
StartLimitIntervalSec=0

[Service]
WorkingDirectory=${directory}
ExecStart=/bin/sh -ec 'rm -f input; mkfifo input; exec <>input; echo include \\\\"${scriptPath('owned')}\\\\" >input; exec ${nft} -i'
ExecStartPost=/bin/sh -c 'until ${nft} list chain inet ${isolationTables.owned} output >/dev/null 2>&1; do sleep 0.1; done'
ExecStopPost=-${nft} -f ${scriptPath('ordinary')}
TimeoutStartSec=30s
Restart=always
OOMScoreAdjust=-900
Slice=muster.slice
`;

export function openIsolationFirewall(): IsolationFirewall {
  const isUnified = existsSync('/sys/fs/cgroup/cgroup.controllers');
  const prefix = isUnified ? '' : 'unified/';
  const sliceDirectory = `/sys/fs/cgroup/${prefix}${confinedSliceName}`;
  return {
    sliceDirectory,
    probe: (asksKernel) => probe(prefix, asksKernel),
    isInstalled: () => existsSync(servicePath),
    hasProcesses: async (project) => {
      const path = `${sliceDirectory}/${projectSliceName(project)}/cgroup.events`;
      return /^populated 1$/m.test((await readFileIfPresent(path)) ?? '');
    },
    startSlices: (projects) => startSlices(sliceDirectory, projects.map(projectSliceName)),
    load: (policy) => load(isolationScripts(policy, prefix)),
    refusals: (table) => readRefusals(isolationTables[table]),
    remove,
  };
}

async function probe(cgroupPrefix: string, asksKernel: boolean): Promise<string | null> {
  const nft = findNft();
  if (nft === null) return 'nft is missing: install the package nftables';
  if (!existsSync(`/sys/fs/cgroup/${cgroupPrefix}init.scope`))
    return 'it has no cgroups v2: boot it with systemd.unified_cgroup_hierarchy=1';
  if (!asksKernel) return null;
  await writeIfChanged(scriptPath('probe'), isolationProbeScript(cgroupPrefix));
  const { status, errorText } = await runToEnd(nft, '--check', '-f', scriptPath('probe'));
  if (status === 0) return null;
  return `nft refuses the rules, which need nftables 1.0.6, Linux 5.15 and CAP_NET_ADMIN: ${firstLine(errorText)}`;
}

async function startSlices(parent: string, slices: readonly string[]): Promise<string> {
  const idOf = (slice: string) => statSync(`${parent}/${slice}`, { throwIfNoEntry: false })?.ino;
  const missing = slices.filter((slice) => idOf(slice) === undefined);
  if (missing.length > 0) await run('systemctl', 'start', ...missing);
  return slices.map(idOf).join();
}

async function load({ ordinary, owned }: ReturnType<typeof isolationScripts>): Promise<void> {
  const nft = requireNft();
  // The service's file comes first, because `remove` takes it as the sign that there are tables.
  const changes = [
    await writeIfChanged(servicePath, serviceText(nft)),
    await writeIfChanged(sliceDropInPath, sliceDropIn),
  ];
  if (changes.includes(true)) await run('systemctl', 'daemon-reload');
  await writeIfChanged(scriptPath('ordinary'), ordinary);
  await run(nft, '-f', scriptPath('ordinary'));
  await writeIfChanged(scriptPath('owned'), owned);
  await run('systemctl', 'restart', serviceName);
}

interface CounterListing {
  readonly nftables: readonly { readonly counter?: { name: string; packets: number } }[];
}

async function readRefusals(table: string): Promise<ReadonlyMap<string, number> | null> {
  const listing = ['list', 'counters', 'table', 'inet', table];
  const { status, stdout } = await runToEnd(requireNft(), '--json', ...listing);
  if (status !== 0) return null;
  const { nftables }: CounterListing = JSON.parse(stdout);
  const counters = nftables.flatMap(({ counter }) => counter ?? []);
  if (counters.length === 0) return null;
  return new Map(counters.map((c) => [c.name.slice(refusalCounterPrefix.length), c.packets]));
}

async function remove(): Promise<void> {
  if (!existsSync(servicePath)) return;
  await run('systemctl', 'stop', serviceName);
  const [nft, table] = [findNft(), `table inet ${isolationTables.ordinary}`];
  if (nft !== null) await run(nft, `add ${table}; delete ${table}`);
  for (const path of [directory, sliceDropInPath, servicePath])
    await rm(path, { recursive: true, force: true });
  await run('systemctl', 'daemon-reload');
}

function findNft(): string | null {
  const paths = ['/usr/sbin', '/sbin', '/usr/bin', '/usr/local/sbin'].map((top) => `${top}/nft`);
  return paths.find((path) => existsSync(path)) ?? null;
}

function requireNft(): string {
  const nft = findNft();
  if (nft === null) throw new IsolationError('nft is missing: install the package nftables');
  return nft;
}

/** Returns whether the file had another content. */
async function writeIfChanged(path: string, text: string): Promise<boolean> {
  if ((await readFileIfPresent(path)) === text) return false;
  await mkdir(dirname(path), { recursive: true, mode: 0o755 });
  await writeFileAtomically(path, text, { mode: 0o644, gid: 0 });
  return true;
}

/** Throws unless the program has an exit status, because a timeout says nothing about the rules. */
async function runToEnd(...command: readonly string[]): Promise<ProgramResult> {
  const result = await runProgram(command, { timeoutMs });
  if (result.status === null) throw new IsolationError(result.errorText);
  return result;
}

async function run(...command: readonly string[]): Promise<void> {
  const { status, errorText } = await runToEnd(...command);
  if (status !== 0) throw new IsolationError(`${command[0]} failed: ${firstLine(errorText)}`);
}

function firstLine(output: string): string {
  return output.trim().split('\n', 1).join().slice(0, 200);
}

import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';

/** relative path → text */
export type Files = Readonly<Record<string, string>>;

/** A key of etcd. */
export interface SampleRecord {
  readonly key: string;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly lease: string | null;
  readonly value: string;
}

export interface SampleMachine {
  readonly id: string;
  /** The JSON files in /var/lib/muster. */
  readonly state: Files;
  /** The agent's checkpoints and the marks of jobs with `Once=yes`, in /run/muster. */
  readonly runtime: Files;
  /** The files that the agent has written to /run/systemd/system. */
  readonly unitFiles: Files;
}

/** A folder of units, in the version that was deployed last. */
export interface SampleFolder {
  readonly name: string;
  /** The verb of musterctl that deployed it. `start` made no project. */
  readonly verb: 'start' | 'apply' | 'sync';
  readonly files: Files;
}

/** What the programs of one release have stored for a small cluster. */
export interface SampleContent {
  readonly commit: string;
  /** In ms since the epoch. */
  readonly recordedAt: number;
  /** The revision of etcd at which `records` were read. */
  readonly revision: number;
  readonly records: readonly SampleRecord[];
  /** The first one is the server. */
  readonly machines: readonly SampleMachine[];
  readonly folders: readonly SampleFolder[];
}

export interface Sample extends SampleContent {
  /** The version and the commit, such as `0.7.0-6898ae9`. */
  readonly name: string;
  /** The path of the file of `musterctl backup`. Null if the release had no such verb. */
  readonly backup: string | null;
}

const samplesDirectory = resolve(import.meta.dirname, '../../../e2e/src/upgrade/samples');
const fileNames = { content: 'sample.json', records: 'records.jsonl', backup: 'cluster.backup' };

export function readSamples(): Sample[] {
  return readdirSync(samplesDirectory).toSorted().map(readSample);
}

function readSample(name: string): Sample {
  const directory = join(samplesDirectory, name);
  const read = (file: string): string => readFileSync(join(directory, file), 'utf8');
  const content: Omit<SampleContent, 'records'> = JSON.parse(read(fileNames.content));
  const lines = read(fileNames.records).trimEnd().split('\n');
  const records = lines.map((line): SampleRecord => JSON.parse(line));
  const backup = join(directory, fileNames.backup);
  return { ...content, name, records, backup: existsSync(backup) ? backup : null };
}

/** Replaces the sample with this name. @returns its directory */
export function writeSample(name: string, sample: SampleContent, backup: Buffer | null): string {
  const { records, ...content } = sample;
  const directory = join(samplesDirectory, name);
  rmSync(directory, { recursive: true, force: true });
  mkdirSync(directory, { recursive: true });
  writeFileSync(join(directory, fileNames.content), `${JSON.stringify(content, null, 2)}\n`);
  const lines = records.map((record) => `${JSON.stringify(record)}\n`);
  writeFileSync(join(directory, fileNames.records), lines.join(''));
  if (backup !== null) writeFileSync(join(directory, fileNames.backup), backup);
  return directory;
}

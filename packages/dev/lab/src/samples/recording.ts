import { spawnSync } from 'node:child_process';
import type { Cluster } from '../cluster.ts';
import { putFiles } from '../fixtures/podman-cluster.ts';
import type { Files, SampleFolder } from './sample.ts';

/** The commits that first had the features of a sample. */
const releases = {
  '0.1.0': 'c0c6acb',
  'late 0.1.0': 'd7c09b0',
  '0.2.0': 'e3ac9b08',
  '0.3.0': '3bfc87dc',
  '0.4.0': '58d4c967',
  '0.5.0': 'e52583ee',
  '0.6.0': '8d2aef9dd',
} as const;

export type Release = keyof typeof releases;

/** Whether a commit has the features of a release. */
export function includesRelease(commit: string, release: Release): boolean {
  const args = ['merge-base', '--is-ancestor', releases[release], commit];
  const { status, stderr } = spawnSync('git', args, { cwd: import.meta.dirname, encoding: 'utf8' });
  if (status !== 0 && status !== 1) throw new Error(`git ${args.join(' ')} failed: ${stderr}`);
  return status === 0;
}

/** Fills a cluster that runs one commit, and remembers the folders that it was given. */
export class Recording {
  readonly cluster: Cluster;
  readonly #commit: string;
  readonly #folders = new Map<string, SampleFolder>();

  constructor(cluster: Cluster, commit: string) {
    this.cluster = cluster;
    this.#commit = commit;
  }

  get folders(): readonly SampleFolder[] {
    return [...this.#folders.values()];
  }

  get server(): string {
    return this.cluster.at(1).id;
  }

  get worker(): string {
    return this.cluster.at(2).id;
  }

  has(release: Release): boolean {
    return includesRelease(this.#commit, release);
  }

  /** Returns these lines of a file if the commit knows them, and otherwise nothing. */
  since(release: Release, lines: string): string {
    return this.has(release) ? lines : '';
  }

  /** Runs a script on the server, where `musterctl` is that of the commit. */
  sh(script: string): Promise<string> {
    return this.cluster.lab.sh(1, `set -e; cd /srv; ${script}`);
  }

  /** Writes files to /srv/NAME on the server, in addition to those that it has. */
  async write(name: string, verb: SampleFolder['verb'], files: Files): Promise<void> {
    const all = { ...this.#folders.get(name)?.files, ...files };
    this.#folders.set(name, { name, verb, files: all });
    const paths = Object.entries(files).map(([path, text]) => [`/srv/${name}/${path}`, text]);
    await putFiles(this.cluster.lab, 1, Object.fromEntries(paths));
  }

  async apply(name: string, files: Files): Promise<void> {
    await this.write(name, 'apply', files);
    await this.sh(`musterctl apply --yes --timeout 120 ${name}`);
  }
}

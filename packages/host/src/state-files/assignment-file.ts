import { createHash } from 'node:crypto';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type {
  AssignmentDiskStore,
  CachedAssignments,
  EtcdIdentityStore,
} from '@muster/core/interfaces/local-state';
import type { Assignment } from '@muster/core/model/assignment';
import type { Log } from '@muster/core/runtime/log';
import { isJsonObject } from '@muster/core/text/json-fields';
import { isDiskFullError } from './disk-full.ts';
import { StateFile } from './state-file.ts';

/**
 * The machine and cluster that the stored assignments belong to. After a move to another cluster,
 * the machine must not start the units of the old one.
 */
export interface AssignmentFileOwner {
  /** The machine-id. A clone of the disk with a new id is another machine. */
  readonly machine: string;
  readonly prefix: string;
  readonly endpoints: readonly string[];
}

interface AssignmentFileOptions {
  readonly directory: string;
  readonly home: AssignmentFileOwner;
  /** The identity of the cluster to which this machine belongs. */
  readonly knownStore: EtcdIdentityStore;
  readonly log: Log;
}

/**
 * The stored versions of the file format, which say whether a unit has `Once=` or `Files=`. Files
 * with another version are ignored.
 */
const formats = { plain: 1, withOnce: 2, withBundles: 3 };

interface Content {
  readonly format: number;
  readonly cluster: string;
  readonly home: AssignmentFileOwner;
  readonly assignments: readonly Assignment[];
  readonly files: Readonly<Record<string, string>>;
  readonly acceptedAt?: number;
}

/** The stored form: the content, and its SHA-256 to detect damage. */
interface Sealed {
  readonly sha256: string;
  readonly content: Content;
}

/**
 * Stores the assignments of this machine in `assignments.json` in the state directory. They are
 * needed to start units after a boot without etcd.
 */
export class AssignmentFile implements AssignmentDiskStore {
  readonly #options: AssignmentFileOptions;
  readonly #home: AssignmentFileOwner;
  readonly #file: StateFile<Sealed>;

  constructor(options: AssignmentFileOptions) {
    const { directory, home } = options;
    this.#options = options;
    this.#home = { ...home, endpoints: home.endpoints.toSorted() };
    const path = join(directory, 'assignments.json');
    this.#file = new StateFile(path, (value) => (isSealed(value) ? value : null));
  }

  async load(): Promise<CachedAssignments | null> {
    const { knownStore, log } = this.#options;
    const sealed = await this.#file.loadOr((err) => {
      log.warn({ err }, 'the stored assignments are ignored');
      return null;
    });
    if (sealed === null) return null;
    const known = await knownStore.load();
    const { cluster, home, assignments, files, acceptedAt } = sealed.content;
    if (cluster !== known?.clusterId || !isDeepStrictEqual(home, this.#home)) {
      const fields = { path: this.#file.path, cluster, home };
      log.info(fields, 'the stored assignments belong to another cluster and are ignored');
      return null;
    }
    const accepted = acceptedAt === undefined ? {} : { acceptedAt };
    return { assignments, files: new Map(Object.entries(files)), ...accepted };
  }

  async save({ assignments, files, acceptedAt }: CachedAssignments): Promise<void> {
    const known = await this.#options.knownStore.load();
    // A machine that has never connected to a cluster has no assignments to save.
    if (known === null) return;
    const content: Content = {
      format: formatFor(assignments),
      cluster: known.clusterId,
      home: this.#home,
      assignments,
      files: Object.fromEntries(files),
      ...(acceptedAt === undefined ? {} : { acceptedAt }),
    };
    try {
      await this.#file.save({ sha256: digest(content), content });
    } catch (error) {
      // Remove the stale file, or a boot without etcd would start units that were stopped since.
      if (isDiskFullError(error)) await rm(this.#file.path, { force: true });
      throw error;
    }
  }
}

function formatFor(assignments: readonly Assignment[]): number {
  if (assignments.some(({ hasTrees }) => hasTrees)) return formats.withBundles;
  return assignments.some(({ run }) => run !== undefined) ? formats.withOnce : formats.plain;
}

function digest(content: unknown): string {
  return createHash('sha256').update(JSON.stringify(content)).digest('hex');
}

/** A correct digest proves that musterd wrote the content, so the fields are not checked again. */
function isSealed(value: unknown): value is Sealed {
  if (!isJsonObject(value) || !isJsonObject(value['content'])) return false;
  const { format } = value['content'];
  return (
    Object.values(formats).some((known) => known === format) &&
    value['sha256'] === digest(value['content'])
  );
}

import { StoreUnavailableError } from '@muster/core';
import type { AgentRegistry } from '@muster/core';
import type { UnitTask } from '../decide/unit-task.ts';

/** Returns the hash of the file that the task writes or starts. Healing does not wait for podman. */
export function hashToPrepare({ write, job, checkpoint, isHealing }: UnitTask): string | null {
  const starts = (job === 'start' || job === 'restart') && !isHealing;
  return write ?? (starts ? (checkpoint?.hash ?? null) : null);
}

/** Like `hashToPrepare`, but also for healing. */
export function hashToStart(task: UnitTask): string | null {
  return hashToPrepare({ ...task, isHealing: false });
}

/** The unit files of the open tasks. A task that waits does not read etcd in each pass. */
export class TaskTexts {
  /** hash → text */
  readonly known = new Map<string, string>();

  /** Forgets all other files. @returns the error if etcd could not be read, else null */
  async read(
    tasks: readonly UnitTask[],
    reader: Pick<AgentRegistry, 'unitFiles'>,
  ): Promise<Error | null> {
    const wanted = new Set(tasks.flatMap((task) => hashToPrepare(task) ?? []));
    for (const hash of this.known.keys()) if (!wanted.has(hash)) this.known.delete(hash);
    const missing = [...wanted].filter((hash) => !this.known.has(hash));
    if (missing.length === 0) return null;
    try {
      for (const [hash, text] of await reader.unitFiles(missing)) this.known.set(hash, text);
      return null;
    } catch (cause) {
      return new StoreUnavailableError('cannot read unit files from etcd', { cause });
    }
  }
}

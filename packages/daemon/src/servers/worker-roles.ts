import type { Revision } from '@muster/core';
import type { EtcdAdmin, Registry } from '@muster/registry';
import { etcdUserOf } from '@muster/trust';

interface Parts {
  readonly admin: { readonly users: Pick<EtcdAdmin['users'], 'updateWorker'> };
  readonly registry: Pick<Registry, 'units' | 'access'>;
}

/**
 * Gives workers the keys that an older server did not grant when they joined; it runs on the leader.
 * A machine is looked at again only when its presence changes, as it does after another join.
 */
export class WorkerRoles {
  readonly #parts: Parts;
  /** machine → the mod revision of its presence when its role was complete */
  readonly #checked = new Map<string, Revision>();

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  async update(signal: AbortSignal): Promise<void> {
    const { admin, registry } = this.#parts;
    const { machines } = (await registry.units.cluster()).snapshot();
    for (const id of this.#checked.keys()) if (!machines.has(id)) this.#checked.delete(id);
    const due = [...machines.values()].filter(
      ({ id, modRevision }) => this.#checked.get(id) !== modRevision,
    );
    if (due.length === 0) return;
    const holders = new Map((await registry.access.holders()).map((each) => [each.name, each]));
    for (const { id, modRevision } of due) {
      if (signal.aborted) return;
      const holder = holders.get(id);
      if (holder?.role === 'worker' && holder.revoked === undefined)
        await admin.users.updateWorker(etcdUserOf(holder), id);
      this.#checked.set(id, modRevision);
    }
  }
}

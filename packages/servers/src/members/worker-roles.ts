import type { Revision } from '@muster/core';
import type { EtcdAdmin, Registry } from '@muster/registry';
import { etcdUserOf } from '@muster/trust';

interface Parts {
  readonly admin: Pick<EtcdAdmin, 'users'>;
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

  async update(): Promise<void> {
    const { admin, registry } = this.#parts;
    const { machines } = (await registry.units.cluster()).snapshot();
    for (const id of this.#checked.keys()) if (!machines.has(id)) this.#checked.delete(id);
    const due = [...machines.values()].filter(
      ({ id, modRevision }) => this.#checked.get(id) !== modRevision,
    );
    if (due.length === 0) return;
    const ids = new Set(due.map(({ id }) => id));
    const workers = (await registry.access.holders()).filter(
      ({ name, role, revoked }) => ids.has(name) && role === 'worker' && revoked === undefined,
    );
    await admin.users.updateWorkers(new Map(workers.map((each) => [etcdUserOf(each), each.name])));
    for (const { id, modRevision } of due) this.#checked.set(id, modRevision);
  }
}

import type { Revision } from '@muster/core/model/unit';
import type { EtcdAdmin } from '@muster/registry/members/etcd-admin';
import type { Registry } from '@muster/registry/registry';
import { etcdUserOf } from '@muster/trust/names';

interface Parts {
  readonly admin: Pick<EtcdAdmin, 'users'>;
  readonly registry: Pick<Registry, 'units' | 'access'>;
}

/**
 * Runs on the leader, and grants workers the etcd permissions that their stored roles lack, because
 * they joined with an earlier release. A machine is checked again only when its presence changes,
 * as after another join.
 */
export class WorkerPermissionUpdater {
  readonly #parts: Parts;
  /** Maps a machine to the mod revision that its presence had when its permissions were checked. */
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

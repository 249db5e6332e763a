import type { Etcd3, IPermission } from 'etcd3';
import { rangeRequestBounds } from '../etcd/etcd-messages.ts';
import type { EtcdStore } from '../etcd/etcd-store.ts';
import { createKeyBuilder } from '../records/keys.ts';
import { singleKeyRange } from '../store/store.ts';
import { departureKey } from './roster.ts';

/**
 * Manages the users of an etcd that muster runs. They have no passwords: etcd takes the name from
 * the client's certificate. Every method can be repeated, also after it has failed halfway.
 */
export class EtcdUsers {
  readonly #store: EtcdStore;
  readonly #prefix: string;

  constructor(store: EtcdStore, prefix: string) {
    this.#store = store;
    this.#prefix = prefix;
  }

  /** Enables etcd's authentication. The caller must already have a server's user. */
  async enforce(): Promise<void> {
    // etcd requires a user named root. No certificate has that name, so nobody can use it.
    await this.addServer('root');
    await this.#change((auth) => auth.authEnable());
  }

  /**
   * Removes all users and roles, also those that muster has not made, and adds one server's user.
   * Authentication is off meanwhile, so only the caller must be able to reach this etcd.
   */
  async resetTo(server: string): Promise<void> {
    await this.#change((auth) => auth.authDisable());
    const { users } = await this.#store.request('list its users', ({ auth }) => auth.userList());
    for (const name of users) await this.#change((auth) => auth.userDelete({ name }));
    const { roles } = await this.#store.request('list its roles', ({ auth }) => auth.roleList());
    for (const role of roles) await this.#change((auth) => auth.roleDelete({ role }));
    await this.addServer(server);
    await this.enforce();
  }

  /** Adds the user of a server, which gets the role root. */
  async addServer(name: string): Promise<void> {
    await this.#change((auth) => auth.roleAdd({ name: 'root' }), /already exists/);
    await this.#addUser(name, 'root');
  }

  /** Adds the user of a worker, which may read the cluster's records and write its own. */
  addWorker(name: string, machine: string): Promise<void> {
    return this.addWorkers(new Map([[name, machine]]));
  }

  /**
   * Creates all roles before the first user, because etcd reloads all users' rights at each change.
   * @param workers - maps each user name to the id of its machine
   */
  async addWorkers(workers: ReadonlyMap<string, string>): Promise<void> {
    for (const [name, machine] of workers) {
      await this.#change((auth) => auth.roleAdd({ name }), /already exists/);
      for (const perm of this.#permissionsOf(machine)) {
        await this.#change((auth) => auth.roleGrantPermission({ name, perm }));
      }
    }
    for (const name of workers.keys()) await this.#addUser(name, name);
  }

  /**
   * Grants missing permissions to the existing roles of these workers, and writes nothing else.
   * @param workers - maps each user name to the id of its machine
   */
  async updateWorkers(workers: ReadonlyMap<string, string>): Promise<void> {
    if (workers.size === 0) return;
    const { roles } = await this.#store.request('list its roles', ({ auth }) => auth.roleList());
    for (const name of roles) {
      const machine = workers.get(name);
      if (machine === undefined) continue;
      const role = await this.#store.request('read a role', ({ auth }) =>
        auth.roleGet({ role: name }),
      );
      for (const perm of this.#permissionsOf(machine)) {
        if (role.perm.some(({ key }) => key.equals(perm.key))) continue;
        await this.#change((auth) => auth.roleGrantPermission({ name, perm }));
      }
    }
  }

  async has(name: string): Promise<boolean> {
    const { users } = await this.#store.request('list its users', ({ auth }) => auth.userList());
    return users.includes(name);
  }

  async remove(name: string): Promise<void> {
    await this.#change((auth) => auth.userDelete({ name }), /not found/);
    await this.#change((auth) => auth.roleDelete({ role: name }), /not found/);
  }

  #permissionsOf(machine: string): Required<IPermission>[] {
    const keys = createKeyBuilder(this.#prefix);
    const departure = departureKey(this.#prefix, machine);
    const own = [keys.machine(machine), keys.told(machine), keys.loss(machine), departure];
    const ranges = [
      keys.range('state', machine),
      keys.range('copy', machine),
      ...own.map(singleKeyRange),
      singleKeyRange(keys.machineData(machine)),
      singleKeyRange(keys.runningRelease(machine)),
      singleKeyRange(keys.proxy(machine)),
      keys.range('proxied', machine),
    ];
    return [keys.all, ...ranges].map((range) => ({
      permType: range === keys.all ? 'Read' : 'Readwrite',
      range_end: Buffer.alloc(0),
      ...rangeRequestBounds(range),
    }));
  }

  async #addUser(name: string, role: string): Promise<void> {
    const options = { no_password: true };
    await this.#change((auth) => auth.userAdd({ name, options }), /already exists/);
    await this.#change((auth) => auth.userGrantRole({ user: name, role }));
  }

  /** Changes a user or role. An error that matches `done` means that this was done before. */
  async #change(call: (auth: Etcd3['auth']) => Promise<unknown>, done?: RegExp): Promise<void> {
    await this.#store.request('change its users', ({ auth }) =>
      call(auth).catch((error: unknown) => {
        if (done?.test(String(error)) !== true) throw error;
      }),
    );
  }
}

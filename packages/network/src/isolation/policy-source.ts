import { join } from 'node:path';
import { isConfinableProjectName } from '@muster/core/confinement/ownership';
import { snapshotOrNull } from '@muster/core/interfaces/cluster-view';
import type { WatchedRecords } from '@muster/core/interfaces/discovery';
import type { PortSpan } from '@muster/core/model/limits';
import type { Machine } from '@muster/core/model/machine';
import type { Clock } from '@muster/core/runtime/clock';
import { StoreUnavailableError } from '@muster/core/runtime/errors';
import { withTimeout } from '@muster/core/runtime/timeout';
import type { JsonFields } from '@muster/core/text/json-fields';
import { recordFile } from '@muster/host/state-files/state-file';
import type { StateFile } from '@muster/host/state-files/state-file';
import type { Registry } from '@muster/registry/registry';
import type { IsolationFirewall } from './nftables.ts';
import { isIsolated } from './rules.ts';
import type { IsolationPolicy, ProjectNetwork } from './rules.ts';

export interface PolicySourceOptions extends Pick<Registry, 'contact' | 'revision'> {
  readonly limits: WatchedRecords<ProjectNetwork>;
  readonly machines: WatchedRecords<Pick<Machine, 'address' | 'addresses'>>;
  /** Returns false while etcd may have the records of a backup, as during the hold after a restore. */
  readonly isStoreCurrent: () => boolean;
  readonly firewall: Pick<IsolationFirewall, 'hasProcesses'>;
  readonly stateDirectory: string;
  readonly clock: Clock;
}

const noPolicy: IsolationPolicy = { projects: [], addresses: [] };
/** A machine that has lost its lease may still run units, so its address is kept for this long. */
const addressKeptMs = 24 * 3_600_000;
const catchUpMs = 20_000;
const catchUpPollMs = 50;

/** Derives the policy from etcd, and keeps it in `isolation.json` for a boot without etcd. */
export class IsolationPolicySource {
  readonly #options: PolicySourceOptions;
  readonly #file: StateFile<IsolationPolicy>;
  /** Maps each address to the monotonic time at which a machine last had it. */
  readonly #seenAt = new Map<string, number>();
  readonly #onChange: () => void;
  #policy: IsolationPolicy | null = null;
  #savedText = JSON.stringify(noPolicy);
  #watchesMachines = false;

  constructor(options: PolicySourceOptions, onChange: () => void) {
    this.#options = options;
    this.#onChange = onChange;
    this.#file = recordFile(join(options.stateDirectory, 'isolation.json'), parsePolicy);
    options.limits.onChange(onChange);
  }

  /** Returns the policy of etcd, or else the last known one. @throws if there is neither */
  async read(): Promise<IsolationPolicy> {
    const limits = this.#options.isStoreCurrent() ? snapshotOrNull(this.#options.limits) : null;
    const before = (this.#policy ??= await this.#load(limits !== null));
    if (limits === null) return before;
    // A project without a readable record keeps its rules. After a restore, its units may run on.
    const kept: ProjectNetwork[] = [];
    for (const each of before.projects.filter(({ project }) => !limits.records.has(project))) {
      const isDamaged = limits.unreadable.includes(each.project);
      if (isDamaged || (await this.#options.firewall.hasProcesses(each.project))) kept.push(each);
    }
    const projects = [...limits.records.values(), ...kept]
      .filter(({ project }) => isConfinableProjectName(project))
      .map(({ project, ports, connect, createdAt }) => ({
        project,
        ports,
        ...(connect && { connect }),
        createdAt,
      }))
      .sort((a, b) => (a.project < b.project ? -1 : 1));
    this.#policy = {
      projects,
      ...(projects.some(isIsolated) ? this.#addresses() : { addresses: [] }),
    };
    return this.#policy;
  }

  async save(policy: IsolationPolicy): Promise<void> {
    const isNeeded = policy.projects.some(
      (each) => isIsolated(each) || each.createdAt !== undefined,
    );
    const kept = isNeeded ? policy : noPolicy;
    const text = JSON.stringify(kept);
    if (text === this.#savedText) return;
    await this.#file.save(kept);
    this.#savedText = text;
  }

  /**
   * Waits until the watches have all changes that this musterd has heard of. Otherwise the
   * assignment of a unit could overtake the limits of its project. An outage ends the wait.
   */
  async catchUp(): Promise<void> {
    const { limits, machines } = this.#options;
    const revision = this.#options.revision();
    if (revision === null) return;
    await this.#untilComplete(limits, revision);
    if ([...(snapshotOrNull(limits)?.records.values() ?? [])].some(isIsolated))
      await this.#untilComplete(machines, revision);
  }

  async #untilComplete(records: WatchedRecords<unknown>, revision: number): Promise<void> {
    const { contact, clock } = this.#options;
    const deadline = clock.monotonic() + catchUpMs;
    while (contact.unbrokenSince() !== null) {
      if (clock.monotonic() > deadline)
        throw new StoreUnavailableError('etcd: the limits of projects have not been read yet');
      const asked = records.isCompleteTo(revision).catch(() => false);
      if ((await withTimeout(asked, 1_000, clock)) === true) return;
      await clock.sleep(catchUpPollMs, new AbortController().signal);
    }
  }

  async #load(isReplaceable: boolean): Promise<IsolationPolicy> {
    const saved = await this.#file.loadOr((error) => {
      if (!isReplaceable) throw error;
      this.#savedText = '';
      return null;
    });
    if (saved === null) return noPolicy;
    this.#savedText = JSON.stringify(saved);
    for (const address of saved.addresses)
      this.#seenAt.set(address, this.#options.clock.monotonic());
    return saved;
  }

  /** Opens the watch of all machines on first use, because only isolation needs it. */
  #addresses(): Omit<IsolationPolicy, 'projects'> {
    const { machines, clock } = this.#options;
    if (!this.#watchesMachines) machines.onChange(this.#onChange);
    this.#watchesMachines = true;
    const now = clock.monotonic();
    const present = [...(snapshotOrNull(machines)?.records.values() ?? [])];
    for (const { address, addresses = [] } of present)
      for (const each of [address, ...addresses]) if (each !== null) this.#seenAt.set(each, now);
    for (const [address, at] of this.#seenAt)
      if (now - at > addressKeptMs) this.#seenAt.delete(address);
    const hasAllAddresses = present.length > 0 && present.every((each) => each.addresses);
    return {
      addresses: [...this.#seenAt.keys()].sort(),
      ...(hasAllAddresses && { hasAllAddresses }),
    };
  }
}

const spans = (f: JsonFields, name: string): PortSpan[] =>
  f.objects(name).map((each) => ({ first: each.count('first'), last: each.count('last') }));

const parsePolicy = (f: JsonFields): IsolationPolicy => ({
  projects: f.objects('projects').map((each) => ({
    project: each.text('project'),
    ports: spans(each, 'ports'),
    ...(each.has('connect') && { connect: spans(each, 'connect') }),
    ...(each.has('createdAt') && { createdAt: each.amount('createdAt') }),
  })),
  addresses: f.listOfTexts('addresses'),
  ...(f.isMarked('hasAllAddresses') && { hasAllAddresses: true }),
});

import { previewRestoreAcceptance } from '@muster/core/acceptance/preview';
import type { Restore } from '@muster/core/recovery/restore';
import { routesInAddresses } from '../addresses/address-routes.ts';
import { planAddressChange } from '../addresses/listed-copies.ts';
import { StandbyMarker } from '../addresses/standby-copies.ts';
import type { Model } from '../model/model.ts';
import type { Plan } from '../placement/plan.ts';
import { CopyUptimeTimer } from '../placement/up-timer.ts';
import type { UpSinceTimes } from '../placement/up-timer.ts';
import { planLostAddresses, planRestoreAcceptance } from '../restores/plan-acceptance.ts';
import { planKeptCopyReleases } from '../restores/plan-releases.ts';
import type { KeptCopyReleasePlan } from '../restores/plan-releases.ts';
import { planRouteHostOwners } from '../routes/plan-hosts.ts';
import { logPlacementChanges } from './log-changes.ts';
import { rereadCluster, waitForRevision } from './read-your-writes.ts';
import { writeAddresses } from './write-records.ts';
import type { TermContext } from './scheduler-options.ts';

/** A machine that has just come back gets this time to report its units before the hold ends. */
const reportMs = 3_000;

/**
 * Does the leader's part of a restore: it ends the hold once an operator has accepted, and releases
 * kept units. Each step follows from the records, so that the next leader can continue.
 */
export class RestoreController {
  readonly #context: TermContext;
  /** When this leader first saw each machine during the hold, in boot-clock ms. */
  readonly #seenAt = new Map<string, number>();
  #existed: ReadonlySet<string> = new Set();
  #arrivals: UpSinceTimes | undefined;

  constructor(context: TermContext) {
    this.#context = context;
  }

  /**
   * Replaces the normal pass during the hold. Returns when to run again, in boot-clock ms, or null.
   */
  async hold(model: Model): Promise<number | null> {
    const { clock } = this.#context;
    const { restore, machines } = model.snapshot;
    const now = clock.monotonic();
    for (const id of machines.keys()) if (!this.#seenAt.has(id)) this.#seenAt.set(id, now);
    if (restore?.hold !== 'accepted') return null;
    const reportedAt = Math.max(0, ...this.#seenAt.values()) + reportMs;
    if (now < reportedAt) return reportedAt;
    await this.#nextStep(model, restore);
    await rereadCluster(this.#context);
    return clock.monotonic() + 100;
  }

  async #nextStep(model: Model, restore: Restore): Promise<unknown> {
    const { leadership, log } = this.#context;
    const { snapshot, kept, absent } = model;
    // Turn restored drains into cordons: they may have ended long ago, and the units be back.
    for (const { task, ...record } of snapshot.maintenance.values()) {
      if (task?.type !== 'drain' || task.state === 'drained') continue;
      return leadership.writeMaintenance({ cordon: { origin: task.origin }, ...record });
    }
    // Drop restored moves, which were planned for where the units were at the backup.
    if (snapshot.moves !== null) return leadership.writeMoves([], snapshot.moves.modRevision);
    if (snapshot.rebalance !== null)
      return leadership.writeRebalance(null, snapshot.rebalance.modRevision);
    const changes = planRestoreAcceptance(model);
    if (changes.length > 0) {
      const results = await leadership.commit(changes);
      const committed = changes.filter((_, i) => results[i] === 'committed');
      return logPlacementChanges(log, committed);
    }
    const removals = planLostAddresses(model);
    if (removals.length > 0) return writeAddresses(this.#context, removals);
    const circumstances = {
      failed: absent,
      isOnItsWay: () => true,
      standby: new StandbyMarker(model),
    };
    // A routed copy that is not kept may have got another port since the backup.
    const routed = [...snapshot.addresses.keys()].filter(
      (name) => routesInAddresses(snapshot, name).length > 0 && !model.unreadableUnits.has(name),
    );
    const addresses = [...new Set([...kept, ...routed])].flatMap(
      (name) => planAddressChange(model, name, circumstances) ?? [],
    );
    // Write the routes of kept units first, because proxies use the records once the hold ends.
    const names = new Set([...snapshot.units.keys(), ...kept]);
    const { writes } = planRouteHostOwners(snapshot, names, addresses);
    for (const record of writes)
      await leadership.writeRoute(record.host, record, record.modRevision);
    if (writes.length > 0) return undefined;
    // The operator has confirmed that these machines are off, so record them as accepted losses.
    const lost = [...absent.difference(snapshot.losses)];
    const late = previewRestoreAcceptance(snapshot).missing;
    await writeAddresses(this.#context, addresses);
    const origin = restore.acceptedBy ?? { by: 'musterctl accept' };
    const losses = lost.map((machine) => ({ machine, isForgotten: false, origin }));
    if ((await leadership.endHold({ ...restore, late }, losses)) === 'committed')
      log.info({ restore: restore.id, lost }, 'the pause after the restore is over');
    return undefined;
  }

  /** Decides which kept copies to release. `plan` has to be made from this model. */
  decide(model: Model, plan: Plan): KeptCopyReleasePlan {
    const { kept, snapshot } = model;
    if (kept.size + snapshot.releases.size + this.#existed.size === 0)
      return { release: [], remove: [], wakeAt: null };
    const existed = [...kept].filter((name) => snapshot.units.has(name) || this.#existed.has(name));
    this.#existed = new Set(existed);
    const changing = new Set(plan.changes.map(({ unit }) => unit));
    const now = this.#context.clock.monotonic();
    const timer = new CopyUptimeTimer({ now, arrivals: this.#arrivals });
    this.#arrivals = timer.arrivals;
    return planKeptCopyReleases(model, { changing, existed: this.#existed }, timer);
  }

  async write({ release, remove }: KeptCopyReleasePlan): Promise<void> {
    if (release.length + remove.length === 0) return;
    const { leadership, clock, log } = this.#context;
    const origin = { by: 'the leader', at: clock.now() };
    const writes = release.map(({ unit, machine }) => ({ unit, machine, origin }));
    const revision = await leadership.writeReleases(writes, remove);
    if (revision === null) return;
    for (const { unit, machine } of writes)
      log.info({ unit, machine }, 'an unmanaged unit is released');
    await waitForRevision(this.#context, revision);
  }
}

import { canTakeOver } from './can-take.ts';
import type { ClusterView, Machine } from './can-take.ts';
import type { CheckerOptions } from './reasons.ts';
import { shortElectionMs } from '../cluster/etcd.ts';
import type { SimEtcd, Vacancy } from '../cluster/etcd.ts';
import { machineTtlMs } from '../cluster/machine.ts';
import type { SimMachine } from '../cluster/machine.ts';

export interface LossCheckerOptions extends CheckerOptions, ClusterView {
  readonly machines: readonly (Machine & Pick<SimMachine, 'standing'>)[];
  readonly etcd: Pick<SimEtcd, 'leader' | 'hasLeader' | 'vacancy' | 'isServer'>;
  readonly count: (what: string) => void;
}

/** Another machine, as it was when the loss began. */
interface Survivor {
  readonly machine: LossCheckerOptions['machines'][number];
  readonly standing: SimMachine['standing'];
  /** Service → when it came up. */
  readonly services: ReadonlyMap<string, number>;
}

interface Loss {
  readonly machine: string;
  /** Virtual ms. */
  readonly at: number;
  readonly ledEtcd: boolean;
  readonly survivors: readonly Survivor[];
  /** The services of the lost machine that do not run elsewhere yet. */
  readonly waiting: Set<string>;
}

/** A loss is undisturbed if there was no fault, request or registration for this long before. */
const calmMs = 20_000;
const failoverMs = machineTtlMs + 2_000;
/** The first election takes up to 2 s, and the new leader adds 1 s to every lease. */
const firstElectionMs = 3_000;
const furtherElectionMs = 2_000;
/** An unanswered renewal is sent again after this time. */
const renewalMs = 400;

/**
 * Checks L1. It follows an undisturbed loss of one machine, and its return, until the next fault or
 * request.
 */
export class LossChecker {
  readonly #options: LossCheckerOptions;
  #loss: Loss | null = null;
  #requestedAt = -Infinity;

  constructor(options: LossCheckerOptions) {
    this.#options = options;
  }

  /** Called before any fault begins. */
  disturbed(): void {
    this.check();
    this.#loss = null;
  }

  /** Called before a client sends a request. */
  requested(): void {
    this.disturbed();
    this.#requestedAt = this.#options.now();
  }

  /**
   * Called before a machine is lost, and before that fault is recorded.
   * @param isAbrupt - false: it shuts down, and D1 says when its units have to move
   * @returns has to be called when the machine comes back
   */
  begin(lost: string, { isAbrupt }: { readonly isAbrupt: boolean }): () => void {
    const { machines, etcd, world, now, count } = this.#options;
    if (!this.#isCalm()) return () => undefined;
    const survivors = machines
      .filter(({ id }) => id !== lost)
      .map((machine) => ({
        machine,
        standing: machine.standing,
        services: this.#servicesOn(machine.id),
      }));
    const services = isAbrupt ? [...this.#servicesOn(lost).keys()] : [];
    const waiting = new Set(services.filter((unit) => !world.isGlobal(unit)));
    const ledEtcd = etcd.leader === lost;
    this.#loss = { machine: lost, at: now(), ledEtcd, survivors, waiting };
    const role = ledEtcd ? "etcd's leader" : etcd.isServer(lost) ? 'another server' : 'a worker';
    count(`undisturbed ${isAbrupt ? 'losses' : 'shutdowns'} of ${role}`);
    return () => {
      this.check();
      waiting.clear();
    };
  }

  /** Called several times in a second. */
  check(): void {
    const { etcd } = this.#options;
    const loss = this.#loss;
    // The promises depend on how long the election takes.
    if (loss === null || !etcd.hasLeader) return;
    const vacancy = etcd.vacancy !== null && etcd.vacancy.since >= loss.at ? etcd.vacancy : null;
    const wasShort = vacancy === null || (vacancy.endedAt ?? 0) - vacancy.since <= shortElectionMs;
    for (const survivor of loss.survivors) this.#checkSurvivor(loss, survivor, wasShort);
    for (const unit of loss.waiting) this.#checkFailover(loss, unit, vacancy);
  }

  #isCalm(): boolean {
    const { machines, world, faults, checker, etcd, now } = this.#options;
    const registeredAt = machines.map(({ id }) => world.registeredAt.get(id) ?? Infinity);
    const lastAt = Math.max(faults.lastFaultAnywhere(), this.#requestedAt, ...registeredAt);
    const areWell = machines.every(({ id }) => {
      const isPresent = world.absentSince.get(id) === null && !world.parked.has(id);
      return isPresent && !checker.shuttingDown.has(id) && !faults.mayBeOutdated(id);
    });
    const isMoving = world.moves.underWay.length > 0 || world.moves.isAnyDraining;
    return lastAt < now() - calmMs && areWell && etcd.hasLeader && !isMoving;
  }

  /** Returns the units that run on the machine and are meant to run on, and since when they do. */
  #servicesOn(machine: string): Map<string, number> {
    const { world, checker, downUnits } = this.#options;
    const services = [...(checker.up.get(machine) ?? [])].filter(([unit]) => {
      const assignment = world.assignments.get(`${machine}/${unit}`);
      if (assignment?.role !== 'holder' || assignment.desiredState !== 'launched') return false;
      const kind = world.specOf(unit, assignment.hash)?.kind;
      const isRunning = checker.isActive(machine, unit);
      const isStaying = !downUnits.isAboutToStop(machine, unit, assignment);
      return (kind === 'service' || kind === 'always') && isRunning && isStaying;
    });
    return new Map(services);
  }

  #checkSurvivor(loss: Loss, { machine, standing, services }: Survivor, wasShort: boolean): void {
    const { world, checker, now } = this.#options;
    const { id, standing: present } = machine;
    const expect = (holds: boolean, what: string): void =>
      checker.check('L1', holds, [id, 'etcd'], () => `${what} after the loss of ${loss.machine}`);
    // A machine may move its presence to a new lease, but the record must never end.
    expect((world.vanishedAt.get(id) ?? -Infinity) < loss.at, `${id} has lost its lease`);
    // Contact counts as unbroken again when a renewal has shown the election.
    if (wasShort && now() > loss.at + shortElectionMs + renewalMs)
      expect(present.contactSince === standing.contactSince, `${id} saw an outage`);
    for (const [unit, since] of services) {
      // A unit may have to make room for one of the lost machine. I2 checks the leader's reason.
      const changedAt = world.assignments.get(`${id}/${unit}`)?.interruptedAt ?? Infinity;
      if (changedAt >= loss.at || (!wasShort && world.isLeaseBound(unit))) continue;
      expect(checker.upSince(id, unit) === since, `${unit} has ended on ${id}`);
    }
  }

  #checkFailover(loss: Loss, unit: string, vacancy: Vacancy | null): void {
    const { world, checker, now, count } = this.#options;
    const further = Math.max(0, (vacancy?.elections ?? 0) - 1);
    const electionsMs = loss.ledEtcd ? firstElectionMs + further * furtherElectionMs : 0;
    const limitMs = failoverMs + electionsMs + (world.isLeaseBound(unit) ? failoverMs : 0);
    const others = loss.survivors.map(({ machine }) => machine);
    const upAt = Math.min(...others.map(({ id }) => checker.upSince(id, unit) ?? Infinity));
    if (upAt === Infinity && now() <= loss.at + limitMs) return;
    loss.waiting.delete(unit);
    const spec = world.contentOf(unit);
    const isMovable = spec !== null && others.some((to) => canTakeOver(this.#options, to, spec));
    if (!isMovable) return;
    count('units that had to leave an undisturbed loss in time');
    checker.check('L1', upAt <= loss.at + limitMs, [unit, loss.machine, 'etcd'], () => {
      return `${unit} did not run elsewhere within ${limitMs} ms after the loss of ${loss.machine}`;
    });
  }
}

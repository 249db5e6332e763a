/** An invariant that did not hold. */
export interface Violation {
  readonly invariant: Invariant;
  /** Virtual ms. */
  readonly at: number;
  /** What the checker saw, in one or two sentences. */
  readonly seen: string;
  /** Units and machines. The report prints the lines of the trace that name one of them. */
  readonly about: readonly string[];
}

/**
 * What the checker looks for. The comments give the rules, and the texts are printed for a
 * violation. docs/internals/simulation.md lists the same rules.
 */
export const invariants = {
  /**
   * A second copy may start only if the first one's machine was absent when the leader decided it.
   * With `OnPartition=stop` there is no exception.
   */
  I1: 'a second copy of a unit runs without a reason',
  /**
   * An agent stops a unit only if its assignment changed. The leader moves or removes an assignment
   * only on request, with a related unit, or because the machine was absent.
   */
  I2: 'a unit was stopped or moved without a reason',
  /** When an absent machine returns, its old copy of a unit runs until the new copy is up. */
  I3: 'the old copy was stopped before the new one was up',
  /** A unit is only on machines that its file allows: `MachineID=`, `Conflicts=` and so on. */
  I4: 'a unit is on a machine that its file does not allow',
  /** Only the current leader changes assignments. */
  I5: 'assignments were written by a process that does not lead',
  /** Some minutes after the last fault, the machines run what users requested. */
  I6: 'after the last fault, the machines do not run what was requested',
  /** An agent never goes back to an older assignment, or to one that was removed long ago. */
  I9: 'an agent followed an outdated assignment',
  /** A destroyed unit leaves no process, file, checkpoint or record behind. */
  I10: 'something is left of a destroyed unit',
  /** No copy is listed as up, or ends an older one, before its check has passed. */
  C1: 'a copy has counted as up before its check passed',
  /** With `Check=` or `DrainSec=`, a copy leaves its name 6 s before a stop, unless its wait runs out. */
  C2: 'a copy was stopped while clients were still sent to it',
  /** While a failure is stored, no further copy gets the new file, if it can have a good one. */
  C3: 'a failed file was given to a further copy',
  /** An instance is rolled back at most once for each attempt, and only if its file allows it. */
  C4: 'an instance got an older file against the rules',
  /** At most `MaxUnavailable=` copies have been restarted for their checks and are not up again. */
  C5: 'too many copies were restarted for their checks',
  /** When a machine shuts down gracefully, other machines take over its units within seconds. */
  D1: 'a machine that was shut down still has a unit that could run elsewhere',
  /**
   * An agent starts a unit a second time in a boot only if its assignment changed, or if the unit
   * has `Restart=always`.
   */
  E1: 'a unit was started twice in one boot without a reason',
  /**
   * A drain, a rolling update or a requested move ends a copy that is up only when the new copy is
   * up, if the unit may run twice for a moment.
   */
  M1: 'a unit that moves was ended before its new copy was up',
  /**
   * When muster itself stops or restarts a unit, no more units of its group are down than
   * `MaxUnavailable=` allows. Units that a user names are exempt, and so are forced drains and
   * failover.
   */
  M2: 'muster stopped more units at once than MaxUnavailable= allows',
  /** A unit with `Sticky=yes` comes to a second machine only by `move` or `machine forget`. */
  H1: 'a sticky unit has left its data without a request',
  /** Exempt are a file with `Sticky=no`, and one start after `data restore --empty`. */
  H2: 'a unit that has written data has started where they are not',
  /**
   * When one machine is lost and nothing else happens, its services run elsewhere in time. No other
   * machine loses its lease or a unit, or sees an outage. docs/internals/simulation.md has the bounds.
   */
  L1: 'the loss of one machine was repaired too late, or has harmed another machine',
  /**
   * Excepted are `OnPartition=stop`, rolling updates that go on, and known units on late machines.
   */
  K1: 'a restore has ended a unit, or a machine has acted in the hold',
  K2: 'a unit has got a second copy after a restore',
  K3: 'MUSTER_EPOCH has not risen across a restore',
  K4: 'the hold does not end, or the backup does not win when all kept units are released',
  /** Each request for a restore allows one start on the snapshot's data. */
  N1: 'a unit has started on partial, missing or outdated data',
  N2: 'a unit runs on both machines of a move or restore',
  N3: 'a move or restore has deleted data',
  N4: 'a move or restore neither ends with a running unit, nor is listed as a problem',
  N5: 'a failed move or restore is reported as done, or does not return to the old data',
  N6: 'status does not say that a unit with data is down, or its advice does not bring it back',
  N7: 'the advice of status has lost more than its price, or more than was needed',
  N8: 'a refused move has changed the way back',
  /** A job with `Once=yes` runs once for each content, and once more for each requested restart. */
  O1: 'a job with Once=yes has run again without a restart',
  /** The leader's incremental plan equals a plan that is computed from scratch. */
  P1: 'the incremental plan differs from a plan from scratch',
  /** It may run twice if its machine died or was cut off before it could report the start. */
  Q1: 'a due time of a timer has neither run once nor been reported as missed',
  /** A settled cluster writes nothing to etcd except lease renewals. */
  R1: 'something was written although nothing happened',
  /** After a user's last start or stop, the unit has really been started or has ended. */
  U1: 'the last request of a user was not carried out',
  /** A revision of a project is completed only if each of its new files was up. */
  V1: 'a revision was completed whose file was never up',
  /** A reason of `status` or of the plan counts only if it is true. */
  V2: 'a deploy has ended with neither the new folder nor the last completed one, and no true reason',
  V3: 'a deploy without --prune has destroyed a unit with data, or has moved it',
  V4: 'a folder without a failing service was rolled back, although there was no fault',
  /** In a settled cluster, the states in etcd are those on the machines. */
  S1: 'a state in the store differs from the machine',
  /** A copy stays while a process, a unit file, a boot or the cluster needs it, and a record for an hour. */
  T1: 'a tree was removed that is needed',
  /**
   * In the end, etcd has only the bundles of texts, and a machine only those that it keeps or uses.
   */
  T2: 'a tree is left that nothing needs',
  T3: 'a unit was started without its tree',
  T4: 'a running unit was stopped for files that its machine does not have',
  T5: 'a stored text names a tree without a safe record',
  /** If no copy has survived, the next upload repairs the bundle. */
  T6: 'the keepers do not end with every tree of which a copy has survived',
  /** This also holds right after the loss of a bundle replica, and for a boot without etcd. */
  T7: 'a unit does not run although its files can be had',
  /** The proxy's own unit has to wait too, for load balancers. */
  X1: 'a copy was stopped while a proxy used it, and before its wait had run out',
  X2: 'a table does not end with the copies that serve, or a change of copies has caused a reload',
  X3: 'a host has two owners, or two copies on a machine have one port',
  X4: 'the CA was asked before the stored time',
  /** A copy serves if it has passed its check in this run, even if it fails it now. */
  X5: 'a move or a rollback has taken the last copy that serves a route',
  X6: 'a blue-green update has stopped the last copy that serves a route',
  X7: 'a proxy sends requests to two versions of a unit with Strategy=blue-green',
  X8: 'a surge copy is left over',
  /** A stuck rollout must not keep a later, good revision from completing either. */
  X9: 'a rollout neither completes nor says why it is stuck',
  X10: 'musterd has stopped more instances than MaxUnavailable= allows',
  X11: 'requests went back to an older version, although nothing had failed or was undone',
} as const;
export type Invariant = keyof typeof invariants;

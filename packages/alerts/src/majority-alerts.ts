import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { AlertSettingsRegistry } from '@muster/core/interfaces/unit-registry';
import { machineDisplayNames } from '@muster/core/model/machine-names';
import type { AlertEvent, OngoingAlert } from '@muster/core/model/notify';
import type { Revision } from '@muster/core/model/unit';
import {
  describeQuorum,
  forgottenServerProblem,
  noMajorityRemedy,
  quorumStatusOf,
} from '@muster/core/recovery/servers';
import type { ServerSurvey } from '@muster/core/recovery/servers';
import { warnOnce } from '@muster/core/runtime/log';
import type { ClockAndLog } from '@muster/core/runtime/log';
import { ReconcileLoop } from '@muster/core/runtime/reconcile-loop';
import { isJsonObject } from '@muster/core/text/json-fields';
import { StateFile } from '@muster/host/state-files/state-file';
import { emptyAlertState } from './plan-changes.ts';
import { createAlertSender } from './sender.ts';
import type { AlertSenderOptions } from './sender.ts';

export interface AlertingServer {
  readonly machine: string;
  readonly state: string;
  /** Returns the revision in etcd's latest response, such as that to a lease renewal. */
  readonly etcdRevision: () => Revision;
  /** Whether this machine has undone an OS update that had cut it off. Never rejects. */
  readonly wasCutOffByUpdate: () => Promise<boolean>;
}

interface MajorityAlertOptions extends AlertingServer, AlertSenderOptions, ClockAndLog {
  readonly registry: Pick<AlertSettingsRegistry, 'read' | 'readOpen'>;
  readonly survey: () => Promise<ServerSurvey | null>;
}

/** The content of `alerts.json`, which has all that a server needs to send alerts without etcd. */
interface SavedAlerts {
  readonly cluster: string;
  /** Null if notifications are off. */
  readonly target: Awaited<ReturnType<AlertSettingsRegistry['read']>>;
  readonly open: readonly OngoingAlert[];
  readonly unsent: readonly AlertEvent[];
  /** A copy of the leader's open alerts. Absent until they have been read once. */
  readonly ofLeader?: Awaited<ReturnType<AlertSettingsRegistry['readOpen']>> | undefined;
}

const alertsOff: SavedAlerts = {
  cluster: '',
  target: null,
  open: [],
  unsent: [],
  ofLeader: undefined,
};
const passMs = 5000;
/** A change has to last this long, so that an election or a restart of etcd is not reported. */
const settleMs = 20_000;
const retryMs = 30_000;
const maxUnsent = 20;

/**
 * Alerts when etcd has lost its majority, and when it is back. The leader cannot do so, because
 * there is none without etcd. So every server runs this, with a copy of the settings on its disk.
 * It also ends the leader's alerts that a restore or recovery has dropped from etcd.
 */
export class MajorityAlerts {
  readonly #options: MajorityAlertOptions;
  readonly #file: StateFile<SavedAlerts>;
  #saved = alertsOff;
  /** The result of the last survey, and since when it holds, in boot-clock ms. */
  #seen: { readonly hasLeader: boolean; readonly since: number } | null = null;
  #nextSendAt = 0;
  #copiedRevision: Revision | null = null;

  constructor(options: MajorityAlertOptions) {
    this.#options = options;
    this.#file = new StateFile(join(options.state, 'alerts.json'), (value) =>
      isSavedAlerts(value) ? value : null,
    );
  }

  /** Runs until the signal aborts. Never rejects. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, log } = this.#options;
    // A damaged file is replaced as soon as etcd answers.
    this.#saved = (await this.#file.load().catch(() => null)) ?? alertsOff;
    await this.#dropAlertCausedByUpdate();
    const onFailure = warnOnce(log, 'cannot prepare the alert about a lost majority', 5);
    const pass = (): Promise<void> => this.pass(signal);
    const loop = { clock, pass, resyncMs: passMs, maxBackoffMs: passMs, onFailure };
    await new ReconcileLoop(loop).run(signal);
  }

  async pass(signal: AbortSignal): Promise<void> {
    const survey = await this.#options.survey();
    if (survey === null) return;
    await this.#queueChange(survey);
    await this.#send(signal);
    const revision = this.#options.etcdRevision();
    if (quorumStatusOf(survey).hasLeader && revision !== this.#copiedRevision) {
      await this.#copySettings();
      await this.#copyOpenAlerts();
      this.#copiedRevision = revision;
    }
    await this.#file.catchUp();
  }

  /**
   * Drops an unsent alert about a lost majority if an OS update had cut this server off. From here
   * that looked like an outage of the other servers, but they were probably well, and the leader
   * sends its own alert about the failed update. Dropping it hides no real outage: if etcd still has
   * no majority, the following passes notice that and raise a new alert.
   */
  async #dropAlertCausedByUpdate(): Promise<void> {
    const { unsent } = this.#saved;
    if (unsent.at(-1)?.state === 'began' && (await this.#options.wasCutOffByUpdate()))
      await this.#save({ open: [], unsent: unsent.slice(0, -1) });
  }

  async #queueChange(survey: ServerSurvey): Promise<void> {
    const { machine, clock } = this.#options;
    const { hasLeader } = quorumStatusOf(survey);
    if (this.#seen?.hasLeader !== hasLeader) this.#seen = { hasLeader, since: clock.monotonic() };
    const { target, open, unsent } = this.#saved;
    if (target === null || hasLeader === (open.length === 0)) return;
    if (!hasLeader && forgottenServerProblem(survey) !== null) return;
    // Of several surviving servers, only the one with the lowest id begins an alert.
    const reports = survey.servers.flatMap(({ health }) => health ?? []);
    if (!hasLeader && reports.some((each) => each.machine < machine)) return;
    const waitMs = Math.max(settleMs, hasLeader ? 0 : target.settings.afterMs);
    if (clock.monotonic() - this.#seen.since < waitMs) return;
    const alert = open[0] ?? lostMajorityAlert(survey, machine);
    const at = Math.round(clock.now());
    const why = `${describeQuorum(quorumStatusOf(survey))}. ${noMajorityRemedy}`;
    const state = hasLeader ? 'ended' : 'began';
    const event: AlertEvent = {
      id: `${machine}.${at}`,
      state,
      ...alert,
      why: hasLeader ? '' : why,
      ...(!hasLeader && { remedy: noMajorityRemedy }),
      at,
    };
    await this.#save({
      open: hasLeader ? [] : [alert],
      unsent: [...unsent, event].slice(-maxUnsent),
    });
  }

  async #send(signal: AbortSignal): Promise<void> {
    const { runUnit, clock, log } = this.#options;
    const { cluster, target, open, unsent } = this.#saved;
    if (unsent.length === 0 || clock.monotonic() < this.#nextSendAt) return;
    const registry = { read: async () => target };
    const sender = createAlertSender({ registry, clusterName: async () => cluster, runUnit });
    const result = await sender.send({ ...emptyAlertState, open, unsent }, signal);
    const { sent, failure, retryAfterMs = 0 } = result;
    if (failure === null) return this.#save({ unsent: unsent.slice(sent.unsent.length) });
    this.#nextSendAt = clock.monotonic() + Math.max(retryMs, retryAfterMs);
    log.warn({ problem: failure }, 'could not send a notification, will try again');
  }

  async #copySettings(): Promise<void> {
    const { registry, clusterName } = this.#options;
    const stored = await registry.read();
    const target = stored?.settings.hasWebhook || stored?.settings.unit ? stored : null;
    if (isDeepStrictEqual(target, this.#saved.target)) return;
    await this.#save(target === null ? alertsOff : { target, cluster: await clusterName() });
  }

  /** Several servers may send the same end, and so give it the same id. */
  async #copyOpenAlerts(): Promise<void> {
    const { registry, clock } = this.#options;
    const { target, ofLeader: before, unsent } = this.#saved;
    if (target === null) return;
    const ofLeader = await registry.readOpen();
    if (isDeepStrictEqual(ofLeader, before)) return;
    const { restore, open } = ofLeader;
    const kept = new Set(open.map(({ key }) => key));
    const dropped = before?.restore === restore ? [] : (before?.open ?? []);
    const end = { state: 'ended', why: '', at: Math.round(clock.now()) } as const;
    const ends = dropped
      .filter(({ key }) => !kept.has(key))
      .map((alert) => ({ id: `${restore}.${alert.key}`, ...end, ...alert, down: [] }));
    await this.#save({ ofLeader, unsent: [...unsent, ...ends] });
  }

  /** A full disk must not stop the alert, so a failed write is only retried at the end of a pass. */
  async #save(changes: Partial<SavedAlerts>): Promise<void> {
    this.#saved = { ...this.#saved, ...changes };
    await this.#file.save(this.#saved).catch(() => undefined);
  }
}

/** The title names the server, because it may only be cut off from a majority that still works. */
function lostMajorityAlert({ servers }: ServerSurvey, machine: string): OngoingAlert {
  const hostname = servers.find((server) => server.machine === machine)?.name ?? null;
  const name = machineDisplayNames([{ id: machine, hostname }]).get(machine) ?? machine;
  const title = `etcd has no majority, as seen from ${name}`;
  return { key: `no-majority/${machine}`, code: 'no-majority', title };
}

function isSavedAlerts(value: unknown): value is SavedAlerts {
  if (!isJsonObject(value)) return false;
  const { target, open, unsent, ofLeader = { open: [] } } = value;
  if (!isJsonObject(ofLeader) || !Array.isArray(ofLeader['open'])) return false;
  const hasTarget =
    isJsonObject(target) && [target['settings'], target['urls']].every(isJsonObject);
  return (target === null || hasTarget) && Array.isArray(open) && Array.isArray(unsent);
}

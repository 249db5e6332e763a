import type { EventBody } from '@muster/protocol/schemas/event';
import { buildCluster } from '../model/cluster.ts';
import type { Cluster } from '../model/cluster.ts';
import { ClusterFetcher } from './cluster-fetcher.ts';
import { EventLog } from './event-log.ts';
import { MachineCache } from './machine-cache.ts';
import { hasHttpStatus, messageOf, openSession } from './requests.ts';
import type { UserPermissions } from './requests.ts';
import { sleep, whileTabVisible } from './waiting.ts';

/** These events change only the list of states. */
const stateTypes = ['unit-state', 'requests-cut', 'unit-unhealthy', 'unit-healthy'];

const minIntervalMs = 400;
/** The polling intervals. Not every change has an event, and the event stream can fail. */
const pollMs = { following: 15_000, withoutStream: 5000, duringWork: 2000 };
const oldAfterMs = 40_000;
/** Redraws for events are batched over this time, because thousands can arrive at once. */
const drawEventsMs = 250;

/** Keeps the page's data current. Events only wake the loop, which then fetches the changes. */
export class ClusterAutoRefresher {
  rights: UserPermissions | null = null;
  /** The last complete snapshot of the cluster. A failed refresh leaves it unchanged. */
  cluster: Cluster | null = null;
  log: EventLog | null = null;
  /** The error of the last refresh, or null if it succeeded. */
  problem: string | null = null;
  /** Whether this browser lacks a valid token. */
  isLockedOut = false;
  /** The time of the last successful refresh, in ms since the epoch. */
  answeredAt = 0;
  isOld = false;
  readonly #draw: () => void;
  #reader = new ClusterFetcher();
  readonly #memory = new MachineCache();
  #wake = new AbortController();
  /** The revision of the newest event that no refresh has started to fetch yet. */
  #wanted = 0;
  /** Whether a pending event concerns more than unit states, so that all lists are needed. */
  #needsAllLists = false;
  #isDrawDue = false;
  #wasFollowing = false;
  #ageing: ReturnType<typeof setTimeout> | undefined;
  #closeLog = (): void => {};

  constructor(draw: () => void) {
    this.#draw = draw;
  }

  /**
   * Refreshes forever. A hidden tab keeps polling, because its title shows the cluster's health.
   */
  async run(): Promise<void> {
    document.addEventListener('visibilitychange', () => this.#wake.abort());
    while (!this.isLockedOut) {
      this.#wake = new AbortController();
      const begun = performance.now();
      const isFirst = this.cluster === null;
      try {
        await this.#pass();
        this.problem = null;
      } catch (error) {
        this.problem = messageOf(error);
        // Drop the cached lists, because the store may have been restored during the outage.
        this.#reader = new ClusterFetcher();
        this.isOld ||= Date.now() - this.answeredAt > oldAfterMs;
        this.isLockedOut = hasHttpStatus(error, 401);
      }
      this.#draw();
      // Pause as long as the refresh took, so that a slow musterd has time for other work.
      const tookMs = performance.now() - begun;
      const leastRestMs = isFirst ? 0 : Math.min(tookMs, pollMs.withoutStream);
      const restMs = Math.max(minIntervalMs - tookMs, leastRestMs);
      await Promise.all([sleep(restMs), sleep(this.#pollMs(), this.#wake.signal)]);
    }
    this.#closeLog();
  }

  async #pass(): Promise<void> {
    this.rights ??= await openSession();
    const wanted = this.#wanted;
    const isOnlyStates = wanted > 0 && !this.#needsAllLists && this.problem === null;
    this.#wanted = 0;
    this.#needsAllLists = false;
    const answers = await this.#reader.read(wanted, isOnlyStates);
    const before = this.cluster?.answers.summary;
    const { id, revision } = answers.summary;
    // Parsing, joining and drawing are separate tasks, so that the page stays responsive.
    await sleep(0);
    this.#memory.takeResponses(answers);
    this.cluster = buildCluster(answers, this.#memory.known);
    await sleep(0);
    // Reopen the event log at the start, and whenever the store was restored or replaced.
    if (before?.id !== id || revision < before.revision) this.#openLog(revision);
    this.#markFresh();
    void this.#memory.search(answers).then((hasFound) => hasFound && this.#wake.abort());
  }

  #markFresh(): void {
    this.answeredAt = Date.now();
    this.isOld = false;
    clearTimeout(this.#ageing);
    this.#ageing = setTimeout(() => {
      // Mark a hidden tab as stale only after an error, as the browser may throttle its polling.
      this.isOld = !document.hidden || this.problem !== null;
      this.#draw();
    }, oldAfterMs);
  }

  #pollMs(): number {
    if (document.hidden) return pollMs.following;
    if (this.problem !== null || !this.log?.isFollowing || this.cluster === null)
      return pollMs.withoutStream;
    const { machines, projects } = this.cluster.answers;
    const hasWork =
      machines.some(({ task }) => task && task.state !== 'drained') ||
      projects.some(({ state }) => state !== 'done');
    return hasWork ? pollMs.duringWork : pollMs.following;
  }

  #openLog(revision: number): void {
    this.#closeLog();
    const log = new EventLog(revision, (events) => this.#takeEvents(events));
    this.log = log;
    this.#closeLog = whileTabVisible((signal) => log.follow(signal));
  }

  #takeEvents(events: readonly EventBody[]): void {
    for (const event of events) {
      if (this.#memory.takeEvent(event)) this.#wake.abort();
      if (event.unit === null && event.revision > this.#reader.updatesRevision)
        this.#reader.expireUpdates();
      else if (event.revision <= this.#reader.revision) continue;
      this.#wanted = event.revision;
      this.#needsAllLists ||= !stateTypes.includes(event.type);
      this.#wake.abort();
    }
    const isFollowing = this.log?.isFollowing ?? false;
    if (this.#wasFollowing && !isFollowing) this.#wake.abort();
    this.#wasFollowing = isFollowing;
    if (this.#isDrawDue) return;
    this.#isDrawDue = true;
    setTimeout(() => {
      this.#isDrawDue = false;
      this.#draw();
    }, drawEventsMs);
  }
}

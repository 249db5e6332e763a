import type { EventBody } from '@muster/protocol';
import { buildCluster } from '../model/cluster.ts';
import type { Cluster } from '../model/cluster.ts';
import { AnswerReader } from './answer-reader.ts';
import { hasStatus, messageOf, openSession } from './calls.ts';
import type { Rights } from './calls.ts';
import { EventLog } from './event-log.ts';
import { MachineMemory } from './machine-memory.ts';
import { sleep, whileVisible } from './waiting.ts';

/** These events change only the list of states. */
const stateTypes = ['unit-state', 'requests-cut', 'unit-unhealthy', 'unit-healthy'];

const minIntervalMs = 400;
/** Not every change has an event, and the stream can be refused or broken. */
const pollMs = { following: 15_000, withoutStream: 5000, duringWork: 2000 };
const oldAfterMs = 40_000;
/** Events can arrive by the thousand. They are drawn together. */
const drawEventsMs = 250;

/** Follows the cluster. An event only wakes the loop, and each pass reads what has changed. */
export class LiveCluster {
  rights: Rights | null = null;
  /** The last complete picture. A failed read leaves it as it is. */
  cluster: Cluster | null = null;
  log: EventLog | null = null;
  /** Why the last pass failed; null: it did not. */
  problem: string | null = null;
  /** This browser has no valid token. */
  isLockedOut = false;
  /** In ms since the epoch. */
  answeredAt = 0;
  isOld = false;
  readonly #draw: () => void;
  #reader = new AnswerReader();
  readonly #memory = new MachineMemory();
  #wake = new AbortController();
  /** The revision of the newest event for which no pass has begun. */
  #wanted = 0;
  /** One of these events is about more than the state of a unit. */
  #needsAllLists = false;
  #isDrawDue = false;
  #wasFollowing = false;
  #ageing: ReturnType<typeof setTimeout> | undefined;
  #closeLog = (): void => {};

  constructor(draw: () => void) {
    this.#draw = draw;
  }

  /** Runs as long as the page. A hidden tab goes on asking, because its title shows the verdict. */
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
        // After an outage the store may be a restored one, whose revisions mean other lists.
        this.#reader = new AnswerReader();
        this.isOld ||= Date.now() - this.answeredAt > oldAfterMs;
        this.isLockedOut = hasStatus(error, 401);
      }
      this.#draw();
      // A musterd that takes long for the lists gets as much time again for its other work.
      const tookMs = performance.now() - begun;
      const restMs = Math.max(
        minIntervalMs - tookMs,
        isFirst ? 0 : Math.min(tookMs, pollMs.withoutStream),
      );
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
    this.#memory.takeAnswers(answers);
    this.cluster = buildCluster(answers, this.#memory.known);
    await sleep(0);
    // A restored or replaced store has another history.
    if (before?.id !== id || revision < before.revision) this.#openLog(revision);
    this.#markFresh();
    void this.#memory.search(answers).then((hasFound) => hasFound && this.#wake.abort());
  }

  #markFresh(): void {
    this.answeredAt = Date.now();
    this.isOld = false;
    clearTimeout(this.#ageing);
    this.#ageing = setTimeout(() => {
      // Browsers slow down the timers of a hidden tab, which may not have asked at all.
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
    this.#closeLog = whileVisible((signal) => log.follow(signal));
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

import type { Digest } from '@muster/core/model/bundle';
import { bundleDigestsInText } from '@muster/provision/files/bundles-in-use';
import type { KeyEvent } from '@muster/registry/store/store';
import type { Disk } from './disk.ts';
import { shown, bundlesOf } from './releases.ts';
import type { FilesScene } from './scene.ts';
import { hourMs } from './skipping-clock.ts';

/** A musterd may not know yet what has happened this recently. */
const noticeMs = 250;

/** The events since a copy was started that may be a reason to stop it. */
interface Run {
  /** The texts that its machine was to run it with. */
  readonly texts: Set<string>;
  /** A user has destroyed the unit, or another machine has run it. */
  mayEnd: boolean;
}

/** Checks T1, T3, T4 and T5 at the moment at which each could be broken. */
export class BundleChecker {
  readonly #scene: FilesScene;
  /** By `machine/unit`. */
  readonly #runs = new Map<string, Run>();
  /** bundle → when a text last named it, on the clock that skips */
  readonly #namedAt = new Map<Digest, number>();
  #named: ReadonlySet<Digest> = new Set();
  /** machine → when a fault last emptied its store */
  readonly #wipedAt = new Map<string, number>();
  /** `machine/unit` → when the agent last asked for a job */
  readonly #askedAt = new Map<string, number>();
  #replicasAt = 0;

  constructor(scene: FilesScene) {
    this.#scene = scene;
  }

  wiped({ id }: Disk): void {
    this.#wipedAt.set(id, this.#scene.clock.monotonic());
  }

  committed(events: readonly KeyEvent[]): void {
    const { records, clock, say } = this.#scene;
    const keys = events.map((event) => records.apply(event));
    for (const key of keys) {
      const [kind = '', first = '', unit = ''] = key.split('/');
      if (kind === 'keepers') this.#replicasAt = clock.monotonic();
      if (kind === 'unit' && !records.isLaunched(first)) this.#mayEnd(first, null);
      if (kind === 'assignment') {
        const { text, isToRun } = records.order(first, unit);
        if (isToRun) this.#runs.get(`${first}/${unit}`)?.texts.add(text);
        const role = records.fields(key).role ?? 'withdrawn';
        say('store', `${first}/${unit} ${role} ${bundlesOf(text).map(shown).join(' ')}`);
      }
      if (kind === 'tree' || kind === 'copy') {
        const what = kind === 'tree' ? `record of ${shown(first)}` : `${first} ${shown(unit)}`;
        say('store', `${what} is ${records.has(key) ? 'written' : 'removed'}`);
      }
    }
    if (keys.some((key) => /^(?:file|tree)\//.test(key))) this.#checkRecords(keys);
  }

  /** A musterd has decided to remove a bundle. */
  removed(disk: Disk, digest: Digest): void {
    const { report, count, records } = this.#scene;
    count(
      `copies removed ${records.has(`tree/${digest}`) ? 'from other machines than keepers' : 'after their record'}`,
    );
    const need = this.#needOf(disk, digest);
    if (need !== null)
      report('T1', [disk.id, shown(digest)], `${disk.id} removes ${shown(digest)}, but ${need}`);
  }

  ran(disk: Disk, unit: string, text: string): void {
    const { report, count, records, disks, network } = this.#scene;
    count(network.isStoreDown ? 'starts without etcd' : 'starts');
    const { text: next } = records.order(disk.id, unit);
    const isElsewhere = disks.some((each) => each !== disk && each.running(unit) !== null);
    const isDestroyed = !records.isLaunched(unit) || this.#isOfFormerUnit(disk, unit, text);
    const mayEnd = isDestroyed || (isElsewhere && !isGlobal(text));
    this.#runs.set(`${disk.id}/${unit}`, { texts: new Set([next]), mayEnd });
    if (!isGlobal(text)) this.#mayEnd(unit, disk);
    const bound = bundleDigestsInText(text);
    const lacking = bundlesOf(text).find(
      (each) => !bound.includes(each) || !this.#has(disk, unit, each),
    );
    if (lacking !== undefined)
      report('T3', [disk.id], `${disk.id} starts ${unit} without ${shown(lacking)}`);
  }

  jobRequested(disk: Disk, unit: string, job: string): void {
    const { report, count, clock } = this.#scene;
    this.#askedAt.set(`${disk.id}/${unit}`, clock.monotonic());
    if (job === 'start') return;
    const text = disk.running(unit);
    const run = this.#runs.get(`${disk.id}/${unit}`);
    if (text === null || run === undefined || run.mayEnd) return;
    count('stops for another release');
    const others = [...run.texts].map(bundlesOf).filter((bundles) => bundles.length > 0);
    const isReady = (bundles: readonly Digest[]): boolean =>
      bundles.join() !== bundlesOf(text).join() &&
      bundles.every((each) => this.#has(disk, unit, each));
    if (others.some(isReady)) return;
    const seen = `${disk.id} stops ${unit}, which runs nowhere else, and lacks the files of its next release`;
    report('T4', [disk.id, unit], seen);
  }

  /** muster cannot help it if a person empties the store while a job is under way. */
  #has({ id, store }: Disk, unit: string, digest: Digest): boolean {
    const askedAt = this.#askedAt.get(`${id}/${unit}`) ?? 0;
    return store.has(digest) || askedAt - (this.#wipedAt.get(id) ?? -Infinity) < noticeMs;
  }

  /** A boot without etcd may start a unit that has been destroyed and submitted again. */
  #isOfFormerUnit({ id, cached }: Disk, unit: string, text: string): boolean {
    const noted = cached?.assignments.find((each) => each.unit === unit);
    const { incarnation } = this.#scene.records.fields(`assignment/${id}/${unit}`);
    if (noted === undefined || noted.incarnation === incarnation) return false;
    return bundlesOf(cached?.files.get(noted.hash) ?? '').join() === bundlesOf(text).join();
  }

  #mayEnd(unit: string, except: Disk | null): void {
    for (const disk of this.#scene.disks) {
      const run = this.#runs.get(`${disk.id}/${unit}`);
      if (run !== undefined && disk !== except) run.mayEnd = true;
    }
  }

  #checkRecords(keys: readonly string[]): void {
    const { records, days, report, count } = this.#scene;
    for (const digest of this.#named) this.#namedAt.set(digest, days.monotonic());
    this.#named = records.namedBundles();
    for (const digest of this.#named) {
      if (records.fields(`tree/${digest}`).isSafe === true) continue;
      report('T5', [shown(digest)], `a stored text names ${shown(digest)}`);
    }
    for (const key of keys.filter((each) => each.startsWith('tree/') && !records.has(each))) {
      const digest = key.slice('tree/'.length);
      count('records of trees removed');
      if (days.monotonic() - (this.#namedAt.get(digest) ?? -Infinity) >= hourMs) continue;
      report('T1', [shown(digest)], `the record of ${shown(digest)} goes before its hour is over`);
    }
  }

  #needOf(disk: Disk, digest: Digest): string | null {
    const { records, disks, clock } = this.#scene;
    const names = (texts: Iterable<string>): boolean =>
      [...texts].flatMap(bundlesOf).includes(digest);
    if (disk.mounted().includes(digest)) return 'a process has it mounted';
    if (names(disk.machine.systemd.texts.values())) return 'a unit file points to it';
    if (names(disk.cached?.files.values() ?? [])) return 'a boot without etcd needs it';
    if (!this.#named.has(digest)) return null;
    const { bundleReplicas } = records;
    if (bundleReplicas.includes(disk.id) && clock.monotonic() - this.#replicasAt >= noticeMs)
      return 'it is a keeper, and a text names the tree';
    if (disks.some((each) => each !== disk && each.store.has(digest))) return null;
    // No machine can know that the stores of all replicas were emptied a moment ago.
    const isClaimed =
      bundleReplicas.length > 0 &&
      bundleReplicas.every((id) => records.has(`copy/${id}/${digest}`));
    return isClaimed ? null : 'it has the last copy, and a text names the tree';
  }
}

export function isGlobal(text: string): boolean {
  return text.includes('\nGlobal=true');
}

import { publicStatePath } from '@muster/core/data/directories';
import type { OriginalData } from '@muster/core/model/data-operation';
import { CommandFailedError } from '@muster/core/runtime/command-errors';
import { messageOf } from '@muster/core/runtime/errors';
import { escapeControls } from '@muster/core/text/printable';
import type { DataRestorePlanBody } from '@muster/protocol/bodies';
import type { DataRestoreStep } from '../scripts/restore-script.ts';
import { StartFailedError } from './host.ts';
import { DataProcedure, linesOf } from './procedure.ts';
import type { LockedMachine } from './procedure.ts';
import { chooseSnapshot, matchSnapshot, parseSnapshots } from './snapshots.ts';
import type { DataSnapshot, RestoredDirectory } from './snapshots.ts';

type Target = LockedMachine<DataRestoreStep>;

const maxDamagedFiles = 30;

const hasData = (identities: readonly string[]): boolean =>
  identities.some((line) => line.split(' ')[0] !== 'none');

/**
 * Restores the data of a unit and of those that share its machine. Nothing stops before the data
 * are downloaded. From then until they are complete, the machine refuses to start the units.
 *
 * A failure after the stop leads back to the old data, as `musterctl data undo` does. That only
 * renames directories, and so needs no room and deletes nothing.
 */
export class DataRestore extends DataProcedure<DataRestoreStep> {
  protected async advance(): Promise<void> {
    const { host } = this;
    if (this.state.isUndo) return this.#undo();

    const target = await this.machine(this.state.to);
    if (this.state.phase !== 'starting') {
      if (this.state.isInstalled) await this.#loadNewData(target, await this.#plan());
      else await this.#replace(target);
      // Once the next phase is stored, the units start with whatever a power cut has left of the data.
      await target.run('sync', this.state.paths);
      const fingerprints = await this.takeFingerprints((await this.#plan()).directories);
      await this.#undoEarlyStarts();
      await host.save({ phase: 'starting', fingerprints });
    }

    await target.run('release', this.#services());
    const { unit, launched } = this.state;
    if (!launched.includes(unit)) await host.say(`${unit} was not launched, and stays so.`);
    if (launched.length > 0) await host.say(`Starting ${launched.join(', ')}`);
    await this.launchServices();
    await this.finishStart(this.state.to);
  }

  /**
   * | the restore has failed      | without a way back                            |
   * | --------------------------- | --------------------------------------------- |
   * | before it stopped the units | they run on                                   |
   * | while it replaced the data  | they stay stopped, as the data may be partial |
   * | at the start of the units   | they stay launched with the new data          |
   */
  protected async revert(failure: unknown): Promise<boolean> {
    const { host } = this;
    const { phase, isUndo, wayBack } = this.state;
    const hasFailedToStart = failure instanceof StartFailedError;
    if (isUndo) {
      if (hasFailedToStart) {
        await this.keepLaunched();
        await this.addToError(`${this.state.unit} has its old data again.`);
      }
      return phase === 'copying' || hasFailedToStart;
    }

    if (phase === 'copying' || (phase === 'reverting' && wayBack === undefined)) {
      await host.save({ phase: 'reverting', original: undefined });
      await this.cleanUp('discard');
      return true;
    }

    const { original } = this.state;
    if (original !== undefined && (wayBack !== undefined || (await this.#beginWayBack(original))))
      return this.#finishWayBack(original);

    if (hasFailedToStart) await this.retrying(() => this.#launchAgain());
    else await this.cleanUp('discard');
    return hasFailedToStart;
  }

  /** Unlike after a failure, the user has agreed to give up what the units have written since. */
  async #undo(): Promise<void> {
    if (this.state.wayBack === undefined) await this.#identifyCopy();
    const { original, wayBack } = this.state;
    if (original === undefined) throw new CommandFailedError('there are no old data');

    if (wayBack === undefined) {
      const plan = await this.#planWayBack(original);
      this.#assertSameDirectories(original, plan);
      await this.beginSwitch({ ...this.#desiredStates(plan), previous: undefined });
      await this.host.save({ phase: 'reverting', wayBack: 'begun' });
    }
    await this.#goBack(original);
    await this.#leaveTarget(original);
    await this.finishStart(original.machine);
  }

  /** A copy that is `left` has its usual names, and so needs no identities. */
  async #identifyCopy(): Promise<void> {
    const { original, units } = this.state;
    const name = original?.copy?.split(':').at(-1) ?? 'left';
    if (original === undefined || name === 'left' || original.identities !== undefined) return;

    const home = await this.machine(original.machine);
    const { directories } = await this.#plan(original.machine);
    const identities = linesOf(await home.run('identify-copy', [name, ...directories]));
    if (!hasData(identities))
      throw new CommandFailedError(`${home.hostname} no longer has the copy ${name}`);

    const markers = [
      ...(original.markers ?? []),
      ...linesOf(await home.run('list-markers', units)),
    ];
    await this.host.save({ original: { ...original, identities, markers } });
  }

  /** A directory that has left the backup since the restore may belong to a unit that runs on. */
  #assertSameDirectories(
    { identities = [] }: OriginalData,
    { directories }: DataRestorePlanBody,
  ): void {
    const { unit, paths } = this.state;
    const renamed = [...paths, ...identities.map((line) => line.slice(line.indexOf(' ') + 1))];
    const foreign = renamed.map(publicStatePath).find((path) => !directories.includes(path));
    if (foreign !== undefined)
      throw new CommandFailedError(
        `${foreign} no longer belongs to the backup of ${unit}: apply the unit files from the time of the restore first`,
      );
  }

  /** Decides whether a failed restore goes back by itself. If not, the error says why. */
  async #beginWayBack(original: OriginalData): Promise<boolean> {
    const { unit, to, phase } = this.state;
    try {
      await this.retrying(async () => {
        await this.#planWayBack(original);
        if (phase !== 'starting') return;

        // The first check spares units that have written a needless stop.
        await this.assertUnwritten();
        await this.stopUnits(to);
        await (await this.machine(to)).run('guard', this.#services());
        await this.assertUnwritten();
      });
    } catch (obstacle) {
      await this.addToError(`The old data are not put back, because ${messageOf(obstacle)}.`);
      await this.addToError(`To return to them: musterctl data undo ${unit}`);
      return false;
    }
    await this.host.save({ phase: 'reverting', wayBack: 'begun' });
    return true;
  }

  async #finishWayBack(original: OriginalData): Promise<boolean> {
    const { unit } = this.state;
    try {
      await this.retrying(() => this.#goBack(original));
    } catch (error) {
      await this.addToError(`Putting the old data back has failed too: ${messageOf(error)}`);
      await this.addToError(`To try that again: musterctl data undo ${unit}`);
      return false;
    }

    await this.writeState(this.state.launched, 'launched');
    await this.addToError(
      `${unit} has its old data again, on ${this.host.hostnameOf(original.machine)}.`,
    );
    await this.#leaveTarget(original);
    return true;
  }

  /** @throws unless the machine responds, still has the old data, and can take the units */
  async #planWayBack({ machine, identities, copy }: OriginalData): Promise<DataRestorePlanBody> {
    const home = await this.machine(machine);
    const plan = await this.#plan(machine);
    if (identities !== undefined) await home.run('assert-kept', identities);
    else if (!hasData(await this.#identify(home, plan)))
      throw new CommandFailedError(`${home.hostname} has no data of ${this.state.unit}`);
    else if ((machine !== this.state.to || copy !== undefined) && (await this.#isGuarded(home)))
      throw new CommandFailedError(`an earlier restore on ${home.hostname} is incomplete`);
    return plan;
  }

  /** Gives the units their old data and machine, and launches their services. */
  async #goBack({ machine, identities, markers = [] }: OriginalData): Promise<void> {
    const { host } = this;
    const home = await this.machine(machine);

    if (this.state.wayBack !== 'done') {
      const plan = await this.#plan(machine);
      await host.say(`Returning to the old data on ${home.hostname}`);
      await this.#unloadUnits(home, plan);
      if (identities !== undefined) {
        await this.#sayWhereKept('replaced', home, await home.run('put-back', identities));
        await home.run('copy-markers', [...new Set([this.state.unit, ...plan.sticky]), ...markers]);
      }
      await this.#loadUnits(plan);
      await this.#undoEarlyStarts();
      await host.save({ wayBack: 'done' });
    }

    await home.run('release', this.#services());
    const { launched } = this.state;
    if (!launched.includes(this.state.unit))
      await host.say(`${this.state.unit} was not launched, and stays so.`);
    if (launched.length > 0) await host.say(`Starting ${launched.join(', ')}`);
    await this.launchServices();
  }

  /** Clears the directories of the restored data, so that a move or restore can use them later. */
  async #leaveTarget({ machine }: OriginalData): Promise<void> {
    const { to, paths } = this.state;
    await this.orWarn(`restored data may stay on ${this.host.hostnameOf(to)}`, async () => {
      const target = await this.machine(to);
      await target.run('discard', paths);
      if (to === machine) return;
      await this.#sayWhereKept('replaced', target, await target.run('set-aside', paths));
      await target.run('release', this.#services());
    });
  }

  /** A way back that was given up may have stopped the units. */
  async #launchAgain(): Promise<void> {
    await (await this.machine(this.state.to)).run('release', this.#services());
    await this.keepLaunched();
  }

  async #replace(target: Target): Promise<void> {
    const { host } = this;
    const first = await this.#plan();
    const snapshot = await this.#findSnapshot(target);
    const directories =
      snapshot === null ? [] : matchSnapshot(snapshot, first, this.state).directories;
    const paths = snapshot === null ? first.directories : directories.map(({ path }) => path);
    await host.save({ paths, snapshotAt: snapshot?.at });
    const sizes = [snapshot?.bytes ?? 0, snapshot?.usedBytes ?? 0];
    await target.run('prepare', [...sizes.map((bytes) => `${Math.ceil(bytes / 1024)}`), ...paths]);
    if (snapshot !== null) await this.#download(target, snapshot, directories);
    const plan = await this.#plan();
    if (plan.directories.join() !== first.directories.join())
      throw new CommandFailedError('the directories have changed meanwhile: try again');

    const { phase, to, original } = this.state;
    if (phase === 'copying' && original?.machine === to && (await this.#isGuarded(target)))
      await host.save({ original: undefined });

    await this.countAttempt();
    await this.beginSwitch({ ...this.#desiredStates(plan), previous: undefined });
    const { from } = plan;
    if (from !== null && from.id !== plan.machine)
      await host.say(`The newer data stay on ${from.hostname}, in ${plan.directories.join(', ')}.`);
    await this.#unloadUnits(target, plan);

    await this.#identifyOriginal(target, plan);
    await this.#sayWhereKept('old', target, await target.run('set-aside', paths));
    if (snapshot !== null) await target.run('install', paths);
    // A dump may be half loaded after an interruption, so it needs a new download.
    if (snapshot !== null && snapshot.method !== 'dump') await host.save({ isInstalled: true });

    await this.#loadNewData(target, plan);
    if (snapshot?.method === 'dump') await this.#loadDump(plan);
  }

  async #findSnapshot(target: Target): Promise<DataSnapshot | null> {
    const { unit } = this.state.source ?? this.state;
    const id = this.state.snapshot;
    if (id === 'empty') return null;
    const all = parseSnapshots(await target.run('snapshots', [unit], this.host.canceled));
    return chooseSnapshot(all, { unit, id });
  }

  async #download(
    target: Target,
    snapshot: DataSnapshot,
    directories: readonly RestoredDirectory[],
  ): Promise<void> {
    const { host } = this;
    const { unit } = this.state.source ?? this.state;
    const extent = this.state.isPartial ? 'partial' : 'whole';
    const onOutput = (kib: string): void => host.showBytes((parseInt(kib) || 0) * 1024);
    for (const { saved, path, bytes } of directories) {
      await host.say(`Downloading ${path} to ${target.hostname}`);
      const args = [unit, snapshot.id, saved, path, `${bytes}`, `${snapshot.bytes}`, extent];
      const output = await target.run('download', args, host.canceled, onOutput);
      const damaged = output.match(/(?<=^damaged ).+/gm) ?? [];
      for (const file of damaged.slice(0, maxDamagedFiles))
        await host.say(escapeControls(`warning: ${file} is missing or incomplete`));
      if (damaged.length > maxDamagedFiles)
        await host.say(`warning: so are ${damaged.length - maxDamagedFiles} more files`);
    }
  }

  /** Returns the units, and the states that they get back afterwards. */
  #desiredStates(plan: DataRestorePlanBody) {
    const { units } = plan;
    const having = (state: 'launched' | 'loaded'): string[] =>
      units.filter((unit) => [...plan[state], ...this.state[state]].includes(unit));
    const launched = having('launched');
    return { units, launched, loaded: having('loaded').filter((unit) => !launched.includes(unit)) };
  }

  /** Unloads the units, because only then can their pins change without the old machine. */
  async #unloadUnits(target: Target, { units, from, machine }: DataRestorePlanBody): Promise<void> {
    if (from === null) await this.writeState(units, 'inactive');
    else {
      await this.host.say(`Stopping ${units.join(', ')}`);
      await this.reachState(units, 'inactive');
    }
    await target.run('guard', this.#services());
    await this.stopRuns(this.#services(), machine);
  }

  /** It does so only once, because a later attempt finds the half-restored data in their place. */
  async #identifyOriginal(target: Target, plan: DataRestorePlanBody): Promise<void> {
    const { unit, to, original } = this.state;
    if (original?.machine !== to || original.identities !== undefined) return;

    const identities = await this.#identify(target, plan);
    const markers = linesOf(await target.run('list-markers', [unit]));
    await this.host.save({
      original: hasData(identities) ? { machine: to, identities, markers } : undefined,
    });
  }

  /** A restore that was ended by force leaves its guard, beside data that may be half loaded. */
  async #isGuarded(machine: Target): Promise<boolean> {
    return (await machine.run('is-guarded', [this.state.unit])) !== '';
  }

  async #identify(machine: Target, { directories }: DataRestorePlanBody): Promise<string[]> {
    return linesOf(await machine.run('identify', [this.state.unit, ...directories]));
  }

  async #sayWhereKept(
    which: 'old' | 'replaced',
    { hostname }: Target,
    paths: string,
  ): Promise<void> {
    for (const path of linesOf(paths))
      await this.host.say(`The ${which} data stay in ${hostname}:${path} until you remove them.`);
  }

  async #loadNewData(target: Target, plan: DataRestorePlanBody): Promise<void> {
    // Without a backup, each unit has a marker of its own, and none is loaded while it waits.
    for (const unit of new Set([this.state.unit, ...plan.sticky]))
      await target.run('mark-started', [unit]);
    await this.#loadUnits(plan);
  }

  async #loadUnits({ sticky, machine }: DataRestorePlanBody): Promise<void> {
    for (const name of sticky) {
      const { result } = await this.host.cluster.moveUnit(name, machine, { leaveData: true });
      if (result === 'begun')
        throw new CommandFailedError(`${name} was loaded meanwhile: try again`);
    }
    const { unit, launched, loaded } = this.state;
    await this.reachState([...new Set([unit, ...launched, ...loaded])], 'loaded');
  }

  async #loadDump({ machine, restoreCommand }: DataRestorePlanBody): Promise<void> {
    const { host } = this;
    const place = await host.cluster.runPlace(this.state.unit, machine);
    await host.say('Running RestoreCommand=');
    const output = await host.steps(place, 'command', 'restore').run(restoreCommand ?? 'false', []);
    if (!output.includes('restore-done'))
      throw new CommandFailedError("the container's entrypoint has not run RestoreCommand=");
  }

  /**
   * Stops the units that somebody has launched meanwhile. The machine has refused their start, and
   * tries again only if their desired state changes.
   */
  async #undoEarlyStarts(): Promise<void> {
    const { units, launched } = this.state;
    const stored = await Promise.all(units.map((name) => this.host.cluster.unit(name)));
    const early = units.filter((_, index) => stored[index]?.desiredState === 'launched');
    if (early.length === 0) return;
    await this.host.save({ launched: [...new Set([...launched, ...early])] });
    await this.reachState(early, 'loaded');
  }

  #plan(machine = this.state.to): Promise<DataRestorePlanBody> {
    return this.host.cluster.dataRestorePlan(this.state.unit, machine);
  }

  #services(): string[] {
    return this.state.units.filter((unit) => unit.endsWith('.service'));
  }
}

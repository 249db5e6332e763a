import { CommandFailedError, escapeControls } from '@muster/core';
import type { DataRestorePlanBody } from '@muster/protocol';
import type { DataRestoreStep } from '../scripts/restore-script.ts';
import { DataProcedure } from './procedure.ts';
import type { LockedMachine } from './procedure.ts';
import { chooseSnapshot, matchSnapshot, parseSnapshots } from './snapshots.ts';
import type { DataSnapshot, RestoredDirectory } from './snapshots.ts';

type Target = LockedMachine<DataRestoreStep>;

const maxDamagedFiles = 30;

/**
 * Restores the data of a unit and of those that share its machine. Nothing stops before the data
 * are downloaded. From then until they are complete, the machine refuses to start the units.
 */
export class DataRestore extends DataProcedure<DataRestoreStep> {
  protected async advance(): Promise<void> {
    const { host } = this;
    const target = await this.machine(this.state.to);
    if (this.state.phase !== 'starting') {
      if (this.state.isInstalled) await this.#loadUnits(target, await this.#plan());
      else await this.#replace(target);
      // Once the next phase is stored, the units start with whatever a power cut has left of the data.
      await target.run('sync', []);
      await this.#undoEarlyStarts();
      await host.save({ phase: 'starting' });
    }
    await target.run('release', this.#services());
    const { unit, launched } = this.state;
    if (!launched.includes(unit)) await host.say(`${unit} was not launched, and stays so.`);
    if (launched.length > 0) await host.say(`Starting ${launched.join(', ')}`);
    await this.writeState(launched, 'launched');
  }

  /** Removes the download. Units that have been stopped stay so, because their data may be partial. */
  protected async revert(): Promise<boolean> {
    if (this.state.phase === 'copying') await this.host.save({ phase: 'reverting' });
    await this.cleanUp('discard');
    return this.state.phase === 'reverting';
  }

  async #replace(target: Target): Promise<void> {
    const { host } = this;
    const first = await this.#plan();
    const snapshot = await this.#findSnapshot(target);
    const directories =
      snapshot === null ? [] : matchSnapshot(snapshot, first, this.state).directories;
    const paths = snapshot === null ? first.directories : directories.map(({ path }) => path);
    await host.save({ paths });
    const sizes = [snapshot?.bytes ?? 0, snapshot?.usedBytes ?? 0];
    await target.run('prepare', [...sizes.map((bytes) => `${Math.ceil(bytes / 1024)}`), ...paths]);
    if (snapshot !== null) await this.#download(target, snapshot, directories);
    const plan = await this.#plan();
    if (plan.directories.join() !== first.directories.join())
      throw new CommandFailedError('the directories have changed meanwhile: try again');
    await this.countAttempt();
    await this.#stopUnits(target, plan);
    for (const old of (await target.run('set-aside', paths)).match(/.+/g) ?? [])
      await host.say(`The old data stay in ${target.hostname}:${old} until you remove them.`);
    if (snapshot !== null) await target.run('install', paths);
    // A dump may be half loaded after an interruption, so it needs a new download.
    if (snapshot !== null && snapshot.method !== 'dump') await host.save({ isInstalled: true });
    await this.#loadUnits(target, plan);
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

  /** Unloads the units, because only then can their pins change without the old machine. */
  async #stopUnits(target: Target, plan: DataRestorePlanBody): Promise<void> {
    const { units, from, directories } = plan;
    const having = (state: 'launched' | 'loaded'): string[] =>
      units.filter((unit) => [...plan[state], ...this.state[state]].includes(unit));
    const launched = having('launched');
    const loaded = having('loaded').filter((unit) => !launched.includes(unit));
    await this.beginSwitch({ units, launched, loaded });
    if (from === null) await this.writeState(units, 'inactive');
    else {
      if (from.id !== plan.machine)
        await this.host.say(
          `The newer data stay on ${from.hostname}, in ${directories.join(', ')}.`,
        );
      await this.host.say(`Stopping ${units.join(', ')}`);
      await this.reachState(units, 'inactive');
    }
    await target.run('guard', this.#services());
    await this.stopRuns(this.#services(), plan.machine);
  }

  async #loadUnits(target: Target, { sticky, machine }: DataRestorePlanBody): Promise<void> {
    await target.run('mark-started', [this.state.unit]);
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

  #plan(): Promise<DataRestorePlanBody> {
    return this.host.cluster.dataRestorePlan(this.state.unit, this.state.to);
  }

  #services(): string[] {
    return this.state.units.filter((unit) => unit.endsWith('.service'));
  }
}

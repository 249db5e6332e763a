import { publicStatePath } from '@muster/core/data/directories';
import { dataOperationCommand } from '@muster/core/model/data-operation';
import { CommandFailedError } from '@muster/core/runtime/command-errors';
import { errorCodeOf, messageOf } from '@muster/core/runtime/errors';
import { escapeControls } from '@muster/core/text/printable';
import { formatBytes } from '@muster/core/text/quantities';
import { optionValues } from '@muster/core/unit-file/parser';
import type { DataMovePlanBody } from '@muster/protocol/bodies';
import type { DataMoveStep } from '../scripts/move-script.ts';
import { LockRefusedError, MachineAbsentError } from './host.ts';
import type { CopyOptions } from './host.ts';
import { DataProcedure, linesOf } from './procedure.ts';
import type { LockedMachine } from './procedure.ts';
import { allOrThrow } from './step-runner.ts';

type Machines = Readonly<Record<'source' | 'target', LockedMachine<DataMoveStep>>>;

const notableHolesKib = 64 * 1024;
const changedDirectoriesText = 'the state directories have changed meanwhile: try again';
const movedElsewhereText = 'the units were moved elsewhere meanwhile: see musterctl list-units';
/** After any other error, the request for a move may still take effect. */
const refusalCodes = ['conflict', 'not-found', 'not-now', 'older-version', 'restore-held'];

/**
 * Moves a sticky unit with its state directories. The copy is verified and in place before the pin
 * changes, and the pin alone decides on which machine the units start.
 */
export class DataMove extends DataProcedure<DataMoveStep> {
  get #from(): string {
    return this.state.from ?? '';
  }

  protected async advance(): Promise<void> {
    const { host } = this;
    const { unit, to } = this.state;
    if (this.state.phase === 'switching') {
      await host.cluster.awaitMove(unit, 0);
      if (await this.#hasArrived())
        await (await this.machine(to)).run('assert-installed', this.state.paths);
      else await host.save({ phase: 'stopped' });
    }
    if (this.state.phase === 'copying' || this.state.phase === 'stopped') await this.#copyAndMove();
    if (this.state.phase === 'switching')
      await host.save({ phase: 'starting', oldData: await this.#retire() });
    // The launch ends the proof that nothing was written, so the machine has to answer just before.
    if (await this.#wasNeverLaunched())
      await (await this.machine(to)).run('assert-installed', this.state.paths);
    const { launched } = this.state;
    if (launched.length > 0)
      await host.say(`Starting ${launched.join(', ')} on ${host.hostnameOf(to)}`);
    await this.launchServices();
    await this.cleanUp('clean');
    await this.finishStart(to);
  }

  /** Starts the units on their old machine, which needs no lock, and then removes the copy. */
  protected async revert(failure: unknown): Promise<boolean> {
    const { host } = this;
    const { phase, launched, wayBack, original } = this.state;
    const hasLostTarget =
      failure instanceof MachineAbsentError && failure.machine === this.state.to;
    if (phase === 'switching' && !(hasLostTarget && original !== undefined)) return false;

    if (phase === 'switching' || phase === 'starting' || wayBack !== undefined) {
      const hasNeverArrived = phase === 'switching' && (await this.#pinnedMachine()) === this.#from;
      const isUnused = hasNeverArrived || (await this.#wasNeverLaunched());
      try {
        await this.retrying(() => (isUnused ? this.#pinBack() : this.#moveBack()));
      } catch (obstacle) {
        return this.#stayOnTarget(obstacle);
      }
      if (!isUnused) return this.#finishMoveBack();
    }

    // If the old machine was forgotten, the units would start without their data.
    if ((await this.#pinnedMachine()) !== this.#from) {
      await host.say(`warning: ${movedElsewhereText}`);
      return phase === 'copying';
    }
    await host.save({ phase: 'reverting' });
    if (launched.length > 0)
      await host.say(`Starting ${launched.join(', ')} on ${host.hostnameOf(this.#from)} again`);
    if (this.state.stopRevision !== undefined) await this.#loadAgain();
    await this.writeState(launched, 'launched');
    if (await this.#mayBeOnlyCopy())
      await this.addToError(
        `${host.hostnameOf(this.state.to)} keeps its copy: see musterctl status`,
      );
    else await this.cleanUp('discard');
    return true;
  }

  /** Whether the new machine may have a verified copy, while the old machine is down and may be lost. */
  async #mayBeOnlyCopy(): Promise<boolean> {
    const { attempts, to, paths } = this.state;
    if (attempts === 0) return false;
    const isSourceLost = await this.host.helperOn(this.#from).then(
      () => false,
      (error: unknown) => error instanceof MachineAbsentError,
    );
    if (!isSourceLost) return false;

    const check = async () => (await this.machine(to)).run('assert-installed', paths);
    return this.retrying(check).then(
      () => true,
      // The lock of a former leader may end between this check and the removal.
      (error: unknown) => error instanceof LockRefusedError,
    );
  }

  /**
   * Whether the records prove that no machine was told to start the units since their stop. A lost
   * machine then has not started them, and will not do so from its cached assignments either.
   */
  async #wasNeverLaunched(): Promise<boolean> {
    const { units, stopRevision = 0, wayBack } = this.state;
    const stored = await Promise.all(units.map((name) => this.host.cluster.unit(name)));
    return stored.every(
      (unit) =>
        (unit?.modRevision ?? Infinity) <= stopRevision ||
        (wayBack === 'begun' && unit?.desiredState === 'inactive'),
    );
  }

  /** Takes units that have never started on the new machine back, which needs no answer from there. */
  async #pinBack(): Promise<void> {
    const { host } = this;
    const { unit, units, paths, stopRevision = 0 } = this.state;

    // Unloading ends the scheduler's move, and only then can the pins change without their machine.
    await host.save({ phase: 'reverting', wayBack: 'begun', stopRevision });
    await host.cluster.awaitMove(unit, await this.reachState(units, 'inactive'));

    const pins = await host.cluster.pins();
    const moved = pins.filter((pin) => units.includes(pin.unit) && pin.machine !== this.#from);
    if (moved.some(({ machine }) => machine !== this.state.to))
      throw new CommandFailedError(movedElsewhereText);
    if (moved.length > 0) {
      const source = await this.machine(this.#from);
      await source.run('assert-kept', paths);
      await source.run('put-back', paths);
    }
    for (const pin of moved) await host.cluster.moveUnit(pin.unit, this.#from, { leaveData: true });

    await this.addToError(
      `${unit} is back on ${host.hostnameOf(this.#from)}, and no write was lost.`,
    );
    await host.save({ wayBack: undefined, fingerprints: undefined, oldData: [] });
  }

  /** Loads the units that `#pinBack` has unloaded. */
  async #loadAgain(): Promise<void> {
    const { units } = this.state;
    const stored = await Promise.all(units.map((name) => this.host.cluster.unit(name)));
    const unloaded = units.filter((_, index) => stored[index]?.desiredState === 'inactive');
    await this.writeState(unloaded, 'loaded');
  }

  /** Both machines have complete data, so units that cannot go back are launched on the new one. */
  async #stayOnTarget(obstacle: unknown): Promise<boolean> {
    const { host } = this;
    const { unit, to, phase, wayBack } = this.state;
    const [source, target] = [host.hostnameOf(this.#from), host.hostnameOf(to)];
    if ((await this.#pinnedMachine()) !== to) throw obstacle;

    const oldData = phase === 'switching' ? await this.#retire() : this.state.oldData;
    if (wayBack !== undefined) await this.#loadAgain();
    await host.save({ phase: 'starting', wayBack: undefined, oldData });
    await this.keepLaunched();
    await this.addToError(`${unit} stays on ${target}, because ${messageOf(obstacle)}.`);
    await this.addToError(
      obstacle instanceof MachineAbsentError && obstacle.machine === to
        ? `${source} keeps the data from before the move. To see the way back: musterctl status`
        : `Once ${source} runs and is not cordoned, move it back with its data: ${dataOperationCommand(this.state, source)}`,
    );
    if (wayBack !== undefined)
      await this.orWarn('the old data may keep their names', () => this.#retire());
    return true;
  }

  async #finishMoveBack(): Promise<boolean> {
    const { host } = this;
    const { unit, to, paths, launched } = this.state;
    const [source, target] = [host.hostnameOf(this.#from), host.hostnameOf(to)];

    if (launched.length > 0) await host.say(`Starting ${launched.join(', ')} on ${source} again`);
    await this.#loadAgain();
    await this.writeState(launched, 'launched');
    await this.addToError(`${unit} is back on ${source}, and no write was lost.`);
    await this.orWarn(`the unused copy keeps its name on ${target}`, async () => {
      const kept = linesOf(await (await this.machine(to)).run('retire', paths));
      for (const path of paths) {
        const name = kept.includes(path) ? path : `${path}.moved-${this.state.id}`;
        await host.say(`The unused copy stays in ${target}:${name} until you remove it.`);
      }
    });
    return true;
  }

  /** Mirrors the move: the old data get their names back before the pin changes. */
  async #moveBack(): Promise<void> {
    const { host } = this;
    const { unit, to, paths, original, wayBack } = this.state;
    if (wayBack === 'done') return;
    if (original === undefined)
      throw new CommandFailedError('the move has no record of its old data');

    await host.cluster.awaitMove(unit, 0);
    if (await this.#hasArrived()) {
      // The first check spares units that have written a needless stop.
      await this.assertUnwritten();
      const source = await this.machine(this.#from);
      await source.run('assert-kept', paths);

      await host.say(`Stopping ${this.state.units.join(', ')} to go back to ${source.hostname}`);
      const unchangedSince = await this.stopUnits(to);
      await this.assertUnwritten();

      await host.save({ phase: 'reverting', wayBack: 'begun' });
      await source.run('put-back', paths);
      const { revision } = await host.cluster.moveUnit(unit, this.#from, {
        leaveData: true,
        unchangedSince,
      });
      const failure = await host.cluster.awaitMove(unit, revision);
      if (await this.#hasArrived())
        throw new CommandFailedError(failure ?? 'it has not moved back');
    } else if (this.state.wayBack === undefined) throw new CommandFailedError(movedElsewhereText);

    await host.save({ wayBack: 'done', oldData: [] });
  }

  async #copyAndMove(): Promise<void> {
    const { host } = this;
    const { unit, to } = this.state;
    const machines = { source: await this.machine(this.#from), target: await this.machine(to) };
    if (this.state.phase === 'stopped') await this.#awaitEarlierStop();
    const { directories } = await this.#copyWhileRunning(machines);
    await this.countAttempt();
    const unchangedSince = await this.#planAndStop(directories);
    await this.#copyAndVerify(machines, directories);
    const markers = linesOf(await machines.source.run('list-markers', this.state.units));
    if (markers.length > 0) await machines.target.run('copy-markers', markers);
    const fingerprints = await this.takeFingerprints(directories);
    await this.beginSwitch({ fingerprints, stopRevision: unchangedSince });

    await host.say(`Moving ${this.state.units.join(', ')} to ${machines.target.hostname}`);
    const { revision } = await host.cluster
      .moveUnit(unit, to, { leaveData: true, unchangedSince })
      .catch(async (error: unknown) => {
        if (refusalCodes.includes(errorCodeOf(error))) await host.save({ phase: 'stopped' });
        throw error;
      });
    const failure = await host.cluster.awaitMove(unit, revision);
    if (await this.#hasArrived()) return;
    await host.save({ phase: 'stopped' });
    const why = failure ?? 'its units or machines have changed';
    throw new CommandFailedError(escapeControls(`${unit} has not moved: ${why}`));
  }

  /** An interrupted attempt may still be stopping units, and the plan refuses units that are changing. */
  async #awaitEarlierStop(): Promise<void> {
    const { cluster } = this.host;
    for (const name of this.state.units) {
      if ((await cluster.unit(name))?.desiredState === 'loaded')
        await cluster.awaitUnits([name], 'loaded', 0);
    }
  }

  async #copyWhileRunning(machines: Machines): Promise<DataMovePlanBody> {
    const { source, target } = machines;
    const { host } = this;
    const signal = host.canceled;
    const plan = await this.#plan();
    const { paths, images, kib, apparentKib } = await locate(source, plan.directories);
    if (paths.length === 0) {
      const missing = `${source.hostname} has no ${plan.directories.join(' or ')}`;
      throw new CommandFailedError(`${missing}: if there are no data, use --without-data`);
    }
    await host.save({ paths });
    for (const { path, bytes } of images)
      await target.run('stage-image', [path, `${bytes}`], signal);
    await target.run('stage', [`${kib}`, ...paths], signal);
    await target.run('assert-vacant', plan.directories, signal);
    await this.#warnOfSideEffects(plan, source.hostname);
    await host.say(
      `Copying ${paths.join(', ')} (${formatBytes(kib * 1024)}) to ${target.hostname}`,
    );
    if (apparentKib - kib > notableHolesKib) {
      const apparent = formatBytes(apparentKib * 1024);
      await host.say(
        `The files have ${apparent} with their holes, all read while the units are stopped`,
      );
    }
    await this.#copy(machines, { isLive: true, comparesContent: false, signal });
    await target.run('release', plan.units, signal);
    await target.run('sync', paths, signal);
    return plan;
  }

  async #warnOfSideEffects({ units, runAgain }: DataMovePlanBody, source: string): Promise<void> {
    const { host } = this;
    for (const job of runAgain)
      await host.say(`warning: ${job} has finished, and will run again; Once=yes prevents that`);
    for (const name of units) {
      const file = (await host.cluster.unit(name)) ?? { options: [] };
      for (const logs of optionValues(file, 'Service', 'LogsDirectory'))
        await host.say(
          `warning: LogsDirectory=${logs} of ${name} is not copied, and stays on ${source}`,
        );
    }
  }

  /** Stops the units and their runs. @returns the etcd revision of the stop */
  async #planAndStop(directories: readonly string[]): Promise<number> {
    const { units, ...plan } = await this.#plan();
    if (plan.directories.join() !== directories.join())
      throw new CommandFailedError(changedDirectoriesText);
    const before = this.state.launched.filter((unit) => units.includes(unit));
    const launched = [...new Set([...before, ...plan.launched])];
    await this.host.save({ phase: 'stopped', units, launched });
    await this.host.say(`Stopping ${units.join(', ')}`);
    return this.stopUnits(this.#from);
  }

  async #copyAndVerify(machines: Machines, directories: readonly string[]): Promise<void> {
    const { source, target } = machines;
    const { paths } = this.state;
    const signal = this.host.canceled;
    // A job that had never run may have created its directory since.
    if (
      paths.length < directories.length &&
      (await locate(source, directories)).paths.length > paths.length
    )
      throw new CommandFailedError(changedDirectoriesText);
    await source.run('remember', paths, signal);
    // The second round finds changes that left a file's size and time alone, and broken hard links.
    for (const comparesContent of [false, true]) {
      await this.host.say(
        comparesContent ? 'Comparing the content of all files' : 'Copying the last changes',
      );
      if (comparesContent) await target.run('unlink-staged', paths, signal);
      await this.#copy(machines, { isLive: false, comparesContent, signal });
      await this.host.say('Verifying the copy');
      const [original, copy] = await allOrThrow([
        source.run('digest', paths, signal),
        target.run('digest-staged', paths, signal),
      ]);
      if (original !== copy) continue;
      await allOrThrow([source.run('assert-unchanged', paths), target.run('install', paths)]);
      return;
    }
    throw new CommandFailedError(`the copy differs: stop whatever writes to ${paths.join(', ')}`);
  }

  async #copy({ source, target }: Machines, options: Omit<CopyOptions, 'onBytes'>): Promise<void> {
    let sent = 0;
    const onBytes = (bytes: number): void => {
      sent += bytes;
      this.host.showBytes(sent);
    };
    for (const path of this.state.paths) {
      await this.host.assertInCharge();
      await source.steps.copyTo(target.steps, path, { ...options, onBytes });
    }
  }

  /**
   * Renames the old directories, so that no unit can return to them once the copy has run. The copy
   * is verified, so neither a lost machine nor a read-only disk keeps the units down.
   * @returns the paths of the old data
   */
  async #retire(): Promise<readonly string[]> {
    const { id, paths } = this.state;
    try {
      const source = await this.machine(this.#from);
      const kept = linesOf(await source.run('retire', paths));
      for (const path of kept)
        await this.host.say(
          escapeControls(
            `warning: ${source.hostname} cannot rename ${path}, so the old data keep that name`,
          ),
        );
      return paths.map((path) => (kept.includes(path) ? path : `${path}.moved-${id}`));
    } catch (error) {
      if (!(error instanceof MachineAbsentError)) throw error;
      await this.host.say(`warning: ${error.message}, so its old data may keep their names`);
      return paths;
    }
  }

  /** Returns null unless the units are pinned to exactly one machine. */
  async #pinnedMachine(): Promise<string | null> {
    const names = [this.state.unit, ...this.state.units];
    const pins = (await this.host.cluster.pins()).filter(({ unit }) => names.includes(unit));
    const [machine = null, other] = new Set(pins.map((pin) => pin.machine));
    return other === undefined ? machine : null;
  }

  /** Tells by the pins whether the units have moved. @throws if they are on neither machine */
  async #hasArrived(): Promise<boolean> {
    const machine = await this.#pinnedMachine();
    if (machine !== this.#from && machine !== this.state.to)
      throw new CommandFailedError(movedElsewhereText);
    return machine === this.state.to;
  }

  async #plan(): Promise<DataMovePlanBody> {
    const { unit, to } = this.state;
    const plan = await this.host.cluster.dataMovePlan(unit, to);
    if (plan.from === this.#from) return plan;
    throw new CommandFailedError(`${unit} was moved meanwhile`);
  }
}

/**
 * Returns the real paths of those state directories that exist on a machine, and their total size:
 * on disk, and with the holes of sparse files.
 */
async function locate(machine: LockedMachine<DataMoveStep>, directories: readonly string[]) {
  const output = await machine.run('locate', directories);
  const found = [...output.matchAll(/(\d+)\t(\d+)\t(\d+)\t(.+)/g)];
  const total = (column: number): number =>
    found.reduce((sum, row) => sum + Number(row[column]), 0);
  const own = found
    .map(([, , , bytes, path = '']) => ({ path, bytes: Number(bytes) }))
    .filter(({ path }) => directories.includes(publicStatePath(path)));
  const images = own.filter(({ bytes }) => bytes > 0);
  return { paths: own.map(({ path }) => path), images, kib: total(1), apparentKib: total(2) };
}

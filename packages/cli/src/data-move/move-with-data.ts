import { ApiError } from '@muster/client';
import type { ApiClient } from '@muster/client';
import { escapeControls, isTriggerUnit, messageOf, optionValues } from '@muster/core';
import type { DataMovePlanBody } from '@muster/protocol';
import { CommandFailedError } from '../args/errors.ts';
import type { CommandContext } from '../connection/context.ts';
import { TransferProgress } from '../files/transfer-progress.ts';
import { formatByteSize } from '../output/plain-text.ts';
import { pollOperationOrThrow } from '../progress/poll-operation.ts';
import { runInterruptibly } from '../progress/until-interrupted.ts';
import { waitForMove } from '../progress/wait-for-move.ts';
import { dataMoveHelperName, readDataMoveRecord, writeDataMoveRecord } from './helper-unit.ts';
import type { DataMoveRecord } from './helper-unit.ts';
import { allOrThrow, DataStepRunner } from './step-runner.ts';
import { dataMoveScript } from '@muster/data';
import { awaitUnitState, writeUnitState } from './unit-states.ts';

interface DataMoveRequest {
  readonly name: string;
  readonly machine: string;
  readonly nameOf: (id: string) => string;
  /** The value of --timeout. It limits each wait for the cluster, but not the copying. */
  readonly timeout?: number;
}

type Machines = Readonly<Record<'source' | 'target', DataStepRunner>>;

const helperLoadSeconds = 60;
const notableHolesKib = 64 * 1024;
const changedDirectoriesText = 'the state directories have changed meanwhile: try again';

/**
 * Moves a sticky unit with its state directories, or finishes such a move. The copy is verified and
 * in place before the pin changes, and the pin alone decides on which machine the units start.
 * @returns the units that have moved, and the old directories. Null if the unit is there already.
 */
export async function moveWithData(
  context: CommandContext,
  request: DataMoveRequest,
): Promise<{ readonly units: readonly string[]; readonly oldData: readonly string[] } | null> {
  const { name, machine, nameOf } = request;
  const client = context.connect();
  const helper = dataMoveHelperName(name);
  const stored = await readDataMoveRecord(client, helper);
  if (stored !== null && stored.to !== machine)
    throw new CommandFailedError(unfinishedText(name, stored, nameOf));
  // The move goes on if the terminal is lost, because the units may be stopped at that moment.
  process.on('SIGHUP', () => {});
  let record = stored;
  if (record === null) {
    const { from } = await client.dataMovePlan(name, machine);
    if (from === machine) return null;
    const id = new Date().toISOString().replace(/[-:]|\.\d+/g, '');
    record = { id, from, to: machine, units: [], launched: [], paths: [] };
    await writeDataMoveRecord(client, helper, record, false);
  }
  const { id, from, units, paths } = await new DataMove(context, request, record).run(!stored);
  return { units, oldData: paths.map((path) => `${nameOf(from)}:${path}.moved-${id}`) };
}

function unfinishedText(name: string, record: DataMoveRecord, nameOf: (id: string) => string) {
  const start =
    record.launched.length === 0 ? '' : `; musterctl start ${record.launched.join(' ')}`;
  return [
    `the move of ${name} is unfinished`,
    `To finish it: musterctl move --with-data ${name} ${nameOf(record.to)}`,
    `To end it as it is: musterctl destroy ${dataMoveHelperName(name)}${start}`,
    'The units then stay where musterctl list-units shows them, and no copy is removed.',
  ]
    .map(escapeControls)
    .join('\n  ');
}

/** Returns a text such as `LogsDirectory=db of db.service` for each such line of these units. */
async function logsDirectoriesOf(client: ApiClient, names: readonly string[]): Promise<string[]> {
  const units = await Promise.all(names.map((name) => client.unit(name)));
  return units
    .filter((unit) => unit !== null)
    .flatMap((unit) =>
      optionValues(unit, 'Service', 'LogsDirectory').map(
        (value) => `LogsDirectory=${value} of ${unit.name}`,
      ),
    );
}

class DataMove {
  readonly #context: CommandContext;
  readonly #client: ApiClient;
  readonly #request: DataMoveRequest;
  readonly #helper: string;
  #record: DataMoveRecord;
  #hasHelper = true;

  constructor(context: CommandContext, request: DataMoveRequest, record: DataMoveRecord) {
    this.#context = context;
    this.#client = context.connect();
    this.#request = request;
    this.#helper = dataMoveHelperName(request.name);
    this.#record = record;
  }

  async run(isNew: boolean): Promise<DataMoveRecord> {
    const { name, nameOf } = this.#request;
    const unlocks: (() => void)[] = [];
    try {
      const machines = await this.#lockMachines(unlocks).catch(async (error: unknown) => {
        const left = isNew ? await readDataMoveRecord(this.#client, this.#helper) : null;
        if (left?.units.length === 0) await this.#removeHelper();
        throw error;
      });
      // Another musterctl may have continued the move while this one waited for the locks.
      const current = await readDataMoveRecord(this.#client, this.#helper);
      this.#hasHelper = current?.id === this.#record.id;
      if (current === null || !this.#hasHelper)
        throw new CommandFailedError('another musterctl has ended this move: try again');
      this.#record = current;
      await this.#awaitMove(0);
      if (!(await this.#hasArrived())) await this.#copyAndMove(machines);
      else await machines.target.run('assert-installed', this.#record.paths);
      await this.#finish(machines);
      return this.#record;
    } catch (error) {
      const text = unfinishedText(name, this.#record, nameOf);
      if (this.#hasHelper) this.#context.terminal.printError(`warning: ${text}`);
      throw error;
    } finally {
      for (const unlock of unlocks) unlock();
    }
  }

  async #lockMachines(unlocks: (() => void)[]): Promise<Machines> {
    const { id, from, to } = this.#record;
    const loaded = new Set<string>();
    await pollOperationOrThrow({
      revision: 0,
      timeout: this.#request.timeout ?? helperLoadSeconds,
      terminal: this.#context.terminal,
      ask: async () => (await this.#client.unit(this.#helper)) ?? { revision: 0, states: [] },
      isOver: ({ states }) => {
        for (const each of states) if (each.problem === null) loaded.add(each.machine);
        return loaded.has(from) && loaded.has(to);
      },
      timedOut: () =>
        `${this.#request.nameOf(loaded.has(from) ? to : from)} does not load ${this.#helper}: see musterctl status`,
      goesOn: 'nothing was changed',
    });
    const lock = async (machine: string): Promise<DataStepRunner> => {
      const place = await this.#client.runPlace(this.#helper, machine);
      const runner = new DataStepRunner(this.#client, place, dataMoveScript, id);
      unlocks.push(await runner.lock());
      return runner;
    };
    return { source: await lock(from), target: await lock(to) };
  }

  async #copyAndMove(machines: Machines): Promise<void> {
    const { name, machine } = this.#request;
    let unchangedSince = 0;
    try {
      await runInterruptibly(async (signal) => {
        const { directories } = await this.#copyWhileRunning(machines, signal);
        unchangedSince = await this.#stopUnits(directories);
        await this.#copyAndVerify(machines, directories, signal);
      });
    } catch (error) {
      return this.#giveUp(machines, error);
    }
    this.#say(`Moving ${this.#record.units.join(', ')} to ${machines.target.hostname}`);
    // Unless it is refused, the request may take effect even after an error, so the copy must stay.
    const { revision } = await this.#client
      .moveUnit(name, machine, { leaveData: true, unchangedSince })
      .catch((error: unknown) => {
        if (error instanceof ApiError && error.status < 500) return this.#giveUp(machines, error);
        throw error;
      });
    const failure = (await this.#awaitMove(revision)) ?? 'its units or machines have changed';
    if (await this.#hasArrived()) return;
    const why = escapeControls(`${name} has not moved: ${failure}`);
    await this.#giveUp(machines, new CommandFailedError(why));
  }

  async #copyWhileRunning(machines: Machines, signal: AbortSignal): Promise<DataMovePlanBody> {
    const { source, target } = machines;
    const plan = await this.#plan();
    const { paths, images, kib, apparentKib } = await source.locate(plan.directories);
    if (paths.length === 0) {
      const missing = `${source.hostname} has no ${plan.directories.join(' or ')}`;
      throw new CommandFailedError(`${missing}: without data, leave out --with-data`);
    }
    this.#record = { ...this.#record, paths };
    for (const { path, bytes } of images)
      await target.run('stage-image', [path, `${bytes}`], signal);
    await target.run('stage', [`${kib}`, ...paths], signal);
    await target.run('assert-vacant', plan.directories, signal);
    for (const job of plan.runAgain)
      this.#say(`warning: ${job} has finished, and will run again; Once=yes prevents that`);
    for (const logs of await logsDirectoriesOf(this.#client, plan.units))
      this.#say(`warning: ${logs} is not copied, and stays on ${source.hostname}`);
    const size = formatByteSize(kib * 1024);
    this.#say(`Copying ${paths.join(', ')} (${size}) to ${target.hostname}`);
    if (apparentKib - kib > notableHolesKib) {
      const apparent = formatByteSize(apparentKib * 1024);
      this.#say(
        `The files have ${apparent} with their holes, all read while the units are stopped`,
      );
    }
    await this.#copy(machines, { isLive: true, comparesContent: false, signal });
    await target.run('release', plan.units, signal);
    await target.run('sync', paths, signal);
    return plan;
  }

  /** Stops the units and their runs. @returns the etcd revision of the stop */
  async #stopUnits(directories: readonly string[]): Promise<number> {
    const { units, ...plan } = await this.#plan();
    if (plan.directories.join() !== directories.join())
      throw new CommandFailedError(changedDirectoriesText);
    const before = this.#record.launched.filter((unit) => units.includes(unit));
    const launched = [...new Set([...before, ...plan.launched])];
    this.#record = { ...this.#record, units, launched };
    await writeDataMoveRecord(this.#client, this.#helper, this.#record, true);
    this.#say(`Stopping ${units.join(', ')}`);
    // Sockets and timers stop first, or they could start their services again.
    await this.#stop(units.filter(isTriggerUnit));
    const revision = await this.#stop(units);
    const stops = units.map((unit) => this.#client.stopRuns(unit, this.#record.from));
    const [failed] = (await Promise.all(stops)).flatMap((each) => each.failed);
    if (failed === undefined) return revision;
    throw new CommandFailedError(escapeControls(`cannot stop the runs: ${failed.reason}`));
  }

  async #copyAndVerify(
    machines: Machines,
    directories: readonly string[],
    signal: AbortSignal,
  ): Promise<void> {
    const { source, target } = machines;
    const { paths } = this.#record;
    // A job that had never run may have created its directory since.
    if (
      paths.length < directories.length &&
      (await source.locate(directories)).paths.length > paths.length
    )
      throw new CommandFailedError(changedDirectoriesText);
    await source.run('remember', paths, signal);
    // The second round finds changes that left a file's size and time alone, and broken hard links.
    for (const comparesContent of [false, true]) {
      this.#say(
        comparesContent ? 'Comparing the content of all files' : 'Copying the last changes',
      );
      if (comparesContent) await target.run('unlink-staged', paths, signal);
      await this.#copy(machines, { isLive: false, comparesContent, signal });
      this.#say('Verifying the copy');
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

  async #copy(
    { source, target }: Machines,
    options: { isLive: boolean; comparesContent: boolean; signal: AbortSignal },
  ): Promise<void> {
    const progress = new TransferProgress(this.#context.terminal);
    let sent = 0;
    const onBytes = (bytes: number): void => {
      sent += bytes;
      if (progress.isDue) progress.show(`${formatByteSize(sent)} sent to ${target.hostname}`);
    };
    for (const path of this.#record.paths)
      await source.copyTo(target, path, { ...options, onBytes }).finally(() => progress.close());
  }

  /** Renames the old directories first, so that no unit can return to them once the copy has run. */
  async #finish({ source, target }: Machines): Promise<void> {
    const { launched, paths } = this.#record;
    await source.run('retire', paths);
    if (launched.length > 0) this.#say(`Starting ${launched.join(', ')} on ${target.hostname}`);
    const revision = await writeUnitState(this.#client, launched, 'launched');
    await target.run('clean', paths);
    await this.#removeHelper();
    await this.#awaitState(launched, 'launched', revision).catch((error: unknown) => {
      const back = `musterctl move --with-data ${this.#request.name} ${source.hostname}`;
      this.#say(`The data are on ${target.hostname} now. To take them back: ${back}`);
      throw error;
    });
  }

  /** Starts the units on their old machine, and removes the copy. The pin must not be changing. */
  async #giveUp({ source, target }: Machines, cause: unknown): Promise<never> {
    const { launched, paths } = this.#record;
    try {
      if (launched.length > 0)
        this.#say(`Starting ${launched.join(', ')} on ${source.hostname} again`);
      const revision = await writeUnitState(this.#client, launched, 'launched');
      await target.run('discard', paths);
      await this.#removeHelper();
      await this.#awaitState(launched, 'launched', revision);
    } catch (error) {
      this.#context.terminal.printError(`warning: ${messageOf(error)}`);
    }
    throw cause;
  }

  /** Tells by the pins whether the units have moved. @throws if they are on neither machine */
  async #hasArrived(): Promise<boolean> {
    const { from, to, units } = this.#record;
    const pins = (await this.#client.pins()).filter(({ unit }) => units.includes(unit));
    if (pins.every(({ machine }) => machine === from)) return false;
    if (pins.every(({ machine }) => machine === to)) return true;
    throw new CommandFailedError(
      'the units were moved elsewhere meanwhile: see musterctl list-units',
    );
  }

  async #plan(): Promise<DataMovePlanBody> {
    const plan = await this.#client.dataMovePlan(this.#request.name, this.#record.to);
    if (plan.from === this.#record.from) return plan;
    throw new CommandFailedError(`${this.#request.name} was moved meanwhile`);
  }

  #awaitMove(revision: number): Promise<string | undefined> {
    const { name, timeout } = this.#request;
    return waitForMove(this.#client, name, { revision, timeout, terminal: this.#context.terminal });
  }

  async #stop(units: readonly string[]): Promise<number> {
    const revision = await writeUnitState(this.#client, units, 'loaded');
    await this.#awaitState(units, 'loaded', revision);
    return revision;
  }

  #awaitState(units: readonly string[], until: 'loaded' | 'launched', afterRevision: number) {
    return awaitUnitState(this.#context, this.#request, { units, until, afterRevision });
  }

  async #removeHelper(): Promise<void> {
    await this.#client.destroyUnits([this.#helper]);
    this.#hasHelper = false;
  }

  #say(line: string): void {
    this.#context.terminal.printError(escapeControls(line));
  }
}

import type { ApiClient } from '@muster/client';
import { escapeControls, messageOf, publicStatePath } from '@muster/core';
import type { DesiredState, DiskImage } from '@muster/core';
import type { DataRestorePlanBody } from '@muster/protocol';
import { CommandFailedError, InterruptedError } from '../args/errors.ts';
import type { CommandContext } from '../connection/context.ts';
import { DataStepRunner } from '../data-move/step-runner.ts';
import { awaitUnitState, writeUnitState } from '../data-move/unit-states.ts';
import { TransferProgress } from '../files/transfer-progress.ts';
import type { DataBackup } from '../output/backup-lines.ts';
import { confirm } from '../output/confirm.ts';
import type { ConfirmOptions } from '../output/confirm.ts';
import { formatByteSize } from '../output/plain-text.ts';
import { ageText } from '../output/time-text.ts';
import { runInterruptibly } from '../progress/until-interrupted.ts';
import { dataHelperName, readDataRestoreRecord, writeDataRestoreRecord } from './helper-unit.ts';
import type { DataRestoreRecord } from './helper-unit.ts';
import { chooseSnapshot, parseSnapshots } from './snapshots.ts';
import type { DataSnapshot } from './snapshots.ts';
import { dataRestoreScript } from '@muster/data';

interface DataRestoreRequest extends ConfirmOptions {
  readonly backup: DataBackup;
  readonly machine: string | undefined;
  /** The beginning of a snapshot's id, or `empty`. */
  readonly snapshot: string | undefined;
  /** The value of --timeout. It limits each wait for the cluster, but not the download. */
  readonly timeout?: number;
}

/** A directory with its path in the snapshot and on the machine, and the size of its image or 0. */
type RestoredDirectory = DiskImage & { readonly saved: string };

/**
 * Restores the data of a unit and of those that share its machine, or finishes such a restore.
 * Nothing stops before the data are downloaded. From then until they are complete, the machine
 * refuses to start the units.
 * @returns the host name of the machine
 */
export async function restoreData(
  context: CommandContext,
  request: DataRestoreRequest,
): Promise<string> {
  const client = context.connect();
  const { backup } = request;
  const helper = dataHelperName(backup.unit);
  const stored = await readDataRestoreRecord(client, helper);
  if (stored?.snapshot === 'empty' && request.snapshot === undefined)
    throw new CommandFailedError(
      'an empty start is unfinished: say --empty again, or choose a --snapshot',
    );
  // An attempt that has stopped nothing does not decide the machine.
  const present = stored?.snapshot === undefined ? [] : await client.machines();
  const begunOn = present.find(({ id }) => id === stored?.machine)?.id;
  const plan = await client.dataRestorePlan(backup.unit, request.machine ?? begunOn);
  const { machine } = plan;
  const moved = { launched: [], loaded: [], ...stored, machine, isInstalled: false };
  const afterRevision =
    stored?.machine === machine ? 0 : await writeDataRestoreRecord(client, helper, backup, moved);
  await awaitUnitState(
    context,
    { timeout: 60, ...request },
    { units: [helper], until: 'loaded', afterRevision },
  );
  const id = new Date().toISOString().replace(/[-:]|\.\d+/g, '');
  const place = await client.runPlace(helper, machine);
  const runner = new DataStepRunner(client, place, dataRestoreScript, id);
  const unlock = await runner.lock();
  try {
    // Another musterctl may have continued the restore while this one waited for the lock.
    const record = await readDataRestoreRecord(client, helper);
    if (record?.machine !== machine)
      throw new CommandFailedError(
        'another musterctl has ended this restore: see musterctl status',
      );
    await new DataRestore(context, request, { runner, plan, record }).run();
    return runner.hostname;
  } finally {
    unlock();
  }
}

class DataRestore {
  readonly #context: CommandContext;
  readonly #client: ApiClient;
  readonly #request: DataRestoreRequest;
  readonly #unit: string;
  readonly #runner: DataStepRunner;
  #plan: DataRestorePlanBody;
  #record: DataRestoreRecord;

  constructor(
    context: CommandContext,
    request: DataRestoreRequest,
    start: { runner: DataStepRunner; plan: DataRestorePlanBody; record: DataRestoreRecord },
  ) {
    this.#context = context;
    this.#client = context.connect();
    this.#request = request;
    this.#unit = request.backup.unit;
    this.#runner = start.runner;
    this.#plan = start.plan;
    this.#record = start.record;
  }

  async run(): Promise<void> {
    const { isInstalled = false, snapshot = '' } = this.#record;
    let afterRevision: number;
    try {
      if (!isInstalled || !snapshot.startsWith(this.#request.snapshot ?? '')) await this.#replace();
      else
        this.#say('An interrupted restore has installed the data. Only that one is finished now.');
      await this.#runner.run('release', this.#services());
      const { launched } = this.#record;
      if (!launched.includes(this.#unit))
        this.#say(`${this.#unit} was not launched, and stays so.`);
      if (launched.length > 0) this.#say(`Starting ${launched.join(', ')}`);
      afterRevision = await writeUnitState(this.#client, launched, 'launched');
      await this.#client.destroyUnits([dataHelperName(this.#unit)]);
    } catch (error) {
      await this.#giveUp().catch((second: unknown) => this.#say(`warning: ${messageOf(second)}`));
      // Unlike other interrupted waits, this one does not go on in the cluster.
      throw error instanceof InterruptedError ? new InterruptedError('interrupted') : error;
    }
    const wait = { units: this.#record.launched, until: 'launched', afterRevision } as const;
    await awaitUnitState(this.#context, this.#request, wait);
  }

  async #giveUp(): Promise<void> {
    const hasStopped = this.#record.snapshot !== undefined;
    if (hasStopped)
      this.#say(
        `warning: the units stay stopped until "musterctl data restore ${this.#unit}" succeeds`,
      );
    await this.#runner.run('discard', this.#plan.directories);
    if (!hasStopped) await this.#client.destroyUnits([dataHelperName(this.#unit)]);
  }

  async #replace(): Promise<void> {
    const runner = this.#runner;
    const id = this.#request.snapshot ?? this.#record.snapshot;
    const snapshot = id === 'empty' ? null : await this.#findSnapshot(id);
    const directories = snapshot === null ? [] : this.#directoriesIn(snapshot);
    const paths = snapshot === null ? this.#plan.directories : directories.map(({ path }) => path);
    const what = snapshot === null ? 'without data' : 'with these data';
    const question = `Stop ${this.#unit}, and put it on ${runner.hostname} ${what}?`;
    await confirm(this.#context.terminal, this.#request, question);
    // The restore goes on if the terminal is lost, because the units may be stopped at that moment.
    process.on('SIGHUP', () => {});
    await runner.run('prepare', [`${Math.ceil((snapshot?.bytes ?? 0) / 1024)}`, ...paths]);
    if (snapshot !== null) await this.#download(snapshot, directories);
    await this.#stopUnits(snapshot?.id ?? 'empty');
    for (const old of (await runner.run('set-aside', paths)).match(/.+/g) ?? [])
      this.#say(`The old data stay in ${runner.hostname}:${old} until you remove them.`);
    if (snapshot !== null) await runner.run('install', paths);
    await this.#loadUnits();
    if (snapshot?.method === 'dump') await this.#loadDump();
    await this.#save({ isInstalled: true });
  }

  async #findSnapshot(id: string | undefined): Promise<DataSnapshot> {
    const unit = this.#unit;
    const all = parseSnapshots(await this.#runner.run('snapshots', [unit]));
    const chosen = chooseSnapshot(all, { unit, id, cluster: (await this.#client.cluster()).id });
    const describe = (each: DataSnapshot): string =>
      `${each.id.slice(0, 8)} from ${ageText(each.at, Date.now())} ago, with ${formatByteSize(each.bytes)}`;
    this.#say(`The snapshot is ${describe(chosen)}.`);
    const earlier = all.findLast(({ series, at }) => series !== chosen.series && at < chosen.at);
    if (id === undefined && earlier !== undefined)
      this.#say(`The last one before a move, restore or empty start is ${describe(earlier)}.`);
    if (chosen.method === 'live')
      this.#say('warning: its files were copied while they could change, and may be inconsistent');
    if (chosen.method === 'dump' && this.#plan.restoreCommand === null)
      throw new CommandFailedError(
        `it has a dump: give ${unit} its BackupCommand= and RestoreCommand= again`,
      );
    return chosen;
  }

  #directoriesIn(snapshot: DataSnapshot): RestoredDirectory[] {
    const { directories, images, omitted } = this.#plan;
    const saved = snapshot.paths.map(publicStatePath);
    const lacking = directories.filter((path) => !saved.includes(path));
    const unused = saved.filter((path) => !directories.includes(path));
    if (lacking.length > 0 && unused.length > 0)
      throw new CommandFailedError(
        escapeControls(
          `it has ${unused.join(', ')}, but the units use ${lacking.join(', ')}: apply the old names first`,
        ),
      );
    for (const path of [...lacking, ...omitted]) this.#say(`warning: it does not contain ${path}`);
    return snapshot.paths
      .filter((path) => directories.includes(publicStatePath(path)))
      .map((path) => {
        const image = images.find((each) => publicStatePath(each.path) === publicStatePath(path));
        return { saved: path, path, bytes: 0, ...image };
      });
  }

  async #download({ id }: DataSnapshot, directories: readonly RestoredDirectory[]): Promise<void> {
    await runInterruptibly(async (signal) => {
      for (const { saved, path, bytes } of directories) {
        this.#say(`Downloading ${path} to ${this.#runner.hostname}`);
        const progress = new TransferProgress(this.#context.terminal);
        const onOutput = (kib: string): void => {
          if (progress.isDue) progress.show(`${formatByteSize(parseInt(kib) * 1024)} written`);
        };
        await this.#runner
          .run('download', [this.#unit, id, saved, path, `${bytes}`], signal, onOutput)
          .finally(() => progress.close());
      }
    });
  }

  /** Unloads the units, because only then can their pins change without the old machine. */
  async #stopUnits(snapshot: string): Promise<void> {
    const plan = await this.#client.dataRestorePlan(this.#unit, this.#plan.machine);
    if (plan.directories.join() !== this.#plan.directories.join())
      throw new CommandFailedError('the directories have changed meanwhile: try again');
    this.#plan = plan;
    const having = (state: 'launched' | 'loaded'): string[] =>
      plan.units.filter((unit) => [...plan[state], ...this.#record[state]].includes(unit));
    const launched = having('launched');
    const loaded = having('loaded').filter((unit) => !launched.includes(unit));
    await this.#save({ snapshot, launched, loaded, isInstalled: false });
    if (plan.from !== null) {
      if (plan.from.id !== plan.machine)
        this.#say(
          `The newer data stay on ${plan.from.hostname}, in ${plan.directories.join(', ')}.`,
        );
      this.#say(`Stopping ${plan.units.join(', ')}`);
      await this.#setState(plan.units, 'inactive');
    } else await writeUnitState(this.#client, plan.units, 'inactive');
    await this.#runner.run('guard', this.#services());
    for (const unit of this.#services()) {
      const [failed] = (await this.#client.stopRuns(unit, plan.machine)).failed;
      if (failed)
        throw new CommandFailedError(escapeControls(`cannot stop the runs: ${failed.reason}`));
    }
  }

  async #loadUnits(): Promise<void> {
    const { sticky, machine } = this.#plan;
    for (const unit of sticky) {
      const { result } = await this.#client.moveUnit(unit, machine, { leaveData: true });
      if (result === 'begun')
        throw new CommandFailedError(`${unit} was loaded meanwhile: try again`);
    }
    const { launched, loaded } = this.#record;
    await this.#setState([...new Set([this.#unit, ...launched, ...loaded])], 'loaded');
  }

  async #loadDump(): Promise<void> {
    const { machine, restoreCommand } = this.#plan;
    this.#say('Running RestoreCommand=');
    const place = await this.#client.runPlace(this.#unit, machine);
    // A container's entrypoint might ignore the command and still succeed, so the shell confirms it.
    const script = 'sh -ec "$2" </dev/null >&2 && echo "$1-done"';
    const runner = new DataStepRunner(this.#client, place, script, 'restore', 'sh');
    if (!(await runner.run(restoreCommand ?? 'false', [])).includes('restore-done'))
      throw new CommandFailedError("the container's entrypoint has not run RestoreCommand=");
  }

  #services(): string[] {
    return this.#plan.units.filter((unit) => unit.endsWith('.service'));
  }

  async #save(changes: Partial<DataRestoreRecord>): Promise<void> {
    this.#record = { ...this.#record, ...changes };
    const { backup } = this.#request;
    await writeDataRestoreRecord(this.#client, dataHelperName(this.#unit), backup, this.#record);
  }

  async #setState(units: readonly string[], until: DesiredState): Promise<void> {
    const afterRevision = await writeUnitState(this.#client, units, until);
    await awaitUnitState(this.#context, this.#request, { units, until, afterRevision });
  }

  #say(line: string): void {
    this.#context.terminal.printError(escapeControls(line));
  }
}

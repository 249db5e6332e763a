import type { Systemd } from '@muster/core/interfaces/systemd';
import { StoreUnavailableError } from '@muster/core/runtime/errors';
import {
  adaptFileChanges,
  dependsOnOtherUnits,
  mayNeedOtherSteps,
} from '../decide/file-changes.ts';
import type { TasksByReadiness } from '../decide/hold-back.ts';
import type { MachineUnits } from '../decide/file-changes.ts';
import { isRunningOrChanging } from '../decide/predicates.ts';
import type { UnitFileReader, UnitInput } from '../decide/unit-task.ts';

/** Reads the unit files that `adaptFileChanges` needs, and keeps them while a change lasts. */
export class FileChangeAdapter {
  readonly #systemd: Pick<Systemd, 'dependents' | 'listUnits'>;
  /** The texts by hash. A file that etcd lacks is empty. */
  #files = new Map<string, string>();

  constructor(systemd: Pick<Systemd, 'dependents' | 'listUnits'>) {
    this.#systemd = systemd;
  }

  /** If the files cannot be read, the tasks that may need other steps are tried again later. */
  async sort(
    sorted: TasksByReadiness,
    { inputs: all, texts }: { inputs: readonly UnitInput[]; texts: UnitFileReader },
  ): Promise<TasksByReadiness> {
    const inputs = new Map(sorted.ready.length === 0 ? [] : all.map((each) => [each.unit, each]));
    const changing = sorted.ready.flatMap((task) => {
      const input = inputs.get(task.unit);
      return input !== undefined && mayNeedOtherSteps(task, input) ? { task, input } : [];
    });
    if (changing.length === 0) {
      this.#files = new Map();
      return sorted;
    }
    const machine = { inputs, files: this.#files };
    const own = changing.map(({ input }) => input);
    try {
      await this.#read(own, texts);
      if (own.some((input) => dependsOnOtherUnits(input, machine))) await this.#read(all, texts);
    } catch (cause) {
      const error = new StoreUnavailableError('cannot read unit files from etcd', { cause });
      const failed = changing.filter(({ task }) => task.job !== 'stop');
      const ready = sorted.ready.filter((each) => !failed.some(({ task }) => task === each));
      const errors = failed.map(({ task }) => ({ task, error }));
      return { ...sorted, ready, failed: [...sorted.failed, ...errors] };
    }
    const adapted = adaptFileChanges(sorted, machine);
    const stopped = adapted.ready.filter((task) => task.restartsLater).map(({ unit }) => unit);
    if (stopped.length === 0) return adapted;
    const neededByHost = await this.#neededByHost(stopped, machine);
    return adaptFileChanges(sorted, { ...machine, neededByHost });
  }

  async #neededByHost(units: readonly string[], { inputs }: MachineUnits) {
    const running = (await this.#systemd.listUnits()).filter(isRunningOrChanging);
    const ofHost = new Set(running.map(({ name }) => name)).difference(inputs);
    const needed = new Map<string, 'required' | 'bound'>();
    for (const [unit, { requiring, bound }] of await this.#systemd.dependents(units)) {
      if (bound.some((name) => ofHost.has(name))) needed.set(unit, 'bound');
      else if (requiring.some((name) => ofHost.has(name))) needed.set(unit, 'required');
    }
    return needed;
  }

  async #read(inputs: readonly UnitInput[], source: UnitFileReader): Promise<void> {
    const hashes = inputs.flatMap(({ fileHash, assignment }) => [fileHash, assignment?.hash]);
    const missing = [...new Set(hashes.flatMap((hash) => hash || [])).difference(this.#files)];
    if (missing.length === 0) return;
    const texts = await source.unitFiles(missing);
    for (const hash of missing) this.#files.set(hash, texts.get(hash) ?? '');
  }
}

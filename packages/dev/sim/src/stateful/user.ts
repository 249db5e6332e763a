import { planDataRestore } from '@muster/control/data/plan-data-restore';
import { requestDataOperation } from '@muster/control/data/request-operation';
import { forgetMachine } from '@muster/control/machines/write-losses';
import { applyProject } from '@muster/control/projects/apply-project';
import { writeUnits } from '@muster/control/units/write-units';
import { requestForMachine } from '../machine-requests.ts';
import type { Random } from '../random.ts';
import { drawFolder, edits, editService, programs, unitNameOf, unitOf } from './folder.ts';
import type { Folder, Program } from './folder.ts';
import type { StatefulRig } from './rig.ts';

/** Makes requests with the code of the API, and takes back each edit that is refused. */
export class User {
  readonly #rig: StatefulRig;
  readonly #random: Random;
  #folder: Folder;

  constructor(rig: StatefulRig, random: Random) {
    this.#rig = rig;
    this.#random = random;
    this.#folder = drawFolder(random);
  }

  async deploy(): Promise<void> {
    if (!(await this.#apply('first apply', this.#folder)))
      throw new Error('the first apply is refused');
  }

  async edit(): Promise<void> {
    const random = this.#random;
    const removed = programs.filter((each) => this.#folder[each].isRemoved);
    const program = random.pick([...programs, 'db', 'index', ...removed, ...removed] as const);
    const edit = random.weighted(edits);
    const { isRemoved, directory } = this.#folder[program];
    const folder = editService(this.#folder, program, edit, random);
    const kind = isRemoved
      ? 'bring back'
      : edit === 'rename' && directory === '%p'
        ? 'rename with %p'
        : edit;
    const isByHand = !isRemoved && edit !== 'rename' && edit !== 'remove' && random.chance(0.2);
    // The leader may act before the response arrives.
    this.#announce(folder, program);
    const isAccepted = isByHand
      ? await this.#replace(`start --replace, ${kind}`, folder, program)
      : await this.#apply(`apply, ${kind}`, folder);
    if (isAccepted) this.#folder = folder;
    this.#announce(this.#folder, program);
  }

  async maintain(type: 'drain' | 'forced-drain' | 'uncordon' | 'rebalance'): Promise<void> {
    const { id } = this.#random.pick(this.#rig.cluster.machines);
    await this.#rig.ask(
      type,
      id,
      requestForMachine(type, this.#writer(), { unit: '', machine: id }),
    );
  }

  /** Removing a unit and then forgetting its machine gives its data up, because nothing is left to wait. */
  async forget(machine: string): Promise<void> {
    const { data, cluster } = this.#rig;
    const request = forgetMachine(this.#writer(), machine, { dropsPins: true });
    if (!(await this.#rig.ask('forget', machine, request))) return;
    for (const program of programs)
      if (this.#folder[program].isRemoved && data.machineOf(program) === machine)
        data.allowEmptyStart(
          program,
          cluster.machines.map(({ id }) => id),
        );
  }

  /** Runs `data restore --empty`, if the data of a program are on a machine that is down. */
  async restoreEmpty(): Promise<void> {
    const { data, down } = this.#rig;
    const lost = programs.filter((each) => [...down].some(({ id }) => id === data.machineOf(each)));
    if (lost.length === 0) return;
    const unit = unitNameOf(this.#folder, this.#random.pick(lost));
    await this.#rig.ask('restore --empty', unit, this.#requestEmptyRestore(unit));
  }

  /** The command also gives up the data of tied units, if they are on an absent machine. */
  async #requestEmptyRestore(unit: string): Promise<void> {
    const writer = this.#writer();
    const snapshot = (await writer.units.cluster()).snapshot();
    const { machine, units } = planDataRestore(snapshot, writer.explainer, unit, undefined);
    await requestDataOperation(writer, unit, { kind: 'restore', machine, snapshot: 'empty' });
    for (const program of programs) {
      const isLost = !snapshot.machines.has(this.#rig.data.machineOf(program) ?? '');
      const names = isLost ? units : [unit];
      if (names.some((name) => name.startsWith(program)))
        this.#rig.data.allowEmptyStart(program, [machine]);
    }
  }

  #announce(folder: Folder, program: Program): void {
    this.#rig.data.requested(program, unitNameOf(folder, program), folder[program].consents);
  }

  #apply(kind: string, folder: Folder): Promise<boolean> {
    const units = programs
      .filter((each) => !folder[each].isRemoved)
      .map((each) => unitOf(folder, each));
    const request = { units, prune: true, most: 100, adopt: true, reset: true };
    return this.#rig.ask(kind, describe(units), applyProject(this.#writer(), 'shop', request));
  }

  #replace(kind: string, folder: Folder, program: Program): Promise<boolean> {
    const writer = this.#writer();
    const units = [{ ...unitOf(folder, program), replace: true }];
    return this.#rig.ask(kind, describe(units), writeUnits(writer, units, writer.origin));
  }

  #writer() {
    return this.#rig.writer(this.#random.pick(this.#rig.up));
  }
}

function describe(units: readonly { readonly name: string; readonly file: string }[]): string {
  const options = /^(?:State|Bind|Sticky|Machine).*/gm;
  return units
    .map(({ name, file }) => `${name}(${file.match(options)?.join(' ') ?? ''})`)
    .join(' ');
}

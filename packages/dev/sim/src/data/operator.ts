import { planDataRestore } from '@muster/control/data/plan-data-restore';
import {
  cancelDataOperation,
  requestDataOperation,
  withoutOperationOf,
} from '@muster/control/data/request-operation';
import { requestDataUndo, requestGoBackToCopy } from '@muster/control/data/request-undo';
import { findClusterProblems } from '@muster/control/problems/find-problems';
import { writeUnits } from '@muster/control/units/write-units';
import { wayBackOf } from '@muster/core/data/way-back';
import type { WayBackStep } from '@muster/core/data/way-back';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import { chooseSnapshot } from '@muster/data/operations/snapshots';
import { dataUnit } from './disk.ts';
import { clusterName } from './repository.ts';
import { explainer } from './rig.ts';
import type { DataRig } from './rig.ts';

/** Changes what `status` knows, to show that an invariant notices wrong advice. */
export type StatusDefect = (snapshot: ClusterSnapshot) => ClusterSnapshot;

export interface Status {
  readonly titles: readonly string[];
  /** The lines of the remedies that are steps of the way back, in the order of their printing. */
  readonly steps: readonly WayBackStep[];
}

/** These commands show something, or are for a machine whose data are taken care of. */
const otherCommands = /^musterctl (?:data status|data list|machine forget|setup|logs)\b/;

/** A user who knows nothing but what `status` prints, and types its commands. */
export class Operator {
  readonly #rig: DataRig;
  readonly #defect: StatusDefect;

  constructor(rig: DataRig, defect: StatusDefect) {
    this.#rig = rig;
    this.#defect = defect;
  }

  async readStatus(): Promise<Status> {
    const rig = this.#rig;
    await rig.reportDirectories();
    const [snapshot, now] = [this.#defect(await rig.snapshot()), rig.cluster.clock.now()];
    // The report of a newer copy offers a choice for a database that runs.
    const problems = findClusterProblems({ snapshot, now, silentSince: null }, explainer).filter(
      ({ code, partOf }) => partOf === undefined && code !== 'data-copy-newer',
    );
    const lines = problems.flatMap(({ remedy }) => remedy.split('\n'));
    for (const line of [...problems.map(({ title }) => title), ...lines])
      rig.trace.say('status', line);

    const priced = wayBackOf(snapshot, dataUnit, now);
    const steps = lines.flatMap((line) => {
      const command = /: (musterctl .*)$/.exec(line)?.[1] ?? null;
      const step = priced.find((each) => each.command === command && line.includes(each.text));
      if (step === undefined && command !== null && !otherCommands.test(command))
        rig.report('N6', `status names no price for: ${command}`);
      return step ?? [];
    });
    return { titles: problems.map(({ title }) => title), steps };
  }

  /** Runs a command line of `status`. */
  async type(line: string): Promise<void> {
    for (const command of line.split(' && ')) {
      const refusal = await this.#rig.ask(command, this.#request(command));
      if (refusal !== null) this.#rig.report('N6', `"${command}" is refused: ${refusal}`);
    }
  }

  /** Makes the request that musterctl makes for a command. */
  async #request(command: string): Promise<unknown> {
    const writer = this.#rig.writer();
    const words = command.split(' ').slice(1);
    const [verb, ...rest] = words[0] === 'data' ? words.slice(1) : words;
    const [unit = '', argument] = rest.filter((word) => !word.startsWith('--'));

    if (verb === 'undo') return requestDataUndo(writer, unit);
    if (verb === 'use-copy') return requestGoBackToCopy(writer, unit, argument ?? '');
    if (verb === 'cancel') return cancelDataOperation(writer, unit, rest.includes('--force'));
    if (verb === 'restore') return this.#restore(unit, argument);
    if (verb === 'move')
      return requestDataOperation(writer, unit, { kind: 'move', machine: argument ?? '' });
    if (verb !== 'start' && verb !== 'load') throw new Error(`the simulation lacks: ${command}`);

    const desiredState = verb === 'start' ? 'launched' : 'loaded';
    const requests = rest.map((name) => ({ name, desiredState }) as const);
    return writeUnits(writer, requests, writer.origin);
  }

  /** An unfinished restore gives the defaults of the snapshot and the machine. */
  async #restore(unit: string, wish: string | undefined): Promise<unknown> {
    const rig = this.#rig;
    const cluster = await rig.snapshot();
    const stored = cluster.dataOperations.get(unit);
    const earlier = stored?.kind === 'restore' && stored.phase !== 'over' ? stored : undefined;

    const to =
      earlier?.snapshot !== undefined && cluster.machines.has(earlier.to) ? earlier.to : undefined;
    const seen = earlier === undefined ? cluster : withoutOperationOf(cluster, unit);
    const { machine } = planDataRestore(seen, explainer, unit, to);
    const { id: snapshot } = chooseSnapshot(rig.world.repository.snapshots(), {
      unit,
      id: wish ?? earlier?.snapshot,
      cluster: clusterName,
    });
    return requestDataOperation(rig.writer(), unit, { kind: 'restore', machine, snapshot });
  }
}

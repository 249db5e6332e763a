import { requestDataOperation } from '@muster/control/data/request-operation';
import { requestDataUndo } from '@muster/control/data/request-undo';
import { wayBackOf } from '@muster/core/data/way-back';
import type { WayBackStep } from '@muster/core/data/way-back';
import type { DataOperation } from '@muster/core/model/data-operation';
import { dataUnit } from './disk.ts';
import type { DataMachine } from './machines.ts';
import type { Operator } from './operator.ts';
import { firstSnapshotId } from './repository.ts';
import { finishMs, stepMs } from './rig.ts';
import type { DataRig } from './rig.ts';

/** Two faults need at most two commands, and a wait before each. */
const maxSteps = 4;
/** After this time, a lost machine is absent, and the leader has acted on that. */
const settleMs = 20_000;
const phases = ['stopped', 'switching', 'starting', 'over'] as const;

/**
 * Loses one or two machines during or after an operation, and keeps them off until the advice of
 * `status` has brought the database back.
 */
export class Outage {
  readonly #rig: DataRig;
  readonly #operator: Operator;
  #faults = 0;

  constructor(rig: DataRig, operator: Operator) {
    this.#rig = rig;
    this.#operator = operator;
  }

  async run(): Promise<void> {
    const rig = this.#rig;
    const { random } = rig.world;
    await rig.backUp(false);
    await rig.pass(2_000);
    if (random.chance(0.3)) await rig.backUp(true);
    await rig.pass(2_000);

    await this.#operate();
    const { kind, phase = 'over', to } = (await rig.operation()) ?? {};
    const victim = await this.#loseMachine();
    const second = random.weighted({ none: 2, 'at once': 2, 'during the command': 3 });
    if (second === 'at once') {
      await rig.pass(random.spread(100, 30_000));
      await this.#secondFault();
    } else if (
      kind === 'move' &&
      victim.machine.id === to &&
      ['stopped', 'switching'].includes(phase)
    ) {
      await this.#awaitEnd();
      await rig.pass(5_000);
      if (await this.#isOver()) rig.count(`a move leaves its lost target: ${phase}`);
      else rig.report('N5', 'the target is lost before the launch, and the move does not go back');
    }
    await this.#followAdvice(second === 'during the command');
    if (rig.violation === null) await this.#bringAllBack();
  }

  /** Begins an operation, and returns at some point of its course. */
  async #operate(): Promise<void> {
    const rig = this.#rig;
    const { random, machines } = rig.world;
    const source = this.#runningOn();
    if (source === undefined) throw new Error('the database has not started');
    const what = random.weighted({ move: 5, restore: 3, undo: 2 });
    const kind = what === 'move' ? what : 'restore';
    const target = random.pick(machines.filter((each) => kind === 'restore' || each !== source));
    if (kind === 'move') target.disk.putAside();

    rig.database.beginOperation(source, kind === 'restore');
    await this.#request(kind, target);
    if (what === 'undo') {
      await this.#awaitPhase('over');
      await rig.pass(2_000);
      if (random.chance(0.5)) await rig.backUp(false);
      rig.database.expectUndo();
      await rig.ask('undo', requestDataUndo(rig.writer(), dataUnit));
    }

    const phase = random.pick(phases);
    await this.#awaitPhase(phase);
    await rig.pass(random.spread(1, 2_000));
    if (phase === 'over' && random.chance(0.6)) await this.#askInVain();
    rig.count(`outages in a ${what}: ${(await rig.operation())?.phase}`);
  }

  #request(kind: DataOperation['kind'], { machine: { id: machine } }: DataMachine) {
    const request = { kind, machine, ...(kind === 'restore' && { snapshot: firstSnapshotId }) };
    const call = requestDataOperation(this.#rig.writer(), dataUnit, request);
    return this.#rig.ask(`${kind} to ${machine}`, call);
  }

  /** Asks for a move to a machine that has old data in the way. Its refusal must change nothing. */
  async #askInVain(): Promise<void> {
    const rig = this.#rig;
    const full = rig.world.machines.find((each) => !each.isUnitRunning && each.disk.live !== null);
    if (full === undefined) return;
    const wayBack = async (): Promise<string> => {
      await rig.reportDirectories();
      const steps = wayBackOf(await rig.snapshot(), dataUnit, rig.cluster.clock.now());
      return steps.map(({ command, price }) => `${command} loses ${price.loses}`).join(', ');
    };

    await this.#awaitEnd();
    const before = await wayBack();
    await this.#request('move', full);
    // A move takes back the copy that an earlier one has left there.
    if ((await this.#awaitEnd())?.result !== 'failed') return;
    const after = await wayBack();
    rig.count('refused moves');
    if (after !== before) rig.report('N8', `the way back was "${before}", and is "${after}"`);
  }

  /** Prefers the machine that the database is on, or on its way to. */
  async #loseMachine(): Promise<DataMachine> {
    const rig = this.#rig;
    const { random, machines } = rig.world;
    const { pins, dataOperations } = await rig.snapshot();
    const { phase, to, isUndo, original } = dataOperations.get(dataUnit) ?? {};
    const goal = isUndo ? original?.machine : to;
    const needed = phase === 'over' ? pins.get(dataUnit)?.machine : goal;
    const living = machines.filter(({ process }) => process !== null);
    const aim = living.find(({ machine }) => machine.id === needed);
    const victim = aim !== undefined && random.chance(0.75) ? aim : random.pick(living);

    this.#faults += 1;
    rig.trace.say(victim.machine.id, 'is lost');
    await rig.stop(victim, 'power');
    return victim;
  }

  /** A lost machine may also come back at the wrong moment, and be lost again or replace another. */
  async #secondFault(): Promise<void> {
    const rig = this.#rig;
    const { random, machines } = rig.world;
    const lost = machines.find(({ process }) => process === null);
    const fault = random.weighted({ loss: 3, return: 1, 'return and loss': 2 });
    rig.count(`second faults: ${fault}`);
    if (fault !== 'loss' && lost !== undefined) {
      this.#faults += 1;
      rig.trace.say(lost.machine.id, 'is back');
      rig.start(lost);
      await rig.pass(random.spread(500, 5_000));
    }
    if (fault !== 'return') await this.#loseMachine();
  }

  async #followAdvice(isDisturbed: boolean): Promise<void> {
    const rig = this.#rig;
    for (let turn = 0; rig.violation === null; turn += 1) {
      await rig.pass(settleMs);
      if (await this.#isOver()) return;

      const { titles, steps } = await this.#operator.readStatus();
      const [step] = steps;
      if (
        this.#runningOn() === undefined &&
        !titles.some((title) => title.includes(`${dataUnit} is down`))
      )
        return rig.report('N6', 'status does not say that the database is down');
      if (step === undefined || step.code === 'end-by-force' || turn === maxSteps)
        return rig.report('N6', 'the advice does not bring the database back');

      rig.count(`advice: ${step.code}`);
      if (step.command === null) await this.#awaitEnd();
      else await this.#take(step, step.command, isDisturbed && this.#faults === 1);
    }
  }

  async #take({ code, price }: WayBackStep, command: string, isDisturbed: boolean): Promise<void> {
    const rig = this.#rig;
    rig.database.expectLoss(price);
    await this.#operator.type(command);
    if (isDisturbed) {
      await rig.pass(rig.world.random.spread(100, 8_000));
      return this.#secondFault();
    }

    const { result, error } = (await this.#awaitEnd()) ?? {};
    if (result !== 'done' && code !== 'cancel' && code !== 'keep-data')
      rig.report('N6', `"${command}" has not succeeded: ${error}`);
  }

  /** A machine that returns must neither run the database beside the other, nor take it back. */
  async #bringAllBack(): Promise<void> {
    const rig = this.#rig;
    const before = this.#runningOn();
    rig.database.expectNoLoss();
    for (const lost of rig.world.machines.filter(({ process }) => process === null))
      rig.start(lost);
    await rig.pass(12_000);
    if (this.#runningOn() !== before)
      rig.report('N6', 'the return of a machine has moved the unit');
    rig.database.checkRows();
  }

  async #isOver(): Promise<boolean> {
    return this.#runningOn() !== undefined && (await this.#rig.operation())?.phase === 'over';
  }

  async #awaitPhase(wanted: DataOperation['phase']): Promise<void> {
    const order = [...phases.slice(0, -1), 'reverting', 'over'];
    for (let ms = 0; ms < finishMs; ms += stepMs) {
      const { phase = 'over', result } = (await this.#rig.operation()) ?? {};
      if (wanted === 'over' ? result !== undefined : order.indexOf(phase) >= order.indexOf(wanted))
        return;
      await this.#rig.pass(stepMs);
    }
  }

  async #awaitEnd(): Promise<DataOperation | undefined> {
    await this.#awaitPhase('over');
    return this.#rig.operation();
  }

  #runningOn(): DataMachine | undefined {
    return this.#rig.world.machines.find((each) => each.isUnitRunning);
  }
}

import type { DataOperationState } from '@muster/core/model/data-operation';
import { escapeControls } from '@muster/core/text/printable';
import { clientHelperFile, clientHelperName } from '@muster/data/operations/helper-units';
import type {
  DataCluster,
  DataOperationHost,
  DataScript,
  DataSteps,
} from '@muster/data/operations/host';
import { DataMove } from '@muster/data/operations/move';
import { DataRestore } from '@muster/data/operations/restore';
import { inheritedState, initialState } from '@muster/data/operations/state';
import type { ExecTargetBody } from '@muster/protocol/bodies';
import { CommandFailedError, InterruptedError } from '@muster/cli-base/args/errors';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { TransferProgress } from '@muster/cli-base/output/transfer-progress';
import { pollOperationOrThrow } from '@muster/cli-base/progress/poll-operation';
import { untilInterrupted } from '@muster/cli-base/progress/until-interrupted';
import { fetchBackupSecretName } from './backup-secret.ts';
import {
  clientCluster,
  clientSteps,
  helperLoadSeconds,
  readClientOperation,
} from './client-cluster.ts';
import { progressText, unfinishedText } from './outcome.ts';
import type { DataOutcome, DataRequest } from './outcome.ts';

/**
 * Carries out a move or restore in this process, for a cluster whose leader cannot do that.
 * @returns null if the unit of a move is on that machine already
 */
export async function runInClient(
  context: CommandContext,
  request: DataRequest,
): Promise<DataOutcome | null> {
  const cluster = clientCluster(context, request.timeout);
  const earlier = await readClientOperation(cluster, request);
  const state = await plan(cluster, request, earlier);
  if (state.from === state.to) return null;
  let outcome: DataOutcome | null = null;
  await untilInterrupted(async (signal) => {
    outcome = await new ClientHost(context, request, state, signal).run(earlier);
  });
  return outcome;
}

async function plan(
  cluster: DataCluster,
  request: DataRequest,
  earlier: DataOperationState | null,
): Promise<DataOperationState> {
  const { kind, unit, to, snapshot } = request;
  if (kind === 'restore') {
    const { units } = await cluster.dataRestorePlan(unit, to);
    const state = initialState({ kind, unit, to, snapshot, units }, Date.now());
    return { ...state, ...(earlier && inheritedState(state, earlier)) };
  }
  if (earlier?.to === to) return earlier;
  if (earlier !== null) throw new CommandFailedError(unfinishedInClientText(request, earlier));
  const { from, units } = await cluster.dataMovePlan(unit, to);
  return initialState({ kind, unit, from, to, units }, Date.now());
}

export function unfinishedInClientText(
  request: DataRequest,
  { to, launched }: DataOperationState,
): string {
  return unfinishedText(
    { ...request, to },
    launched,
    `musterctl destroy ${clientHelperName(request)}`,
  );
}

/** Keeps the state in the file of the helper unit. Only the locks exclude another musterctl. */
class ClientHost implements DataOperationHost {
  readonly cluster: DataCluster;
  readonly clock = Date;
  readonly canceled: AbortSignal;
  readonly #context: CommandContext;
  readonly #request: DataRequest;
  readonly #helper: string;
  readonly #progress: TransferProgress;
  #state: DataOperationState;
  #revision = 0;

  constructor(
    context: CommandContext,
    request: DataRequest,
    state: DataOperationState,
    canceled: AbortSignal,
  ) {
    this.cluster = clientCluster(context, request.timeout);
    this.canceled = canceled;
    this.#context = context;
    this.#request = request;
    this.#helper = clientHelperName(request);
    this.#progress = new TransferProgress(context.terminal);
    this.#state = state;
  }

  /** It never rejects. */
  async run(earlier: DataOperationState | null): Promise<DataOutcome> {
    const procedure = this.#state.kind === 'move' ? new DataMove(this) : new DataRestore(this);
    let error: Error | undefined;
    try {
      // Without `replace`, the write fails if another musterctl has just begun the same operation.
      if (earlier?.to !== this.#state.to) await this.#write(this.#state, earlier !== null);
      await this.#lock(procedure, earlier === null);
      await procedure.run();
    } catch (cause) {
      const failure = cause instanceof Error ? cause : new Error(String(cause));
      error = this.canceled.aborted ? new InterruptedError('interrupted') : failure;
    }
    procedure.unlock();
    this.#progress.close();
    const state = this.#state;
    const isOver = state.phase === 'over';
    if (!isOver && state.phase !== 'copying')
      this.#context.terminal.printError(`warning: ${unfinishedInClientText(this.#request, state)}`);
    return { state, launched: isOver ? state.launched : [], revision: this.#revision, error };
  }

  state(): DataOperationState {
    return this.#state;
  }

  async save(changes: Partial<DataOperationState>): Promise<void> {
    const next = { ...this.#state, ...changes };
    if (next.phase === 'over')
      this.#revision = (await this.#context.connect().destroyUnits([this.#helper])).revision;
    else if (next.phase !== 'reverting' && changes.phase !== undefined)
      await this.#write(next, true);
    this.#state = next;
  }

  /** The steps themselves fail once their lock is lost. */
  async assertInCharge(): Promise<void> {}

  async helperOn(machine: string): Promise<ExecTargetBody> {
    const client = this.#context.connect();
    await pollOperationOrThrow({
      revision: 0,
      timeout: this.#request.timeout ?? helperLoadSeconds,
      terminal: this.#context.terminal,
      ask: async () => (await client.unit(this.#helper)) ?? { revision: 0, states: [] },
      isOver: ({ states }) =>
        states.some((each) => each.machine === machine && each.problem === null),
      timedOut: () =>
        `${this.hostnameOf(machine)} does not load ${this.#helper}: see musterctl status`,
      goesOn: 'nothing was changed',
    });
    return client.runPlace(this.#helper, machine);
  }

  steps(place: ExecTargetBody, script: DataScript, id: string): DataSteps {
    return clientSteps(this.#context.connect(), place, script, id);
  }

  hostnameOf(machine: string): string {
    return this.#request.nameOf(machine);
  }

  async say(line: string): Promise<void> {
    this.#progress.close();
    this.#context.terminal.printError(escapeControls(line));
  }

  showBytes(bytes: number): void {
    if (this.#progress.isDue) this.#progress.show(progressText(this.#request, bytes));
  }

  async shouldRetry(): Promise<boolean> {
    return false;
  }

  async #lock(procedure: DataMove | DataRestore, isNew: boolean): Promise<void> {
    const { kind, id, to } = this.#state;
    const read = () => readClientOperation(this.cluster, this.#state);
    await procedure.lockAll().catch(async (error: unknown) => {
      if (isNew && (await read())?.phase === 'copying') await this.save({ phase: 'over' });
      throw error;
    });
    // Another musterctl may have continued the operation while this one waited for the locks.
    const current = await read();
    if (current?.to !== to || (kind === 'move' && current.id !== id))
      throw new CommandFailedError(
        `another musterctl has ended this ${kind}: see musterctl status`,
      );
    this.#state = { ...this.#state, ...inheritedState(this.#state, current) };
  }

  async #write(state: DataOperationState, replace: boolean): Promise<void> {
    const owner = state.source ?? (await this.cluster.unit(state.unit));
    const secret = await fetchBackupSecretName(this.#context.connect(), owner?.project);
    const file = clientHelperFile(state, secret);
    await this.cluster.writeUnits([{ name: this.#helper, file, desiredState: 'loaded', replace }]);
  }
}

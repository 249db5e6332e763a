import { isDeepStrictEqual } from 'node:util';
import { formatPortSpan } from '@muster/core/confinement/sandbox';
import type { Prober, ProbeResult } from '@muster/core/interfaces/prober';
import type { LoadedUnit, Systemd } from '@muster/core/interfaces/systemd';
import type { NumberMapStore } from '@muster/core/interfaces/unit-ports';
import type { PortSpan } from '@muster/core/model/limits';
import { autoPort, autoPortRange } from '@muster/core/model/route';
import { isAutoRestartSubState } from '@muster/core/model/unit-state';
import { StoreUnavailableError } from '@muster/core/runtime/errors';
import type { ClockAndLog } from '@muster/core/runtime/log';
import { unitFactsOf } from '@muster/core/unit-facts/unit-facts';
import {
  chooseAutoPort,
  chooseProjectPort,
  fixedPortsInAutoRange,
  isPortInRanges,
  autoPortsToPersist,
  projectPortRanges,
} from '../decide/choose-port.ts';
import { holdBackBlockedTasks } from '../decide/hold-back.ts';
import type { TaskBlocker, TasksByReadiness } from '../decide/hold-back.ts';
import { isRunningOrChanging } from '../decide/predicates.ts';
import type { UnitFileReader, UnitInput, UnitTask } from '../decide/unit-task.ts';
import type { CheckpointCache } from './checkpoints.ts';

export interface AutoPortOptions extends ClockAndLog {
  readonly systemd: Pick<Systemd, 'ports' | 'findUnits' | 'runs'>;
  /** Remembers the ports across reboots. Without it, they are chosen anew after each boot. */
  readonly portStore?: NumberMapStore | undefined;
}

interface Pass {
  readonly inputs: readonly UnitInput[];
  readonly checkpoints: CheckpointCache;
  readonly texts: UnitFileReader;
  /** Provides the text of the unit file that a service is running with. */
  readonly health: { textOf(input: UnitInput): string | null };
}

/** The minimum interval between port scans for crash-looping units, and between failed saves. */
const repeatMs = 5_000;

/**
 * Gives each service with `Ports=auto` a port before its file is written, and takes the port back
 * when it is no longer needed. A port changes only while the service is down, if another process
 * listens on it or another unit names it. It also changes with a start whose sandbox forbids it.
 *
 * systemd gets a port first, so after a crash the checkpoints follow systemd.
 */
export class AutoPortAllocator {
  readonly #options: AutoPortOptions;
  readonly #onChange: () => void;
  readonly #given = new Map<string, number>();
  /** The ports in `portStore`, or null until they have been loaded. */
  #stored: ReadonlyMap<string, number> | null = null;
  #saveAt = Infinity;
  #hasWarned = false;
  #lookedAt = -Infinity;
  /** For each unit, the hash of a file that is already known to have `Ports=auto`. */
  readonly #neededFor = new Map<string, string>();
  /** Units whose port another unit names. They get a new one as soon as they are down. */
  readonly #yielding = new Set<string>();

  /** @param onChange - called when the port in a checkpoint has changed */
  constructor(options: AutoPortOptions, onChange: () => void) {
    this.#options = options;
    this.#onChange = onChange;
  }

  /** Takes over the ports of an earlier musterd. Call it before the checkpoints are used. */
  async resume(checkpoints: CheckpointCache): Promise<void> {
    for (const { unit, port } of checkpoints.all()) if (port) this.#given.set(unit, port);
    for (const [unit, port] of await this.#options.systemd.ports.given()) {
      this.#given.set(unit, port);
      await checkpoints.setPort(unit, port);
      this.#saveAt = -Infinity;
    }
  }

  /** Wraps a prober so that the placeholder `autoPort` is replaced by the unit's actual port. */
  resolving(prober: Prober): Prober {
    return {
      probe: (request, signal) => {
        const { unit, probe } = request;
        if (!('port' in probe) || probe.port !== autoPort) return prober.probe(request, signal);
        const port = this.#given.get(unit);
        if (port === undefined) return Promise.resolve({ type: 'void', reason: 'it has no port' });
        return prober.probe({ ...request, probe: { ...probe, port } }, signal).then(withPortHint);
      },
    };
  }

  /**
   * Blocks units whose fixed port is the automatic port of a running unit, which would receive
   * their health checks and requests. Call it before any drain begins for these tasks.
   */
  async holdBackClashes(sorted: TasksByReadiness, pass: Pass): Promise<TasksByReadiness> {
    if (this.#given.size === 0) return sorted;
    const tasks = sorted.ready.filter(({ text, job }) => text !== undefined && job !== 'stop');
    if (tasks.length === 0) return sorted;
    const inputs = new Map(pass.inputs.map((input) => [input.unit, input]));
    const hashOf = ({ unit }: UnitTask): string => inputs.get(unit)?.assignment?.hash ?? '';
    // The text of a container's task is the generated service, which names no ports.
    const hashes = [...new Set(tasks.map(hashOf))].filter((hash) => hash !== '');
    const files = await pass.texts.unitFiles(hashes).catch(() => new Map<string, string>());
    const holders = new Map([...this.#given].map(([unit, port]) => [port, unit]));
    const clashes = tasks.flatMap((task) =>
      fixedPortsInAutoRange(task.unit, files.get(hashOf(task)) ?? task.text).flatMap((port) => {
        const holder = holders.get(port) ?? task.unit;
        return holder === task.unit ? [] : { unit: task.unit, port, holder };
      }),
    );
    if (clashes.length === 0) return sorted;
    for (const { holder } of clashes) this.#yielding.add(holder);
    await this.#give([], pass).catch((err: unknown) => {
      this.#options.log.debug({ err }, 'cannot change the ports of units now');
    });
    const blockers = new Map<string, TaskBlocker>();
    for (const { unit, port, holder } of clashes) {
      if (this.#given.get(holder) !== port) continue;
      const error = new Error(
        `${holder} has port ${port} through Ports=auto: stop and start ${holder}, which gives it another`,
      );
      blockers.set(unit, { error, isNew: true });
    }
    const { ready, waiting, failed } = holdBackBlockedTasks(sorted.ready, blockers, inputs, files);
    return {
      ready,
      waiting: [...sorted.waiting, ...waiting],
      failed: [...sorted.failed, ...failed],
    };
  }

  /** Gives ports to the units of the ready tasks. A task fails if its unit is left without one. */
  async sort(sorted: TasksByReadiness, pass: Pass): Promise<TasksByReadiness> {
    const needing = sorted.ready.filter((task) => this.#needsPort(task));
    if (needing.length === 0 && this.#given.size === 0) return sorted;
    let cause: unknown;
    try {
      await this.#give(needing, pass);
      await this.#takeBack(pass);
    } catch (err) {
      cause = err;
      this.#options.log.debug({ err }, 'cannot change the ports of units now');
    }
    await this.#save();
    const lacking = needing.filter((task) => task.job !== 'stop' && !this.#hasUsable(task));
    if (lacking.length === 0) return sorted;
    const errorOf = ({ text = '' }: UnitTask): Error =>
      cause instanceof Error ? cause : noFreePort(projectPortRanges(text));
    return {
      ready: sorted.ready.filter((task) => !lacking.includes(task)),
      waiting: sorted.waiting,
      failed: [...sorted.failed, ...lacking.map((task) => ({ task, error: errorOf(task) }))],
    };
  }

  #hasUsable({ unit, text }: UnitTask): boolean {
    const port = this.#given.get(unit);
    const spans = projectPortRanges(text ?? '');
    return port !== undefined && (spans === null || isPortInRanges(spans, port));
  }

  /** A healing task has no text, so it needs a port if its unit already has one. */
  #needsPort({ unit, text, job }: UnitTask): boolean {
    return text ? unitFactsOf(unit, text).hasAutoPort : job === 'start' && this.#given.has(unit);
  }

  async #give(tasks: readonly UnitTask[], pass: Pass): Promise<void> {
    const { systemd, log } = this.#options;
    const yielding = pass.inputs.filter(
      ({ unit, loaded }) => this.#yielding.has(unit) && !isRunningOrChanging(loaded),
    );
    const due = [...tasks, ...yielding].map(({ unit }) => unit);
    const units = [...new Set([...due, ...this.#crashing(pass)])];
    if (units.length === 0) return;
    const lacking = new Set(tasks.filter((task) => !this.#hasUsable(task)).map(({ unit }) => unit));
    const holding = units.filter((unit) => this.#given.has(unit) && !lacking.has(unit));
    // A unit that runs at any time during the port scan may itself be the listener on its port.
    const before = await this.#lastRuns(holding);
    const isLookNeeded = before.size > 0 || holding.length < units.length;
    const listening = isLookNeeded ? await systemd.ports.listening() : new Set<number>();
    const taken = [...before.keys()].filter(
      (unit) => this.#yielding.has(unit) || listening.has(this.#given.get(unit) ?? 0),
    );
    const after = await this.#lastRuns(taken);
    const displaced = taken.filter((unit) => after.get(unit) === before.get(unit));
    // This repairs an environment file that somebody has removed.
    for (const unit of holding) await systemd.ports.set(unit, this.#given.get(unit) ?? null);
    const choosing = [...lacking, ...displaced];
    if (choosing.length === 0) return;
    const texts = await assignedTexts(pass);
    const busy = new Set([...listening, ...fixedPorts(pass, texts)]);
    const remembered = autoPortsToPersist(await this.#load(), this.#given);
    for (const unit of choosing) {
      const spans = projectPortRanges(texts.get(unit) ?? '');
      const port =
        spans === null
          ? chooseAutoPort(unit, remembered, busy)
          : chooseProjectPort(unit, remembered, new Set([...busy, ...this.#given.values()]), spans);
      // A project that has used up its ports must not keep other units from getting theirs.
      if (port === null) continue;
      const old = remembered.get(unit) ?? port;
      await this.#set(unit, port, pass);
      remembered.set(unit, port);
      this.#saveAt = -Infinity;
      if (old !== port)
        log.warn({ unit, old, port }, 'the port of a unit is taken: it gets another');
    }
  }

  /** Returns the units awaiting an automatic restart, since a taken port may be why they crash. */
  #crashing({ inputs }: Pass): string[] {
    const now = this.#options.clock.monotonic();
    if (now - this.#lookedAt < repeatMs) return [];
    const waiting = inputs.filter(
      ({ unit, loaded }) => this.#given.has(unit) && isAutoRestartSubState(loaded?.subState ?? ''),
    );
    if (waiting.length > 0) this.#lookedAt = now;
    return waiting.map(({ unit }) => unit);
  }

  /** Returns those of the units that have no process now, each with its last invocation id. */
  async #lastRuns(units: readonly string[]): Promise<Map<string, string | null>> {
    if (units.length === 0) return new Map();
    const { systemd } = this.#options;
    const loaded = await systemd.findUnits(units);
    const running = new Set(loaded.filter(mayListen).map(({ name }) => name));
    const runs = await systemd.runs(loaded.filter(({ name }) => !running.has(name)));
    const down = units.filter((unit) => !running.has(unit));
    return new Map(down.map((unit) => [unit, runs.get(unit)?.invocationId ?? null]));
  }

  async #takeBack(pass: Pass): Promise<void> {
    const inputs = new Map(pass.inputs.map((input) => [input.unit, input]));
    for (const unit of this.#given.keys()) {
      const input = inputs.get(unit);
      // A unit whose assignment cannot be read has no input, but still its checkpoint.
      const isOver =
        input === undefined ? pass.checkpoints.get(unit) === null : this.#runsWithout(input, pass);
      if (isOver) await this.#set(unit, null, pass);
    }
  }

  #runsWithout(input: UnitInput, { health }: Pass): boolean {
    const { unit, fileHash } = input;
    if (fileHash === null || this.#neededFor.get(unit) === fileHash) return false;
    const text = hasOneFile(input) ? health.textOf(input) : null;
    if (text === null) return false;
    if (!unitFactsOf(unit, text).hasAutoPort) return true;
    this.#neededFor.set(unit, fileHash);
    return false;
  }

  async #set(unit: string, port: number | null, { checkpoints }: Pass): Promise<void> {
    await this.#options.systemd.ports.set(unit, port);
    if (port === null) this.#given.delete(unit);
    else this.#given.set(unit, port);
    this.#neededFor.delete(unit);
    this.#yielding.delete(unit);
    await checkpoints.setPort(unit, port);
    this.#onChange();
  }

  async #load(): Promise<ReadonlyMap<string, number>> {
    this.#stored ??= (await this.#options.portStore?.load()) ?? new Map<string, number>();
    return this.#stored;
  }

  /** Saves the ports. A failure, such as a full disk, blocks no start and is retried later. */
  async #save(): Promise<void> {
    const { portStore, clock, log } = this.#options;
    if (clock.monotonic() < this.#saveAt) return;
    try {
      const next = autoPortsToPersist(await this.#load(), this.#given);
      if (!isDeepStrictEqual(next, this.#stored)) await portStore?.save(next);
      this.#stored = next;
      this.#saveAt = Infinity;
    } catch (err) {
      if (!this.#hasWarned) log.warn({ err }, 'cannot save the ports of units for the next boot');
      this.#hasWarned = true;
      this.#saveAt = clock.monotonic() + repeatMs;
    }
  }
}

function mayListen(loaded: LoadedUnit): boolean {
  return isRunningOrChanging(loaded) && !isAutoRestartSubState(loaded.subState);
}

/** Returns whether the assigned file is on disk, and no process of an older file can be running. */
function hasOneFile({ assignment, checkpoint, fileHash, loaded }: UnitInput): boolean {
  if (checkpoint?.hash !== fileHash || assignment?.hash !== fileHash) return false;
  return checkpoint.pending === null && checkpoint.runsWith === undefined && loaded?.job == null;
}

function noFreePort(spans: readonly PortSpan[] | null): Error {
  const { first, last } = autoPortRange;
  if (spans === null) return new Error(`no port from ${first} to ${last} is free`);
  const ports = spans.map(formatPortSpan).join(', ');
  return new Error(`none of its project's ports (${ports}) is free: ask an admin for more`);
}

async function assignedTexts({ inputs, texts }: Pass): Promise<Map<string, string>> {
  const hashes = new Set(inputs.flatMap(({ assignment }) => assignment?.hash ?? []));
  const files = await texts.unitFiles([...hashes]).catch((cause: unknown) => {
    throw new StoreUnavailableError('cannot read unit files from etcd', { cause });
  });
  return new Map(inputs.map((each) => [each.unit, files.get(each.assignment?.hash ?? '') ?? '']));
}

/** Returns the ports that the files of this machine's units name, whether these run or not. */
function fixedPorts({ inputs }: Pass, texts: ReadonlyMap<string, string>): number[] {
  return inputs.flatMap(({ unit, kept }) =>
    [texts.get(unit), kept?.excerpt].flatMap((text) => fixedPortsInAutoRange(unit, text)),
  );
}

/** A common mistake is a program that listens on a port of its own choice. */
function withPortHint(result: ProbeResult): ProbeResult {
  if (result.type !== 'failed' || result.fault.code !== 'refused') return result;
  const answer = `${result.fault.answer} (the unit gets this port as $PORT)`;
  return { ...result, fault: { ...result.fault, answer } };
}

import { isDeepStrictEqual } from 'node:util';
import type { AgentRegistry } from '@muster/core/interfaces/agent-registry';
import type { WatchedRecords } from '@muster/core/interfaces/discovery';
import type { Assignment } from '@muster/core/model/assignment';
import type { Credential } from '@muster/core/model/credential';
import type { PinNote, MachineNotes, RevisionNote } from '@muster/core/model/machine-notes';
import type { StickyPin } from '@muster/core/model/pin';
import type { Revision } from '@muster/core/model/unit';
import { isUndoneByRestore } from '@muster/core/recovery/machine-notes';
import type { ClockAndLog } from '@muster/core/runtime/log';
import { ReconcileLoop } from '@muster/core/runtime/reconcile-loop';
import type { CredentialDiskStore } from '../credentials/local-credentials.ts';

export interface NoteKeeperOptions extends ClockAndLog {
  readonly machine: string;
  readonly registry: {
    readonly agent: Pick<AgentRegistry, 'snapshot' | 'onChange'>;
    readonly pins: Pick<WatchedRecords<StickyPin>, 'snapshot' | 'onChange'>;
    readonly credentials: Pick<WatchedRecords<Credential>, 'snapshot' | 'onChange'>;
  };
  /** The notes that are on disk when musterd starts, or null if there are none. */
  readonly saved: MachineNotes | null;
  readonly save: (notes: MachineNotes) => Promise<void>;
  /** Null if this musterd installs no credentials. */
  readonly credentialFiles: Pick<CredentialDiskStore, 'list'> | null;
  /** Replaces `Machine.notes`, which has to be `saved` at first. */
  readonly publish: (notes: MachineNotes | undefined) => void;
}

const noNotes: MachineNotes = { homes: [], credentials: [], runs: [] };
const maxRuns = 200;

/**
 * Notes on disk which sticky data this machine has or has handed over, and which jobs with
 * `Once=yes` it has run. It publishes what etcd lacks, as after a restore or in a new cluster.
 */
export class MachineNoteKeeper {
  readonly #options: NoteKeeperOptions;
  #notes: MachineNotes;
  #saved: MachineNotes;
  #published: MachineNotes;
  /** The pins of the last pass. One that has gone since was removed on purpose. */
  #seen: ReadonlyMap<string, StickyPin> = new Map();

  constructor(options: NoteKeeperOptions) {
    this.#options = options;
    this.#notes = this.#saved = this.#published = options.saved ?? noNotes;
  }

  /** The pins of the units whose data this machine has, or has had. */
  get pins(): readonly PinNote[] {
    return this.#notes.homes;
  }

  /** Runs until the signal aborts. */
  async run(signal: AbortSignal): Promise<void> {
    const { registry, clock, log } = this.#options;
    const loop = new ReconcileLoop({
      clock,
      pass: () => this.#pass(),
      resyncMs: 30_000,
      restMs: () => 200,
      maxBackoffMs: 10_000,
      onFailure: (err, failures) => {
        if (failures === 30) log.warn({ err }, 'cannot update the notes of this machine');
      },
    });
    const sources = [registry.agent, registry.pins, registry.credentials];
    const unsubscribe = sources.map((source) => source.onChange(() => loop.kick()));
    await loop.run(signal);
    for (const undo of unsubscribe) undo();
  }

  async #pass(): Promise<void> {
    const { registry, save, publish } = this.#options;
    const {
      assignments,
      isOnHold,
      keepsUnits,
      restore,
      acceptedAt = 0,
    } = registry.agent.snapshot();
    const restoredAt = keepsUnits === true ? acceptedAt : 0;
    const { records } = registry.pins.snapshot();
    // The notes stay as they are during the hold, because another backup may still be restored.
    // A trial adds none, because a later restore would take its data for newer than the backup.
    if (isOnHold !== true && restore?.isTrial !== true) {
      const pins = this.#nextPins(records, restoredAt);
      this.#notes = { ...noNotes, homes: pins, runs: this.#nextRuns(assignments) };
      this.#seen = records;
    }
    const notes = this.#notes;
    const pins = notes.homes.filter(
      (note) => records.get(note.unit)?.modRevision !== note.revision,
    );
    const credentials = await this.#newerCredentials(restoredAt);
    const news = { ...(isOnHold === true ? notes : { homes: pins, runs: [] }), credentials };
    if (!isDeepStrictEqual(news, this.#published))
      publish(isDeepStrictEqual(news, noNotes) ? undefined : news);
    this.#published = news;
    if (!isDeepStrictEqual(notes, this.#saved)) await save(notes);
    this.#saved = notes;
  }

  #nextPins(records: ReadonlyMap<string, StickyPin>, restoredAt: Revision): PinNote[] {
    const staying = this.#notes.homes.filter(
      ({ unit }) => records.has(unit) || !this.#seen.has(unit),
    );
    const notes = new Map(staying.map((note) => [note.unit, note]));
    for (const { unit, machine, hostname, modRevision: revision } of records.values()) {
      const note = notes.get(unit);
      if (note === undefined && machine !== this.#options.machine) continue;
      if (note !== undefined && isUndoneByRestore(note.revision, revision, restoredAt)) continue;
      notes.set(unit, { unit, machine, ...(hostname && { hostname }), revision });
    }
    return [...notes.values()];
  }

  #nextRuns(assignments: readonly Assignment[]): RevisionNote[] {
    const notes = new Map(this.#notes.runs.map((note) => [note.name, note]));
    for (const { unit: name, run } of assignments)
      if (run?.machine === this.#options.machine) notes.set(name, { name, revision: run.id });
    return [...notes.values()].sort((a, b) => a.revision - b.revision).slice(-maxRuns);
  }

  async #newerCredentials(restoredAt: Revision): Promise<RevisionNote[]> {
    const { registry, credentialFiles } = this.#options;
    if (restoredAt === 0 || credentialFiles === null) return [];
    const { records } = registry.credentials.snapshot();
    return [...(await credentialFiles.list())]
      .filter(([name, seen]) =>
        isUndoneByRestore(seen, records.get(name)?.modRevision ?? 0, restoredAt),
      )
      .map(([name, revision]) => ({ name, revision }));
  }
}

import type { Clock } from '@muster/core/runtime/clock';
import type { UndoRefusal, UndoStatus, UpdateUndo } from '@muster/updates/undo/update-undo';

/** The real guard waits ten minutes. This is still longer than the leader waits for a machine. */
const patienceMs = 150_000;

interface FakeUndoOptions {
  readonly clock: Clock;
  readonly bootId: () => string;
  /** The versions of the machine's packages, which an undo changes. */
  readonly installed: Map<string, string>;
  readonly isInstalling: () => boolean;
  readonly onOrder: () => Promise<void>;
}

/** The kept files of one machine, and their guard. */
export class FakeUndo implements UpdateUndo {
  refusal: UndoRefusal | undefined;
  hasBootFailed = false;
  readonly #options: FakeUndoOptions;
  #contactAt = 0;
  /** The freeze whose installation was given up for lack of room. */
  #givenUp: number | null = null;
  #kept: {
    readonly frozenAt: number;
    readonly versions: ReadonlyMap<string, string>;
    undone?: { readonly cause: NonNullable<UndoStatus['cause']>; readonly bootId: string };
  } | null = null;

  constructor(options: FakeUndoOptions) {
    this.#options = options;
  }

  async ability(): ReturnType<UpdateUndo['ability']> {
    return { bootsOnce: false, ...(this.refusal && { refusal: this.refusal }) };
  }

  /** Returns a prefix only if the installation must not run. */
  async protect({ frozenAt, needsRoom }: Parameters<UpdateUndo['protect']>[0]): Promise<string[]> {
    this.#givenUp = needsRoom && this.refusal?.code === 'no-space' ? frozenAt : null;
    if (this.#givenUp !== null) return ['false'];
    this.#kept = { frozenAt, versions: new Map(this.#options.installed) };
    await this.noteContact();
    return [];
  }

  async status(): Promise<UndoStatus | null> {
    if (this.#givenUp !== null)
      return {
        frozenAt: this.#givenUp,
        state: 'unprotected',
        cause: 'no-space',
        refusal: { code: 'no-space' },
      };
    if (this.#kept === null) return null;
    const { frozenAt, undone } = this.#kept;
    if (this.#options.isInstalling()) return { frozenAt, state: 'installing' };
    if (undone === undefined)
      return {
        frozenAt,
        state: 'kept',
        ...(this.refusal && { refusal: this.refusal }),
        ...(this.hasBootFailed && { cause: 'boot-failed' }),
      };
    const state = undone.bootId === this.#options.bootId() ? 'undone' : 'rebooted';
    return { frozenAt, state, cause: undone.cause };
  }

  async undo(): Promise<void> {
    await this.#options.onOrder();
    this.restore('ordered');
  }

  async discard(): Promise<void> {
    this.#kept = null;
    this.#givenUp = null;
  }

  async noteContact(): Promise<void> {
    this.#contactAt = this.#options.clock.monotonic();
  }

  /** Undoes the update if musterd has been silent for too long. Returns whether to reboot. */
  guard(): boolean {
    const isOverdue = this.#options.clock.monotonic() - this.#contactAt > patienceMs;
    return isOverdue && this.restore('no-network');
  }

  restore(cause: NonNullable<UndoStatus['cause']>): boolean {
    if (this.#kept === null || this.#kept.undone || this.refusal) return false;
    for (const [name, version] of this.#kept.versions) this.#options.installed.set(name, version);
    this.#kept.undone = { cause, bootId: this.#options.bootId() };
    return true;
  }
}

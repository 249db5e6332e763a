import type { CredentialRestartsBody } from '@muster/protocol/bodies';
import { machineLabel } from '../output/machine-label.ts';

type Copy = CredentialRestartsBody['copies'][number];

interface Step {
  /** One output line for each copy that has finished since the previous step. */
  readonly lines: readonly string[];
  /** Describes the copy being waited for, or null if none is left. */
  readonly waitsFor: string | null;
  /** Set when the restarts have ended without success. */
  readonly failure: string | null;
}

/** Tracks the restarts after a credential change. A copy is done once up for `MinReadySec=`. */
export class CredentialRestartTracker {
  readonly #upSince = new Map<string, number>();
  readonly #done = new Set<string>();

  /** Advances with the latest states of the copies. `now` is monotonic time in ms. */
  next(all: readonly Copy[], now: number): Step {
    const copies = all.map((copy, i) => {
      const { unit, machine } = copy;
      const hasSeveral = all[i - 1]?.unit === unit || all[i + 1]?.unit === unit;
      const label = hasSeveral ? `${unit} on ${machineLabel(machine)}` : unit;
      return { ...copy, label, key: hasSeveral ? `${unit} ${machine}` : unit };
    });
    const lines: string[] = [];
    for (const { key, label, state, reason, minReadyMs } of copies) {
      const since = this.#upSince.get(key) ?? now;
      if (state === 'up') this.#upSince.set(key, since);
      else this.#upSince.delete(key);
      const isDone = state === 'skipped' || (state === 'up' && now - since >= minReadyMs);
      if (!isDone || this.#done.has(key)) continue;
      const what = state === 'up' ? 'restarted' : `is not restarted now: ${reason}`;
      lines.push(`${label} ${what} (${this.#done.add(key).size} of ${copies.length})`);
    }
    const open = copies.filter(
      ({ key, state }) => !this.#done.has(key) && state !== 'failed' && state !== 'stuck',
    );
    const first = open.find(({ state }) => state !== 'waiting') ?? open[0];
    if (first === undefined) return { lines, waitsFor: null, failure: failureOf(copies) };
    return {
      lines,
      waitsFor: first.reason === null ? first.label : `${first.label}: ${first.reason}`,
      failure: null,
    };
  }
}

function failureOf(copies: readonly (Copy & { readonly label: string })[]): string | null {
  const failed = copies.find(({ state }) => state === 'failed');
  const stuck = copies.filter(({ state }) => state === 'stuck');
  const left = `${stuck.length} of ${copies.length} ${stuck.length === 1 ? 'is' : 'are'} not restarted`;
  if (failed === undefined) {
    if (stuck.length === 0) return null;
    return `${left}: ${stuck[0]?.reason}. The value is stored, and "musterctl restart" gives it to a unit at once`;
  }
  const cause = `${failed.label}: ${failed.reason}`;
  const undo = 'If the value is wrong, "musterctl secret undo" brings the previous one back';
  if (stuck.length === 0) return `${cause}. ${undo}`;
  return `${cause}, so ${left}. ${undo}. Otherwise repair ${failed.unit}, and the restarts go on`;
}

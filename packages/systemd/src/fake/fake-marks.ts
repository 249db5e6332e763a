import { skippedStartResult } from '@muster/core/interfaces/systemd';
import { isOnceJobDone } from '@muster/core/model/job-run';
import type { JobRunMark, JobRunStage } from '@muster/core/model/job-run';
import { unitFactsOf } from '@muster/core/unit-facts/unit-facts';

/** The marks of jobs with `Once=yes`, and what the lines in their unit files do with them. */
export class FakeMarks {
  readonly #marks = new Map<string, JobRunMark>();

  get(name: string): JobRunMark | null {
    return this.#marks.get(name) ?? null;
  }

  set(name: string, mark: JobRunMark | null): void {
    const before = this.get(name);
    if (mark === null) this.#marks.delete(name);
    else if (before?.run !== mark.run) this.#marks.set(name, mark);
    else if (mark.stage === 'withdrawn') this.move(name, 'permitted', mark.stage);
    else if (mark.stage !== 'permitted') this.#marks.set(name, mark);
  }

  clear(): void {
    this.#marks.clear();
  }

  /** Returns the result of a start job that does not run the unit. null: the unit may run. */
  refusal(name: string, text: string): string | null {
    const stage = this.get(name)?.stage;
    if (stage === 'permitted' || !unitFactsOf(name, text).isOnce) return null;
    return isOnceJobDone(stage) ? skippedStartResult : 'assert';
  }

  /** Does nothing unless the mark is in the stage `from`. */
  move(name: string, from: JobRunStage, to: JobRunStage): void {
    const mark = this.get(name);
    if (mark?.stage === from) this.#marks.set(name, { ...mark, stage: to });
  }
}

import type { ProjectPlanBody, UnitChangeBody } from '@muster/protocol';
import type { TreeChange, TreePair } from '../file-changes/compare-trees.ts';

/** A position in the user's files. */
export interface Place {
  /** Null if there is no local file, as for a removed option or in an undo. */
  readonly path: string | null;
  /** The line, counted from 1, or null for the whole file. */
  readonly line: number | null;
}

type OptionChange = UnitChangeBody['options'][number];

/** Maps positions in the merged texts that musterd sees back to the user's files and lines. */
export interface Locator {
  /** @param line - a line of the text that was sent, or null for the unit file as a whole */
  ofLine(unit: string, line: number | null): Place;
  /** Finds the option that a message names, or else the unit file. */
  ofMessage(unit: string, message: string): Place;
  ofOption(unit: string, option: OptionChange): Place;
}

export type LocatedOption = OptionChange & Place;

export interface LocatedChange extends Omit<UnitChangeBody, 'options'> {
  readonly path: string | null;
  readonly options: readonly LocatedOption[];
  /** The destinations whose files change, if any. The plan's `trees` has the details. */
  readonly trees?: readonly TreePair[];
}

/** A plan as `-o json` prints it. */
export interface LocatedPlan extends Omit<ProjectPlanBody, 'changes'> {
  readonly changes: readonly LocatedChange[];
  /** The file changes. Absent if no files change. */
  readonly trees?: readonly TreeChange[];
  /** The size of the files to upload. Absent if there are none, or if it is unknown. */
  readonly bytesToSend?: number;
}

export const nowhere: Place = { path: null, line: null };

/** A locator that finds nothing, for changes that do not come from a directory. */
export const withoutFiles: Locator = {
  ofLine: () => nowhere,
  ofMessage: () => nowhere,
  ofOption: () => nowhere,
};

export function locatePlan(plan: ProjectPlanBody, locator: Locator): LocatedPlan {
  const changes = plan.changes.map((change) => ({
    ...change,
    path: locator.ofLine(change.unit, null).path,
    options: change.options.map((each) => ({ ...each, ...locator.ofOption(change.unit, each) })),
  }));
  return { ...plan, changes };
}

/** Formats a place such as `units/web.service:12`. */
export function placeText({ path, line }: Place): string | null {
  return path === null || line === null ? path : `${path}:${line}`;
}

import type { ProjectPlanBody, UnitChangeBody } from '@muster/protocol';
import type { TreeChange, TreePair } from '../file-changes/compare-trees.ts';

/** A position in the user's files. */
export interface Place {
  /** null: no file has it, as with a removed option, or in an undo. */
  readonly path: string | null;
  /** From 1. null: the file as a whole. */
  readonly line: number | null;
}

type OptionChange = UnitChangeBody['options'][number];

/** Finds the files behind the merged texts, which are all that musterd knows. */
export interface Locator {
  /** @param line - of the text that was sent; null for the unit file as a whole */
  ofLine(unit: string, line: number | null): Place;
  /** Finds the option that a message names, or else the unit file. */
  ofMessage(unit: string, message: string): Place;
  ofOption(unit: string, option: OptionChange): Place;
}

export type LocatedOption = OptionChange & Place;

export interface LocatedChange extends Omit<UnitChangeBody, 'options'> {
  readonly path: string | null;
  readonly options: readonly LocatedOption[];
  /** The places whose files change. The plan's `trees` describe them. Absent: there are none. */
  readonly trees?: readonly TreePair[];
}

/** A plan as `-o json` prints it. */
export interface LocatedPlan extends Omit<ProjectPlanBody, 'changes'> {
  readonly changes: readonly LocatedChange[];
  /** Absent: no files change. */
  readonly trees?: readonly TreeChange[];
  /** The size of the files that the cluster lacks. Absent: there are none, or it is not known. */
  readonly bytesToSend?: number;
}

export const nowhere: Place = { path: null, line: null };

/** For changes that do not come from a directory. */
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

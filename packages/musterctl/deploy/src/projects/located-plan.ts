import type { ProjectPlanBody, PlannedUnitChangeBody } from '@muster/protocol/bodies';
import type {
  BundleChange,
  BundleDigestPair,
} from '@muster/artifacts/file-changes/compare-bundles';

/** A position in the user's files. */
interface PlanFileLocation {
  /** Null if there is no local file, as for a removed option or in an undo. */
  readonly path: string | null;
  /** The line, counted from 1, or null for the whole file. */
  readonly line: number | null;
}

type OptionChange = PlannedUnitChangeBody['options'][number];

/** Maps positions in the merged texts that musterd sees back to the user's files and lines. */
export interface SourceLineMapper {
  /** @param line - a line of the text that was sent, or null for the unit file as a whole */
  ofLine(unit: string, line: number | null): PlanFileLocation;
  /** Finds the option that a message names, or else the unit file. */
  ofMessage(unit: string, message: string): PlanFileLocation;
  ofOption(unit: string, option: OptionChange): PlanFileLocation;
}

export type OptionChangeWithLine = OptionChange & PlanFileLocation;

export interface UnitChangeWithPath extends Omit<PlannedUnitChangeBody, 'options'> {
  readonly path: string | null;
  readonly options: readonly OptionChangeWithLine[];
  /** The destinations whose files change, if any. The plan's `trees` has the details. */
  readonly trees?: readonly BundleDigestPair[];
}

/** A plan as `-o json` prints it. */
export interface PlanWithLocations extends Omit<ProjectPlanBody, 'changes'> {
  readonly changes: readonly UnitChangeWithPath[];
  /** The file changes. Absent if no files change. */
  readonly trees?: readonly BundleChange[];
  /** The size of the files to upload. Absent if there are none, or if it is unknown. */
  readonly bytesToSend?: number;
  /** With --atomic: why the undo would be refused once the plan is carried out. */
  readonly undoRefusal?: string;
}

export const unknownLocation: PlanFileLocation = { path: null, line: null };

/** A locator that finds nothing, for changes that do not come from a directory. */
export const nullLineMapper: SourceLineMapper = {
  ofLine: () => unknownLocation,
  ofMessage: () => unknownLocation,
  ofOption: () => unknownLocation,
};

export function addFileLocations(
  plan: ProjectPlanBody,
  locator: SourceLineMapper,
): PlanWithLocations {
  const changes = plan.changes.map((change) => ({
    ...change,
    path: locator.ofLine(change.unit, null).path,
    options: change.options.map((each) => ({ ...each, ...locator.ofOption(change.unit, each) })),
  }));
  return { ...plan, changes };
}

/** Formats a place such as `units/web.service:12`. */
export function formatLocation({ path, line }: PlanFileLocation): string | null {
  return path === null || line === null ? path : `${path}:${line}`;
}

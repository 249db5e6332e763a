import type { FileSource } from '@muster/core/files/sources';
import type { DirectoryProblem } from '@muster/project-files/directory/problems';
import type { DirectoryUnit } from '@muster/project-files/directory/read-directory';
import type { BuildJob } from '@muster/protocol/bodies';
import type { LocalBundle } from '../files/local-bundle.ts';

/** Problems and warnings about the inputs of a project's builds. */
export type BuildFindings = Readonly<Record<'problems' | 'warnings', DirectoryProblem[]>>;

export interface RecipeOutput {
  /** The path in the build's working directory. */
  readonly path: string;
  readonly label: string;
  /** If null, it is the only one that the machines have. */
  readonly architecture: string | null;
}

/** Says what one build does: that of `build:`, or that of an image. */
export interface BuildRecipe {
  readonly job: Pick<
    BuildJob,
    'command' | 'image' | 'variablePatterns' | 'memoryBytes' | 'timeoutMs'
  >;
  /** All that decides the outputs, apart from the architecture and the variables. */
  readonly keyInputs: readonly unknown[];
  /** Null if they cannot be read, which the findings then say. */
  readonly sources: LocalBundle | null;
  /** The units that ship an output. */
  readonly units: readonly DirectoryUnit[];
  /** @param folder - that of the unit file */
  includes(source: FileSource, folder: string): boolean;
  /** Returns null without readable sources. @throws {FileSourceError} */
  outputOf(source: FileSource, folder: string): RecipeOutput | null;
  /** Returns what the builder sees beside the sources, and the bundles to store for it. */
  tools(architecture: string): Promise<{ files: BuildJob['files']; bundles: LocalBundle[] }>;
}

import type { UnitFile } from '../unit-file/parser.ts';
import { boundSources, sourcesFor } from './tree-lines.ts';

/** The demands that the files of a unit make of a machine. */
export interface FileNeeds {
  /** Absent: the unit brings no files. */
  readonly files?: {
    /** The architectures for which each destination has a line, sorted. null: all of them. */
    readonly architectures: readonly string[] | null;
  };
}

export function readFileNeeds(file: UnitFile): FileNeeds {
  const sources = boundSources(file) ?? [];
  if (sources.length === 0) return {};
  if (sourcesFor(sources, undefined) !== null) return { files: { architectures: null } };
  const named = new Set(sources.flatMap(({ architecture }) => architecture ?? []));
  const architectures = [...named].filter((each) => sourcesFor(sources, each) !== null).sort();
  return { files: { architectures } };
}

/** Why the files do not suit an architecture. null: they do, or the architecture is not known. */
export function architectureMismatch(
  needs: FileNeeds['files'],
  architecture: string | undefined,
): string | null {
  const suited = needs?.architectures ?? null;
  if (suited === null || architecture === undefined || suited.includes(architecture)) return null;
  const only = suited.length === 0 ? '' : `, only for ${suited.join(' and ')}`;
  return `the unit has no complete Files= for ${architecture}${only}`;
}

/** Why a machine is not known to be able to run a unit with files. null: it is. */
export function unknownFileSupport(
  needs: FileNeeds['files'],
  machine: { readonly knowsFiles: boolean; readonly architecture?: string | undefined },
): string | null {
  if (needs === undefined) return null;
  if (!machine.knowsFiles) return 'its musterd is too old for Files=';
  const isOpen = needs.architectures !== null && machine.architecture === undefined;
  return isOpen ? 'its architecture is not known' : null;
}

import type { ProjectLimits } from '../model/limits.ts';
import type { Metadata } from '../model/machine.ts';
import { metadataMismatch } from '../options/metadata-expression.ts';
import { readMetadataConditions } from '../options/metadata.ts';

type ParsedConditions = ReturnType<typeof readMetadataConditions>;
const readings = new WeakMap<ProjectLimits['machines'], ParsedConditions>();

/**
 * Returns why a project may not use a machine, or null. The conditions are not merged with the
 * unit's `MachineMetadata=`, where another value for the same key would widen them.
 */
export function projectMachineMismatch(
  { project, machines }: ProjectLimits,
  metadata: Metadata,
): string | null {
  const read = readings.get(machines) ?? readMetadataConditions('--machines', machines);
  readings.set(machines, read);
  return read.problems[0] ?? metadataMismatch(read, metadata, `--machines of ${project}`);
}

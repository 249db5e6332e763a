import type { UnitRegistry } from '@muster/core/interfaces/unit-registry';
import { variablesSecretOf } from '@muster/core/projects/project-variables';
import { messageOf } from '@muster/core/runtime/errors';
import { plannedVariableWarnings } from '../credentials/variable-warnings.ts';
import type { RevisionDraft } from './draft.ts';

/** Returns a plan's warnings about `musterctl env`, under one of the units that it changes. */
export async function variableWarningsOfRevision(
  registry: UnitRegistry,
  { snapshot, project, wanted, due }: RevisionDraft,
): Promise<ReadonlyMap<string, readonly string[]>> {
  const [first] = due;
  if (first === undefined || !snapshot.credentials.has(variablesSecretOf(project.name)))
    return new Map();
  const units = [...wanted.units].map(([name, { hash }]) => ({
    name,
    text: wanted.files.get(hash) ?? '',
  }));
  try {
    const { readers, warnings } = await plannedVariableWarnings(
      registry,
      snapshot,
      project.name,
      units,
    );
    const unit = due.find(({ name }) => readers.includes(name)) ?? first;
    return new Map([[unit.name, warnings]]);
  } catch (error) {
    // Workers make plans, but cannot read secrets.
    return new Map([[first.name, [`the variables could not be checked: ${messageOf(error)}`]]]);
  }
}

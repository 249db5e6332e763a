import { rollingBackPhrase } from '@muster/core/projects/atomic-undo';
import { currentProjectRevision } from '@muster/core/projects/pending-writes';
import type { ProjectAppliedBody } from '@muster/protocol/bodies';
import { RequestError } from '../common/errors.ts';
import { applyProject, currentSnapshot } from './apply-project.ts';
import type { ProjectApplyContext } from './apply-project.ts';
import { renderRollout } from './render-projects.ts';

/**
 * Deploys the revision that the leader has just rolled back again, as a new one. Returns null if
 * there is none. The retry of a stuck rollback must not bring the failed code back.
 * @throws {RequestError} while the rollback is under way
 */
export async function redoUndoneRevision(
  writer: ProjectApplyContext,
  name: string,
): Promise<ProjectAppliedBody | null> {
  const snapshot = await currentSnapshot(writer, name);
  const project = snapshot.projects.get(name);
  const failed = project && currentProjectRevision(snapshot, project)?.undoes?.number;
  if (project === undefined || failed === undefined) return null;
  const { state } = renderRollout(snapshot, writer.explainer, name);
  if (state === 'stuck') return null;
  if (state === 'rolling')
    throw new RequestError(
      'conflict',
      `${rollingBackPhrase(`revision ${failed}`)}: retry after that`,
    );
  return applyProject(writer, name, { undo: failed, base: project.revision, isRedo: true });
}

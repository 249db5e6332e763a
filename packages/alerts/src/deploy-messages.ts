import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { AlertEvent, AlertState } from '@muster/core/model/notify';
import type { ProjectRevision } from '@muster/core/model/project';
import { enqueue } from './plan-changes.ts';

type Records = Pick<
  ClusterSnapshot,
  'notify' | 'projects' | 'projectRevisions' | 'restore' | 'revision'
>;

/**
 * Queues a message for each completed rollout that has not been announced. The queue and the list
 * of what was announced are one record, so another leader neither repeats nor skips a message.
 * Returns `record` itself if there is nothing new.
 */
export function queueDeployMessages(record: AlertState, cluster: Records, now: number): AlertState {
  const { notify, projects, projectRevisions, restore, revision } = cluster;
  if (notify?.deploysAfter === undefined) return record;
  // The revisions in a backup were announced by the cluster that made it.
  const after = Math.max(notify.deploysAfter, (restore?.firstRevision ?? 0) - 1);

  // A project that was destroyed counts its revisions from 1 again.
  const kept = (record.announced ?? []).filter(
    ({ project, number }) => number <= (projects.get(project)?.revision ?? 0),
  );
  const last = new Map(kept.map(({ project, number }) => [project, number]));
  const deploys = [...projects.values()].flatMap(({ name, done }) =>
    done
      .filter((number) => number > (last.get(name) ?? 0))
      .flatMap((number) => projectRevisions.get(name)?.get(number) ?? [])
      .filter((each) => each.createRevision > after && isDeploy(each)),
  );
  if (deploys.length === 0 && kept.length === (record.announced?.length ?? 0)) return record;

  for (const { project, number } of deploys) last.set(project, number);
  const announced = [...last].map(([project, number]) => ({ project, number }));
  const messages = deploys.map((each, i) => deployMessage(each, `${revision}.d${i + 1}`, now));
  return enqueue({ ...record, announced }, messages);
}

/** An undo and the destruction of a project are revisions too. */
function isDeploy({ units, restores }: ProjectRevision): boolean {
  return units.size > 0 && restores === undefined;
}

/** Its state is `ended`, because it opens no problem. */
function deployMessage(deploy: ProjectRevision, id: string, at: number): AlertEvent {
  const { project, number, origin } = deploy;
  const from = /^[\da-f]+(-dirty)?$/.test(origin.commit ?? '') ? `, from ${origin.commit}` : '';
  const title = `${project}, revision ${number}${from}`;
  return { id, state: 'ended', key: `deploy/${project}`, code: 'deployed', title, why: '', at };
}

import type { RolloutWrite } from '@muster/core/interfaces/leadership';
import type { ProjectRevisionSwitch, ProjectLimitsWrite } from '@muster/core/interfaces/projects';
import type { Project } from '@muster/core/model/project';
import type { Origin } from '@muster/core/model/unit';
import { InvalidInputError } from '@muster/core/runtime/errors';
import { newNonce } from '../store/nonce.ts';
import { put, remove } from '../store/store.ts';
import { etcdTxnLimits, recordWrite, unconditionalWrite } from './conditional-writes.ts';
import type { ConditionalWrite } from './conditional-writes.ts';
import { putOrRemovePin } from './discovery-codec.ts';
import type { EtcdKeyBuilder } from './keys.ts';
import { encodeLimits, encodeProject, encodeProjectRevision } from './project-codec.ts';
import { encodeRuns } from './run-codec.ts';
import { unitRecordWrite } from './unit-writes.ts';

/** Stores unit files. No compare is needed, because the key of a file is the hash of its text. */
export function unitFileWrites(
  keys: EtcdKeyBuilder,
  files: ReadonlyMap<string, string>,
): ConditionalWrite[] {
  return [...files].map(([hash, text]) => unconditionalWrite([put(keys.file(hash), text)]));
}

export function activateRevisionWrite(
  keys: EtcdKeyBuilder,
  { project, revision, expired, limitsRevision = 0 }: ProjectRevisionSwitch,
): ConditionalWrite {
  if (revision === null) return projectChange(keys, project);
  const nonce = newNonce();
  const whole = encodeProjectRevision(revision, nonce);
  // If the record is too large with its planned machines, it is stored without them.
  const value =
    Buffer.byteLength(whole) <= etcdTxnLimits.maxBytes
      ? whole
      : encodeProjectRevision({ ...revision, planned: new Map() }, nonce);
  if (Buffer.byteLength(value) > etcdTxnLimits.maxBytes) {
    throw new InvalidInputError(
      `the list of the ${revision.units.size} units of project ${project.name} is larger than the ${etcdTxnLimits.maxBytes} bytes that etcd writes at once: split the project`,
    );
  }
  const key = keys.revision(project.name, revision.number);
  return {
    // The revision's key is expected too, so that its nonce is found after a lost response. The
    // project's record would not do, because the leader soon rewrites it.
    expect: new Map([
      [keys.project(project.name), project.modRevision],
      [key, 0],
      [keys.limits(project.name), limitsRevision],
    ]),
    ops: [
      put(key, value),
      put(keys.project(project.name), encodeProject(project, nonce)),
      ...expired.map((number) => remove(keys.revision(project.name, number))),
    ],
    nonce,
  };
}

/** The project's record is rewritten, so that an undo to one of these revisions has a conflict. */
export function expireRevisionsWrite(
  keys: EtcdKeyBuilder,
  project: Project,
  numbers: readonly number[],
  origin: Origin,
): ConditionalWrite {
  const done = project.done.filter((number) => !numbers.includes(number));
  const write = projectChange(keys, { ...project, done });
  return {
    ...write,
    ops: [...write.ops, ...numbers.map((number) => remove(keys.revision(project.name, number)))],
    audit: numbers.map((number) => ({ type: 'expired', project: project.name, number, origin })),
  };
}

export function projectLimitsWrite(
  keys: EtcdKeyBuilder,
  { project, limits, expect }: ProjectLimitsWrite,
): ConditionalWrite {
  const write = recordWrite(keys.limits(project), expect.limits, limits, encodeLimits);
  const nonce = write.nonce ?? newNonce();
  return {
    expect: new Map([
      ...write.expect,
      [keys.project(project), expect.project],
      [keys.lastClaim, expect.lastClaim],
    ]),
    ops: [...write.ops, put(keys.lastClaim, JSON.stringify({ nonce }))],
    nonce,
  };
}

export function forgetUnitWrite(keys: EtcdKeyBuilder, unit: string): ConditionalWrite {
  const ops = [keys.home(unit), keys.runs(unit)].map(remove);
  return { expect: new Map([[keys.unit(unit), 0]]), ops, nonce: null };
}

/** Returns a rollout step's writes. Each fails if the project has switched to another revision. */
export function rolloutWrites(keys: EtcdKeyBuilder, step: RolloutWrite): ConditionalWrite[] {
  const { project } = step;
  const key = keys.project(project.name);
  const expect = new Map([[key, project.modRevision]]);
  switch (step.type) {
    case 'units':
      return step.writes.map((write) => {
        const change = unitRecordWrite(keys, write);
        // The unit files need no write, because the project's revision keeps them stored.
        const ops = change.ops.filter((op) => op.key === keys.unit(write.name));
        return { ...change, ops, expect: new Map([...change.expect, ...expect]) };
      });
    case 'homes':
      return step.writes.map(({ unit, pin, expect: revision }) => {
        const nonce = newNonce();
        const ops = [putOrRemovePin(keys.home(unit), pin, nonce)];
        return { expect: new Map([[keys.home(unit), revision], ...expect]), ops, nonce };
      });
    case 'inherit-runs':
      return step.records.map((record) => {
        const write = recordWrite(keys.runs(record.unit), record.modRevision, record, encodeRuns);
        return { ...write, expect: new Map([...write.expect, ...expect]) };
      });
    case 'forget-runs':
      return step.records.map(({ unit, modRevision }) => ({
        expect: new Map([[keys.runs(unit), modRevision], [keys.unit(unit), 0], ...expect]),
        ops: [remove(keys.runs(unit))],
        nonce: null,
      }));
    case 'progress':
      return [projectChange(keys, project)];
    case 'end': {
      const revisions = step.revisions.map((number) => keys.revision(project.name, number));
      return [{ expect, ops: [key, ...revisions].map(remove), nonce: null }];
    }
  }
}

function projectChange(keys: EtcdKeyBuilder, project: Project): ConditionalWrite {
  return recordWrite(keys.project(project.name), project.modRevision, project, encodeProject);
}

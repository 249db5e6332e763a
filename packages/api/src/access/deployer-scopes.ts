import {
  isFileConfinedToProject,
  projectNotConfinedError,
  projectOwnsBuilderName,
  projectOwnsUnitName,
  snapshotWithProjectLimits,
  bundleDigestsOfProject,
  wasUnitOnMachine,
} from '@muster/control/access/deployer-rights';
import { budgetBytesPerWrite, deployerBudgetsOf } from '@muster/control/access/hourly-budgets';
import type { ControlContext } from '@muster/control/common/context';
import { RequestError } from '@muster/control/common/errors';
import { checkedPreviewLimits, storePreviewLimits } from '@muster/control/limits/write-limits';
import { isProjectOwnedName, projectNamePrefix } from '@muster/core/confinement/ownership';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { UnitRegistry } from '@muster/core/interfaces/unit-registry';
import { builderProjectOf } from '@muster/core/projects/builder-unit';
import { NotFoundError } from '@muster/core/runtime/errors';
import { projectApplyRequest } from '@muster/protocol/schemas/project-schemas';
import { quoted } from '@muster/protocol/schemas/quoted';
import type { HttpExchange } from '../http/exchange.ts';
import { isMutatingRequest } from '../http/permission.ts';
import type { ProjectNameSource, EndpointAccessRule } from '../http/permission.ts';
import { peekJsonBody } from '../http/request-body.ts';
import { validateBody } from '../v1/check-body.ts';
import { readDestroyRequest, readUnitsRequest } from '../v1/read-request.ts';
import { previewNamedIn } from './preview-scope.ts';

interface Asked extends Pick<HttpExchange, 'params' | 'query'> {
  readonly snapshot: ClusterSnapshot;
  readonly project: string;
  readonly body: unknown;
}

interface Scope {
  readonly readsBody?: true;
  /** Throws unless all of the request lies within the project. */
  readonly check: (asked: Asked) => void;
  /** Whether the request only stops, undoes or destroys. By default, only a DELETE does. */
  readonly isRetreat?: (body: unknown) => boolean;
}

const scopes: Readonly<Record<ProjectNameSource, Scope>> = {
  project: { check: checkProject },
  revision: {
    readsBody: true,
    check: checkRevision,
    isRetreat: (body) => validateBody(projectApplyRequest, body).units === undefined,
  },
  unit: { check: (asked) => checkName(asked, asked.params['name'] ?? '') },
  copy: { check: (asked) => checkCopy(asked, originalOf(asked.params['name'] ?? '')) },
  run: { check: checkRun },
  'unit-states': { readsBody: true, check: checkStates, isRetreat: onlyStops },
  'unit-names': {
    readsBody: true,
    check: (asked) => readDestroyRequest(asked.body).forEach((name) => checkName(asked, name)),
    isRetreat: () => true,
  },
  credential: { check: checkCredential },
  tree: { check: checkBundle },
  // These handlers narrow their work to `caller.project`.
  caller: { check: () => undefined },
  journal: { readsBody: true, check: () => undefined },
};

/**
 * Restricts deployers to their projects. The check runs on the machine that gets the request,
 * because a request that is forwarded to another machine has the rights of a server.
 */
export class DeployerGate {
  readonly #units: UnitRegistry;
  readonly #budgets: ReturnType<typeof deployerBudgetsOf>;

  constructor(context: ControlContext) {
    this.#units = context.units;
    this.#budgets = deployerBudgetsOf(context);
  }

  /** Returns the exchange with the project's budget. @throws {RequestError} 403 or 429 */
  async admit(exchange: HttpExchange, permission: EndpointAccessRule): Promise<HttpExchange> {
    const scope = permission.deployers;
    if (scope === undefined) return exchange;
    const { req, caller, params, query } = exchange;
    const own = caller.project ?? forbid(`the record of ${caller.name} names no project`);
    const { readsBody, check, isRetreat } = scopes[scope];
    const body = readsBody === true ? await peekJsonBody(exchange) : null;
    const snapshot = await snapshotWithProjectLimits(this.#units, own);
    if (snapshot === null) throw projectNotConfinedError(own);

    // The previews of a pool share their bundles, because the requests for those name no project.
    const isForPreview =
      snapshot.limits.get(own)?.previewHosts !== undefined &&
      scope !== 'caller' &&
      scope !== 'tree';
    const project = isForPreview ? previewNamedIn(snapshot, own, { scope, params, body }) : own;
    if (project === null)
      forbid(
        `a deployer of ${own} can do this only in a preview, which is an environment such as pr7`,
      );
    check({ snapshot, project, params, query, body });
    // Until a preview has limits, names with its prefix may belong to another project.
    if (isForPreview) checkedPreviewLimits(snapshot, project);

    const isRetreating = isRetreat?.(body) ?? req.method === 'DELETE';
    const budget = this.#budgets.of(own, isRetreating);
    if (isMutatingRequest(req.method ?? '', permission)) {
      budget.spend('etcd', budgetBytesPerWrite);
      // A secret or a build may come before the first apply of a preview.
      if (!isRetreating) await storePreviewLimits(this.#units, project);
    }
    return {
      ...exchange,
      caller: { ...caller, project, ...(isForPreview && { pool: own }) },
      budget,
    };
  }
}

function checkProject({ project, params: { project: named = '' } }: Asked): void {
  if (named !== project)
    forbid(`a deployer of ${project} cannot do this in project ${quoted(named)}`);
}

/** Unit names need no check here: the confinement rules refuse any that the project may not have. */
function checkRevision(asked: Asked): void {
  checkProject(asked);
  if (validateBody(projectApplyRequest, asked.body).adopt !== true) return;
  forbid('a deployer cannot adopt units: leave out --adopt');
}

function checkName({ snapshot, project }: Asked, name: string): void {
  if (projectOwnsUnitName(snapshot, project, name)) return;
  if (projectOwnsBuilderName(snapshot, project, name)) return;
  forbid(`unit ${quoted(name)} is not in project ${project}, so this needs an admin`);
}

/** Returns `web@1.service` for `muster-run-web-3f9a1c2e@1.service`, and other names unchanged. */
function originalOf(name: string): string {
  return name.replace(/^muster-run-([^@]+)-[0-9a-f]{8}(@.+)?\.service$/, '$1$2.service');
}

function checkCopy(asked: Asked, name: string): void {
  const { snapshot, query } = asked;
  checkName(asked, name);
  if (!snapshot.units.has(name)) throw new NotFoundError(`unit ${quoted(name)} does not exist`);
  if (query.getAll('machine').every((machine) => wasUnitOnMachine(snapshot, name, machine))) return;
  forbid(`a deployer can ask only the machines that have or had unit ${quoted(name)}`);
}

/** A run uses the machine's unit file, which can predate the limits, as after a restore. */
function checkRun(asked: Asked): void {
  const { snapshot, project, params, query } = asked;
  const { name = '' } = params;
  checkCopy(asked, name);
  const states = query.getAll('machine').flatMap((id) => snapshot.states.get(name)?.get(id) ?? []);
  if (states.every(({ hash }) => isFileConfinedToProject(snapshot, project, hash))) return;
  const builder = projectOwnsBuilderName(snapshot, project, name) && snapshot.units.get(name);
  if (builder && states.every(({ hash }) => hash === builder.hash)) return;
  forbid(
    `the machine has no sandboxed version of unit ${quoted(name)} yet: apply the project first`,
  );
}

function checkStates(asked: Asked): void {
  for (const { name, file, replace } of readUnitsRequest(asked.body)) {
    checkName(asked, name);
    if (builderProjectOf(name) !== null) forbid(`unit "${name}" is only for the run of a build`);
    if (!asked.snapshot.units.has(name))
      forbid(
        `unit "${name}" does not exist, and a deployer creates units only with "musterctl apply"`,
      );
    if (file !== undefined || replace === true)
      forbid(
        `a deployer sends the file of unit "${name}" only with "musterctl apply": to start it, name it outside its directory`,
      );
  }
}

function onlyStops(body: unknown): boolean {
  return readUnitsRequest(body).every(
    ({ desiredState = 'launched', restart = false }) =>
      desiredState !== 'launched' && restart === false,
  );
}

function checkCredential({ project, params: { credential = '' } }: Asked): void {
  if (isProjectOwnedName(project, credential)) return;
  forbid(
    `${quoted(credential)} is no secret of ${project}: begin the name with ${projectNamePrefix(project)}, and use a-z, 0-9, "-" and "."`,
  );
}

function checkBundle({ snapshot, project, params: { digest = '' } }: Asked): void {
  if (!bundleDigestsOfProject(snapshot, project).has(digest))
    forbid(`no revision of ${project} has these files`);
}

function forbid(message: string): never {
  throw new RequestError('forbidden', message);
}

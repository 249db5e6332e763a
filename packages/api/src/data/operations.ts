import { planDataRestore } from '@muster/control/data/plan-data-restore';
import {
  cancelDataOperation,
  requestDataOperation,
  withoutOperationOf,
} from '@muster/control/data/request-operation';
import { removeDataCopy, removeLocalDataCopy } from '@muster/control/data/remove-copy';
import { requestDataUndo, requestGoBackToCopy } from '@muster/control/data/request-undo';
import { backedUpDirectories, unitsWithBackup } from '@muster/core/data/backup-job';
import { backupUnitsOf } from '@muster/core/data/backup-names';
import { allDataCopies, doubtAboutPresentData } from '@muster/core/data/copies';
import { defaultSnapshotOf } from '@muster/core/data/default-snapshot';
import { currentFactsOf, dataOutside, unitsTiedTo } from '@muster/core/data/directories';
import { partialCopyText, wayBackOf } from '@muster/core/data/way-back';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import { effectiveDataOperation, canUndoDataRestore } from '@muster/core/model/data-operation';
import type { DataOperation } from '@muster/core/model/data-operation';
import { isUpgraded } from '@muster/core/model/releases';
import { currentBackupFaults, stoppedForBackup } from '@muster/core/status/data-backup-status';
import { mergeTimerHistory } from '@muster/core/unit-facts/timer-history';
import type { DataBackupsBody, DataCopiesBody, DataOperationBody } from '@muster/protocol/bodies';
import {
  dataCopyQuery,
  dataOperationCancelQuery,
  dataOperationQuery,
  dataOperationRequest,
  dataRestoreQuery,
} from '@muster/protocol/schemas/data-schemas';
import { addAuditFields } from '../http/audit.ts';
import type { HttpExchange } from '../http/exchange.ts';
import { writeContextOf } from '../http/write-context.ts';
import { snapshotGetOperation } from '../lists/list-handlers.ts';
import { readValidJson, validateQuery } from '../v1/check-body.ts';
import { defineOperations } from '../v1/define-operations.ts';
import { unitNameInPath } from '../v1/read-request.ts';

export const dataOperations = defineOperations({
  '/v1/data-backups': {
    GET: snapshotGetOperation('Lists the units with `Backup=`.', (snapshot, _, context) =>
      renderBackups(snapshot, context.clock.now()),
    ),
  },
  '/v1/units/{name}/data-restore-plan': {
    GET: {
      summary:
        'Returns the machine and the units for `musterctl data restore`, or why it cannot work.',
      query: dataRestoreQuery,
      errors: ['not-found', 'not-now'],
      handle: async (exchange, context) => {
        const name = unitNameInPath(exchange);
        const { machine, repeat } = validateQuery(dataRestoreQuery, exchange.query);
        const snapshot = (await context.units.cluster()).snapshot();
        const seen = repeat === 'true' ? withoutOperationOf(snapshot, name) : snapshot;
        return planDataRestore(seen, context.explainer, name, machine);
      },
    },
  },
  '/v1/units/{name}/data-way-back': {
    GET: {
      summary: 'Lists the ways back to other data of a unit, with what each one loses.',
      errors: [],
      handle: async (exchange, context) => {
        const snapshot = (await context.units.cluster()).snapshot();
        return { steps: wayBackOf(snapshot, unitNameInPath(exchange), context.clock.now()) };
      },
    },
  },
  '/v1/data-operations': {
    GET: {
      ...snapshotGetOperation(
        'Lists the latest move with data or restore of each unit, until a week after its end, or as long as it can be undone.',
        (snapshot) => ({
          revision: snapshot.revision,
          operations: [...snapshot.dataOperations.values()].map(renderOperation),
        }),
      ),
      // An error may quote the output of restic or of `RestoreCommand=`.
      roles: [],
    },
  },
  '/v1/units/{name}/data-operation': {
    POST: {
      changesUnits: true,
      summary: 'Asks the leader to move a unit with its data, or to restore its data.',
      description:
        'If the same operation is under way, it is returned. One that has failed halfway is continued.',
      query: dataOperationQuery,
      errors: ['conflict', 'machine-unreachable', 'not-found', 'not-now', 'store-full'],
      handle: async (exchange, context) => {
        const name = unitNameInPath(exchange);
        const request = await readValidJson(exchange, dataOperationRequest);
        addAuditFields(exchange.req, request);
        const writer = writeContextOf(exchange, context);
        const skipsStartCheck =
          validateQuery(dataOperationQuery, exchange.query).skipStartCheck === 'true';
        const { revision, operation } = await requestDataOperation(writer, name, request, {
          skipsStartCheck,
        });
        return { revision, operation: operation && renderOperation(operation) };
      },
    },
    DELETE: {
      summary: 'Asks the leader to undo a move with data or a restore, unless it is too late.',
      query: dataOperationCancelQuery,
      errors: ['conflict', 'not-found', 'not-now', 'store-full'],
      handle: async (exchange, context) => {
        const name = unitNameInPath(exchange);
        const force = validateQuery(dataOperationCancelQuery, exchange.query).force === 'true';
        addAuditFields(exchange.req, { force });
        const writer = writeContextOf(exchange, context);
        const { revision, operation } = await cancelDataOperation(writer, name, force);
        return { revision, operation: operation && renderOperation(operation) };
      },
    },
  },
  '/v1/units/{name}/data-undo': {
    POST: {
      changesUnits: true,
      summary: 'Asks the leader to return to the data that the latest restore has replaced.',
      errors: ['conflict', 'machine-unreachable', 'not-found', 'not-now', 'store-full'],
      handle: async (exchange, context) => {
        const writer = writeContextOf(exchange, context);
        const { revision, operation } = await requestDataUndo(writer, unitNameInPath(exchange));
        return { revision, operation: operation && renderOperation(operation) };
      },
    },
  },
  '/v1/data-copies': {
    GET: snapshotGetOperation(
      "Lists the copies of units' data that moves and restores have left on the machines.",
      (snapshot, _, context) => renderCopies(snapshot, context.clock.now()),
    ),
  },
  '/v1/units/{name}/data-copy': {
    POST: {
      changesUnits: true,
      summary: "Asks the leader to go back to a copy, and to set the unit's present data aside.",
      query: dataCopyQuery,
      errors: ['conflict', 'machine-unreachable', 'not-found', 'not-now', 'store-full'],
      handle: async (exchange, context) => {
        const writer = writeContextOf(exchange, context);
        const { revision, operation } = await requestGoBackToCopy(
          writer,
          unitNameInPath(exchange),
          copyInQuery(exchange),
        );
        return { revision, operation: operation && renderOperation(operation) };
      },
    },
    DELETE: {
      summary: 'Deletes a copy, unless a unit or an unfinished operation may need it.',
      query: dataCopyQuery,
      errors: [
        'conflict',
        'machine-unreachable',
        'not-found',
        'not-now',
        'refused',
        'restore-held',
      ],
      handle: async (exchange, context) => {
        const copy = copyInQuery(exchange);
        await removeDataCopy(
          { ...context, signal: exchange.signal },
          unitNameInPath(exchange),
          copy,
        );
        return { copy };
      },
    },
  },
  '/v1/local/units/{name}/data-copy': {
    DELETE: {
      roles: ['server'],
      worksOnWorkers: true,
      summary: 'Deletes a copy on this machine, after the same checks.',
      query: dataCopyQuery,
      errors: ['conflict', 'not-found', 'not-now', 'refused', 'restore-held'],
      handle: async (exchange, context) => {
        const copy = copyInQuery(exchange);
        await removeLocalDataCopy(context, unitNameInPath(exchange), copy);
        return { copy };
      },
    },
  },
});

function copyInQuery({ req, query }: HttpExchange): string {
  const { copy } = validateQuery(dataCopyQuery, query);
  addAuditFields(req, { copy });
  return copy;
}

function renderCopies(snapshot: ClusterSnapshot, now: number): DataCopiesBody {
  const copies = allDataCopies(snapshot).map((copy) => {
    const { unit, id, kind, machine, hostname, paths, writtenAt, bytes } = copy;
    const state = { reachable: copy.isReachable, complete: copy.isComplete };
    // The advice leaves out a copy that cannot be used now, and with it what the records say about it.
    const advice =
      copy.missing.length > 0
        ? partialCopyText(copy)
        : wayBackOf(snapshot, unit, now).find((step) => step.copy === id)?.text;
    const price = `${advice ?? 'Going back to it loses what was written elsewhere'}.`;
    const doubt = copy.isComplete ? doubtAboutPresentData(snapshot, unit) : null;
    return { unit, id, kind, machine, hostname, ...state, paths, writtenAt, bytes, price, doubt };
  });
  const snapshots = [...new Set(copies.map(({ unit }) => unit))].flatMap((unit) => {
    const latest = defaultSnapshotOf(snapshot, unit, now);
    return latest.kind === 'known' ? { unit, id: latest.id, at: latest.at } : [];
  });
  return { revision: snapshot.revision, copies, snapshots };
}

function renderOperation(operation: DataOperation): DataOperationBody {
  const { unit, kind, requestedAt, origin, to, phase, units, launched, oldData } = operation;
  const canUndo = canUndoDataRestore(operation);
  const { original, origin: restoreOrigin } = canUndo
    ? effectiveDataOperation(operation)
    : operation;
  return {
    unit,
    kind,
    requestedAt,
    by: origin.by,
    at: origin.at ?? null,
    from: operation.from ?? null,
    to,
    snapshot: operation.snapshot ?? null,
    ...(operation.source && { source: operation.source }),
    ...(operation.isPartial && { partial: true }),
    phase,
    units,
    launched,
    loaded: operation.loaded,
    oldData,
    ...(operation.isUndo && { undo: true }),
    ...(original && { oldDataOn: original.machine }),
    ...(operation.original?.copy !== undefined && { copy: operation.original.copy }),
    ...(operation.hasStartFailed && { startFailed: true }),
    ...(canUndo && { canUndo }),
    ...(canUndo && restoreOrigin.at !== undefined && { restoredAt: restoreOrigin.at }),
    messages: operation.messages,
    bytes: operation.bytes ?? null,
    waitsFor: operation.waitsFor ?? null,
    result: operation.result ?? null,
    error: operation.error ?? null,
  };
}

function renderBackups(snapshot: ClusterSnapshot, now: number): DataBackupsBody {
  const faults = currentBackupFaults(snapshot);
  const backups = unitsWithBackup(snapshot).flatMap((unit) => {
    const policy = currentFactsOf(snapshot, unit).backup;
    if (policy === null) return [];
    const history = mergeTimerHistory(snapshot, backupUnitsOf(unit).timer, now);
    const units = unitsTiedTo(snapshot, unit);
    return {
      unit,
      project: snapshot.units.get(unit)?.project?.name ?? null,
      calendar: policy.calendar,
      // A machine of the previous release does not pause.
      method: policy.method === 'paused' && !isUpgraded(snapshot) ? 'live' : policy.method,
      lastSuccess: history?.lastSuccess ?? null,
      result: history?.run?.result ?? null,
      units,
      omitted: dataOutside(snapshot, units, backedUpDirectories(snapshot, unit)),
      stopped: stoppedForBackup(snapshot, unit).map((state) => state.unit),
      faults: faults.filter((fault) => fault.unit === unit).map(({ code }) => code),
    };
  });
  return { revision: snapshot.revision, backups };
}

import {
  backupUnitsOf,
  currentFactsOf,
  mergeTimerHistory,
  unitsTiedTo,
  unitsWithBackup,
} from '@muster/core';
import type { ClusterSnapshot } from '@muster/core';
import type { DataBackupsBody } from '@muster/protocol';
import {
  dataBackupsResponse,
  dataRestorePlanResponse,
  dataRestoreQuery,
} from '@muster/protocol/schemas/data-schemas';
import { snapshotGetOperation } from '../lists/list-handlers.ts';
import { validateQuery } from '../v1/check-body.ts';
import type { OperationsByPath } from '../v1/openapi.ts';
import { unitNameInPath } from '../v1/read-request.ts';
import { planDataRestore } from './plan-data-restore.ts';

export const dataOperations: OperationsByPath = {
  '/v1/data-backups': {
    GET: snapshotGetOperation(
      'Lists the units with `Backup=`.',
      dataBackupsResponse,
      (snapshot, _, context) => renderBackups(snapshot, context.clock.now()),
    ),
  },
  '/v1/units/{name}/data-restore-plan': {
    GET: {
      summary:
        'Returns the machine and the units for `musterctl data restore`, or why it cannot work.',
      query: dataRestoreQuery,
      responses: { 200: dataRestorePlanResponse },
      errors: ['not-found', 'not-now', 'older-version'],
      handle: async (exchange, context) => {
        const name = unitNameInPath(exchange);
        const { machine } = validateQuery(dataRestoreQuery, exchange.query);
        const snapshot = (await context.units.cluster()).snapshot();
        return planDataRestore(snapshot, context.explainer, name, machine);
      },
    },
  },
};

function renderBackups(snapshot: ClusterSnapshot, now: number): DataBackupsBody {
  const backups = unitsWithBackup(snapshot).flatMap((unit) => {
    const policy = currentFactsOf(snapshot, unit).backup;
    if (policy === null) return [];
    const history = mergeTimerHistory(snapshot, backupUnitsOf(unit).timer, now);
    return {
      unit,
      project: snapshot.units.get(unit)?.project?.name ?? null,
      calendar: policy.calendar,
      method: policy.method,
      lastSuccess: history?.lastSuccess ?? null,
      result: history?.run?.result ?? null,
      units: unitsTiedTo(snapshot, unit),
    };
  });
  return { revision: snapshot.revision, backups };
}

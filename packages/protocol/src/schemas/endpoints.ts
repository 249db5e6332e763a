import * as Type from '@sinclair/typebox';
import * as access from './access-schemas.ts';
import * as attempts from './attempt-schemas.ts';
import * as backup from './backup-schemas.ts';
import * as builds from './build-schemas.ts';
import * as downloads from './download-schemas.ts';
import * as bundles from './bundle-schemas.ts';
import * as changes from './change-responses.ts';
import * as cluster from './cluster-responses.ts';
import * as data from './data-schemas.ts';
import * as discovery from './discovery-schemas.ts';
import * as disks from './disk-schemas.ts';
import * as encryption from './encryption-schemas.ts';
import * as events from './event-schemas.ts';
import * as firewall from './firewall-schemas.ts';
import * as history from './history-schemas.ts';
import * as images from './image-schemas.ts';
import * as journal from './journal-schemas.ts';
import * as limits from './limits-schemas.ts';
import * as machines from './machine-responses.ts';
import * as moves from './move-responses.ts';
import * as notify from './notify-schemas.ts';
import * as projects from './project-schemas.ts';
import * as policy from './policy-schemas.ts';
import * as requests from './requests.ts';
import * as restores from './restore-schemas.ts';
import * as routes from './route-responses.ts';
import * as runs from './run-schemas.ts';
import * as servers from './server-responses.ts';
import * as store from './store-schemas.ts';
import * as timers from './timer-responses.ts';
import * as units from './unit-responses.ts';
import * as updates from './update-schemas.ts';
import * as use from './use-schemas.ts';
import * as variables from './variable-schemas.ts';
import * as wait from './wait-line.ts';

/** The bodies that one method of one path takes and returns. */
export interface EndpointSchemas {
  readonly body?: Type.TSchema;
  /** The content type of the request body. The default is JSON. */
  readonly bodyType?: string;
  /** For a stream, this is the schema of one line or event. */
  readonly response: Type.TSchema;
  /** The statuses of a success, the usual one first. The default is 200. */
  readonly statuses?: readonly number[];
  /** The content type of the response. The default is JSON. */
  readonly contentType?: string;
}

const binary = 'application/octet-stream';
const jsonLines = 'application/x-ndjson';
const text = { response: Type.String(), contentType: 'text/plain; charset=utf-8' };
const frames = {
  response: Type.String({ description: 'The frames of `Upgrade: muster-run`.' }),
  statuses: [101],
  contentType: binary,
};

/**
 * The bodies of all endpoints of /v1. The handlers and the client both get their types from this
 * table, so they cannot disagree. Clients must import only its type, see `../endpoint-types.ts`.
 */
export const endpoints = {
  'GET /v1/version': { response: cluster.versionResponse },
  'GET /v1/openapi.json': { response: Type.Object({}, { additionalProperties: true }) },

  'POST /v1/join': { body: access.joinRequest, response: access.issuedCertificatesResponse },
  'POST /v1/join/role': { body: access.tokenRoleRequest, response: access.tokenRoleResponse },
  'POST /v1/renew': { response: access.issuedCertificatesResponse },
  'GET /v1/tokens': { response: access.tokensResponse },
  'POST /v1/tokens': {
    body: access.createTokenRequest,
    response: access.newTokenResponse,
    statuses: [201],
  },
  'DELETE /v1/tokens/{token}': { response: access.tokenInfoResponse },
  'GET /v1/certificates': { response: access.identitiesResponse },
  'DELETE /v1/certificates/{holder}': { response: access.identityResponse },

  'GET /v1/cluster': { response: cluster.clusterResponse },
  'PATCH /v1/cluster': {
    body: policy.schedulerPolicyPatch,
    response: policy.schedulerPolicyResponse,
  },
  'POST /v1/cluster/finish-upgrade': { response: cluster.upgradeFinishedResponse },
  'GET /v1/rebalance': { response: cluster.rebalanceStatusResponse },
  'POST /v1/rebalance': {
    body: requests.rebalanceRequest,
    response: cluster.rebalanceBegunResponse,
    statuses: [200, 202],
  },
  'DELETE /v1/rebalance': { response: cluster.rebalanceStoppedResponse, statuses: [200, 202] },
  'GET /v1/rebalance/plan': { response: cluster.rebalancePlanResponse },
  'GET /v1/firewall': { response: firewall.firewallResponse },
  'POST /v1/firewall/admit': { response: firewall.etcdAdmissionResponse },
  'PATCH /v1/firewall': { body: firewall.firewallPatch, response: firewall.firewallResponse },
  'GET /v1/encryption': { response: encryption.encryptionResponse },
  'PATCH /v1/encryption': {
    body: encryption.encryptionPatch,
    response: encryption.encryptionResponse,
  },
  'GET /v1/causes': { response: cluster.clusterProblemsResponse },
  'GET /v1/notify': { response: notify.alertSettingsResponse },
  'PATCH /v1/notify': { body: notify.alertSettingsPatch, response: notify.alertSettingsResponse },
  'DELETE /v1/notify': { response: notify.alertSettingsResponse },
  'POST /v1/notify/test': { response: notify.alertTestResponse },

  'GET /v1/machines': { response: machines.machinesResponse },
  'GET /v1/machine-names': { response: machines.machineNamesResponse },
  'DELETE /v1/machines/{id}': { response: machines.machineForgottenResponse, statuses: [200, 202] },
  'PATCH /v1/machines/{id}/metadata': {
    body: requests.metadataPatch,
    response: machines.metadataResponse,
  },
  'POST /v1/machines/{id}/metadata-plan': {
    body: requests.metadataPatch,
    response: data.metadataPlanResponse,
  },
  'PUT /v1/machines/{id}/cordon': {
    body: requests.cordonRequest,
    response: machines.cordonResponse,
  },
  'DELETE /v1/machines/{id}/cordon': { response: machines.cordonResponse },
  'GET /v1/machines/{id}/drain': { response: moves.drainProgressResponse },
  'PUT /v1/machines/{id}/drain': {
    body: requests.drainRequest,
    response: moves.drainBegunResponse,
    statuses: [202],
  },
  'POST /v1/units/{name}/move': {
    body: requests.moveRequest,
    response: moves.moveBegunResponse,
    statuses: [200, 202],
  },
  'GET /v1/units/{name}/data-move-plan': { response: moves.dataMovePlanResponse },
  'GET /v1/homes': { response: discovery.stickyPinsResponse },
  'GET /v1/left-data': { response: data.leftDataResponse },
  'GET /v1/brake': { response: machines.brakeStatusResponse },
  'POST /v1/brake/release': {
    body: requests.machineIdsRequest,
    response: machines.declaredLostResponse,
  },
  'GET /v1/moves': { response: moves.movesResponse },
  'GET /v1/servers': { response: servers.serversResponse },
  'GET /v1/servers/maintenance': { response: servers.etcdMaintenanceResponse },
  'POST /v1/servers/maintenance': {
    response: servers.etcdMaintenanceResponse,
    statuses: [200, 202],
  },

  'GET /v1/units': { response: units.unitsResponse },
  'POST /v1/units': { body: requests.unitsWriteRequest, response: units.unitsWrittenResponse },
  'POST /v1/units/destroy': {
    body: requests.destroyRequest,
    response: units.unitsDestroyedResponse,
  },
  'GET /v1/units/{name}': { response: units.unitDetailResponse },
  'PUT /v1/units/{name}': {
    body: requests.putUnitRequest,
    response: units.unitWriteResult,
    statuses: [200, 201],
  },
  'DELETE /v1/units/{name}': { response: units.destroyResult },
  'GET /v1/units/{name}/explanation': { response: units.placementExplainResponse },
  'GET /v1/states': { response: units.unitStatesResponse },
  'POST /v1/plan': { body: requests.unitsDryRunRequest, response: units.unitsDryRunResponse },
  'POST /v1/projects/{project}/downloads': {
    body: downloads.downloadRequest,
    response: downloads.downloadLine,
    contentType: jsonLines,
  },
  'POST /v1/wait': {
    body: requests.waitRequest,
    response: wait.waitProgressLine,
    contentType: jsonLines,
  },

  'GET /v1/machines/{id}/use': { response: machines.machineUsageResponse },
  'GET /v1/units/{name}/status': text,
  'GET /v1/units/{name}/journal': text,
  'GET /v1/local/units/{name}/status': text,
  'GET /v1/local/units/{name}/journal': text,
  'GET /v1/local/use': { response: machines.machineUsageResponse },
  'POST /v1/journal': {
    body: journal.journalRequest,
    response: journal.journalLine,
    contentType: jsonLines,
  },
  'GET /v1/local/journal': { response: journal.localJournalLine, contentType: jsonLines },
  'GET /v1/local/store': { response: store.localEtcdStatusResponse },
  'PUT /v1/local/store': { body: store.signedRestoreNotice, response: store.restoreNoticeResponse },

  'GET /v1/projects': { response: projects.projectsResponse },
  'GET /v1/projects/{project}': { response: projects.rolloutResponse },
  'POST /v1/projects/{project}/plan': {
    body: projects.projectApplyRequest,
    response: projects.projectPlanResponse,
  },
  'POST /v1/projects/{project}/redacted-plan': {
    body: projects.projectApplyRequest,
    response: projects.projectPlanResponse,
  },
  'GET /v1/projects/{project}/revisions': { response: projects.projectRevisionsResponse },
  'POST /v1/projects/{project}/revisions': {
    body: projects.projectApplyRequest,
    response: projects.projectAppliedResponse,
    statuses: [200, 202],
  },
  'GET /v1/projects/{project}/attempt': { response: attempts.attemptResponse },
  'PUT /v1/projects/{project}/attempt': {
    body: attempts.attemptRequest,
    response: projects.projectSourceWrittenResponse,
  },
  'GET /v1/projects/{project}/attempt/log': { response: attempts.attemptLogResponse },
  'PUT /v1/projects/{project}/source': {
    body: projects.projectSourceRequest,
    response: projects.projectSourceWrittenResponse,
  },
  'DELETE /v1/projects/{project}/source': { response: projects.projectSourceWrittenResponse },
  'GET /v1/limits': { response: limits.projectLimitsResponse },
  'PATCH /v1/limits/{project}': {
    body: limits.limitsRequest,
    response: limits.limitsWrittenResponse,
  },
  'DELETE /v1/limits/{project}': { response: limits.limitsWrittenResponse },
  'DELETE /v1/previews/{project}': { response: limits.previewRemovedResponse },
  'DELETE /v1/local/previews/{project}': { response: limits.previewRemovedResponse },
  'GET /v1/failed-changes': { response: changes.failedChangesResponse },
  'POST /v1/units/{name}/retry': { response: changes.rolloutRetryResponse, statuses: [200, 202] },
  'POST /v1/projects/{project}/retry': {
    response: changes.rolloutRetryResponse,
    statuses: [200, 202],
  },

  'GET /v1/machines/{id}/reboot': { response: moves.drainProgressResponse },
  'PUT /v1/machines/{id}/reboot': {
    body: requests.drainRequest,
    response: updates.rebootBegunResponse,
    statuses: [202],
  },
  'GET /v1/updates': { response: updates.osUpdatesResponse },
  'PATCH /v1/updates/{group}': {
    body: updates.updateGroupPatch,
    response: updates.updateGroupResponse,
  },
  'DELETE /v1/updates/{group}': { response: updates.updateGroupResponse },
  'POST /v1/updates/{group}/packages': {
    body: updates.packageActionRequest,
    response: updates.packageActionResponse,
  },
  'POST /v1/updates/{group}/skips': {
    body: updates.packageSkipRequest,
    response: updates.packageSkipsResponse,
  },

  'GET /v1/use': { response: use.usageResponse },
  'GET /v1/local/counters': { response: use.usageCountersResponse },
  'GET /v1/projects/{project}/use-history': { response: history.usageHistoryResponse },
  'GET /v1/machines/{id}/use-history': { response: history.usageHistoryResponse },
  'GET /v1/local/use-history': { response: history.localHistoryResponse },
  'GET /v1/machines/{id}/details': { response: history.machineDetailsResponse },
  'GET /v1/local/details': { response: history.localDetailsResponse },
  'GET /v1/machines/{id}/disk': { response: disks.diskUsageResponse },
  'POST /v1/machines/{id}/disk/free': { response: disks.diskFreedResponse },
  'GET /v1/local/disk': { response: disks.diskUsageResponse },
  'POST /v1/local/disk/free': { response: disks.diskFreedResponse },
  'DELETE /v1/old-revisions': { response: disks.expiredRevisionsResponse },
  'GET /v1/traffic': { response: use.trafficResponse },
  'GET /v1/local/traffic': { response: use.localTrafficResponse },
  'GET /v1/local/traffic/copies': { response: use.copyTrafficResponse },

  'GET /v1/names': { response: discovery.dnsNamesResponse },
  'GET /v1/targets': { response: discovery.prometheusTargetsResponse },

  'GET /v1/data-backups': { response: data.dataBackupsResponse },
  'GET /v1/units/{name}/data-way-back': { response: data.wayBackResponse },
  'GET /v1/units/{name}/data-restore-plan': { response: data.dataRestorePlanResponse },
  'GET /v1/data-operations': { response: data.dataOperationsResponse },
  'POST /v1/units/{name}/data-operation': {
    body: data.dataOperationRequest,
    response: data.dataOperationStoredResponse,
  },
  'DELETE /v1/units/{name}/data-operation': { response: data.dataOperationStoredResponse },
  'POST /v1/units/{name}/data-undo': { response: data.dataOperationStoredResponse },
  'GET /v1/data-copies': { response: data.dataCopiesResponse },
  'POST /v1/units/{name}/data-copy': { response: data.dataOperationStoredResponse },
  'DELETE /v1/units/{name}/data-copy': { response: data.dataCopyRemovedResponse },
  'DELETE /v1/local/units/{name}/data-copy': { response: data.dataCopyRemovedResponse },

  'GET /v1/timers': { response: timers.timersResponse },
  'GET /v1/routes': { response: routes.routesResponse },
  'GET /v1/routes/ca': { response: routes.routeCaResponse },
  'POST /v1/routes/{host}/retry': { response: routes.orderRetryResponse },

  'POST /v1/images': { body: images.imageQueryRequest, response: images.imagesResponse },
  'POST /v1/images/digests': {
    body: images.imageDigestsRequest,
    response: images.imageDigestsResponse,
  },
  'POST /v1/local/images': { body: images.localImageQueryRequest, response: images.imagesResponse },
  'GET /v1/projects/{project}/build-limits': { response: builds.buildLimitsResponse },
  'POST /v1/projects/{project}/builders': {
    body: builds.builderRequest,
    response: builds.builderResponse,
  },
  'POST /v1/projects/{project}/builds': {
    body: builds.buildRequest,
    response: builds.buildLine,
    contentType: jsonLines,
  },
  'DELETE /v1/projects/{project}/builds': { response: builds.buildsCanceledResponse },
  'POST /v1/local/builds': {
    body: builds.localBuildRequest,
    response: builds.buildLine,
    contentType: jsonLines,
  },
  'POST /v1/local/builds/cancel': {
    body: builds.localCancelRequest,
    response: builds.buildsCanceledResponse,
  },
  'GET /v1/units/{name}/run-place': { response: runs.execTargetResponse },
  'POST /v1/units/{name}/runs': frames,
  'DELETE /v1/units/{name}/runs': { response: runs.execsStoppedResponse },
  'POST /v1/local/runs': frames,
  'DELETE /v1/local/runs': { response: runs.localExecsStoppedResponse },
  'GET /v1/units/{name}/forward-place': { response: runs.forwardTargetResponse },
  'POST /v1/units/{name}/connections': frames,
  'POST /v1/local/connections': frames,

  'GET /v1/credentials': { response: discovery.credentialsListResponse },
  'GET /v1/credentials/{credential}': { response: discovery.credentialValueResponse },
  'PUT /v1/credentials/{credential}': {
    body: discovery.setCredentialRequest,
    response: discovery.credentialWrittenResponse,
  },
  'DELETE /v1/credentials/{credential}': { response: discovery.credentialWrittenResponse },
  'POST /v1/credentials/{credential}/undo': {
    body: discovery.undoCredentialRequest,
    response: discovery.credentialWrittenResponse,
  },
  'DELETE /v1/credentials/{credential}/previous': { response: discovery.credentialWrittenResponse },
  'GET /v1/credentials/{credential}/restarts': { response: discovery.credentialRestartsResponse },
  'GET /v1/projects/{project}/variables': { response: variables.variablesResponse },
  'PATCH /v1/projects/{project}/variables': {
    body: variables.variablesPatchRequest,
    response: variables.variablesWrittenResponse,
  },

  'GET /v1/trees': { response: bundles.bundlesResponse },
  'GET /v1/trees/{digest}': { response: bundles.bundleResponse },
  'PUT /v1/trees/{digest}': {
    body: bundles.bundleUploadStream,
    bodyType: binary,
    response: bundles.bundleStoredResponse,
  },
  'GET /v1/trees/{digest}/manifest': { response: bundles.gzippedManifestBody, contentType: binary },
  'POST /v1/trees/{digest}/missing': {
    body: bundles.gzippedManifestBody,
    bodyType: binary,
    response: bundles.fileSelectionBitmap,
    contentType: binary,
  },
  'POST /v1/trees/{digest}/read': {
    body: bundles.fileSelectionBitmap,
    bodyType: binary,
    response: bundles.bundleContentStream,
    contentType: binary,
  },

  'GET /v1/backup': { response: backup.backupArchiveBody, contentType: binary },
  'GET /v1/backup-storage': { response: backup.backupStorageResponse },
  'PUT /v1/backup-storage': {
    body: backup.backupStorageRequest,
    response: backup.backupStorageResponse,
  },
  'DELETE /v1/backup-storage': { response: backup.backupStorageResponse },
  'POST /v1/backup-storage/run': { response: backup.backupStorageResponse },
  'GET /v1/restore': { response: restores.restoreStatusResponse },
  'POST /v1/restore/accept': {
    body: restores.acceptRestoreRequest,
    response: restores.restoreAcceptedResponse,
    statuses: [202],
  },
  'POST /v1/kept/release': {
    body: restores.releaseKeptCopiesRequest,
    response: restores.keptCopiesReleasedResponse,
    statuses: [202],
  },
  'GET /v1/machines/{id}/kept-files': { response: restores.keptUnitFilesResponse },
  'GET /v1/local/kept-files': { response: restores.keptUnitFilesResponse },

  'GET /v1/events': {
    response: events.eventResponse,
    contentType: 'text/event-stream; charset=utf-8',
  },
} satisfies Record<string, EndpointSchemas>;

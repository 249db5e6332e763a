import * as Type from '@sinclair/typebox';
import { homesAnswer } from '@muster/protocol/schemas/discovery-schemas';
import { eventAnswer, eventsHeaders, eventsQuery } from '@muster/protocol/schemas/event-schemas';
import {
  drainQuery,
  inspectQuery,
  journalQuery,
  listQuery,
  longListQuery,
} from '@muster/protocol/schemas/queries';
import { waitLine } from '@muster/protocol/schemas/wait-line';
import { accessOperations } from './access/operations.ts';
import { projectOperations } from './projects/operations.ts';
import { updateOperations } from './updates/operations.ts';
import * as cluster from '@muster/protocol/schemas/cluster-answers';
import * as moves from '@muster/protocol/schemas/move-answers';
import * as machines from '@muster/protocol/schemas/machine-answers';
import type { Operations } from './v1/openapi.ts';
import * as requests from '@muster/protocol/schemas/requests';
import * as units from '@muster/protocol/schemas/unit-answers';
import { credentialOperations } from './credentials/operations.ts';
import { nameOperations } from './names/operations.ts';

const remote = ['machine-absent', 'machine-unreachable', 'systemd-unavailable'] as const;
const inspection = {
  answers: { 200: Type.String() },
  contentType: 'text/plain; charset=utf-8',
  errors: ['systemd-unavailable', 'systemd-refused'],
} as const;
const remoteInspection = {
  ...inspection,
  errors: [...inspection.errors, ...remote, 'not-found', 'not-placed', 'several-machines'],
} as const;

const unitErrors = [
  'conflict',
  'content-missing',
  'not-found',
  'not-launched',
  'not-on-machine',
  'older-version',
  'other-content',
  'store-full',
  'template',
  'unit-file',
  'unit-file-syntax',
] as const;

/** All routes of /v1 with their methods. `routes.ts` has the handlers. */
export const operations = {
  '/v1/version': {
    GET: {
      roles: ['reader', 'worker', 'server'],
      summary: 'Version and state of this musterd. Works without a store.',
      answers: { 200: cluster.versionAnswer },
      isLocal: true,
    },
  },
  '/v1/openapi.json': {
    GET: {
      roles: ['reader', 'worker', 'server'],
      summary: 'This document.',
      answers: { 200: Type.Object({}, { additionalProperties: true }) },
      isLocal: true,
    },
  },
  ...accessOperations,
  '/v1/cluster': {
    GET: {
      roles: ['reader'],
      summary: 'Leader, counts, settings and problems.',
      query: listQuery,
      answers: { 200: cluster.clusterAnswer },
    },
    PATCH: {
      summary: 'Changes the settings that are named.',
      body: requests.policyPatch,
      answers: { 200: cluster.policyAnswer },
      errors: ['conflict', 'store-full'],
    },
  },
  '/v1/machines': {
    GET: {
      roles: ['reader'],
      summary: 'Present machines, and absent ones that have units.',
      query: longListQuery,
      answers: { 200: machines.machinesAnswer },
    },
  },
  '/v1/machines/{id}': {
    DELETE: {
      summary: 'Removes everything that is stored about an absent machine.',
      answers: { 200: machines.forgottenAnswer, 202: machines.forgottenAnswer },
      errors: ['conflict', 'machine-present', 'store-full'],
    },
  },
  '/v1/machines/{id}/metadata': {
    PATCH: {
      summary: 'Sets metadata of a machine, also of an absent one.',
      body: requests.metadataPatch,
      answers: { 200: machines.metadataAnswer },
      errors: ['conflict', 'store-full'],
    },
  },
  '/v1/machines/{id}/cordon': {
    PUT: {
      summary: 'The machine gets no new units. Those that it has stay there.',
      body: requests.cordonRequest,
      answers: { 200: machines.cordonAnswer },
      errors: ['conflict', 'older-version', 'store-full'],
    },
    DELETE: {
      summary: 'The machine gets new units again, and is not drained any more.',
      answers: { 200: machines.cordonAnswer },
      errors: ['conflict'],
    },
  },
  '/v1/machines/{id}/drain': {
    GET: {
      roles: ['reader'],
      summary: 'How far the drain of the machine is, or what it would do.',
      query: Type.Object({ ...listQuery.properties, ...drainQuery.properties }),
      answers: { 200: moves.drainAnswer },
    },
    PUT: {
      summary: 'Moves its units to other machines (202). `DELETE …/cordon` ends this.',
      body: requests.drainRequest,
      answers: { 202: moves.drainBegunAnswer },
      errors: ['conflict', 'not-now', 'older-version', 'store-full'],
    },
  },
  '/v1/machines/{id}/use': {
    GET: {
      roles: ['reader'],
      summary: 'What the units of a machine use now.',
      answers: { 200: machines.machineUseAnswer },
      errors: remote,
    },
  },
  '/v1/units': {
    GET: {
      roles: ['reader'],
      summary: 'All units.',
      query: longListQuery,
      answers: { 200: units.unitsAnswer },
    },
    POST: {
      summary: 'Creates or changes units: all of them, or none if one is refused.',
      body: requests.unitsRequest,
      answers: { 200: units.unitsWrittenAnswer },
      errors: unitErrors,
    },
  },
  '/v1/units/destroy': {
    POST: {
      summary: 'Destroys units. Names without a unit are no error.',
      body: requests.destroyRequest,
      answers: { 200: units.unitsDestroyedAnswer },
    },
  },
  '/v1/units/{name}': {
    GET: {
      summary: 'One unit with its file, assignments and states.',
      answers: { 200: units.unitDetailAnswer },
      errors: ['not-found'],
    },
    PUT: {
      summary: 'Creates (201) or changes a unit.',
      body: requests.namedUnitRequest,
      answers: { 200: units.unitResult, 201: units.unitResult },
      errors: unitErrors,
    },
    DELETE: {
      summary: 'Destroys a unit.',
      answers: { 200: units.destroyResult },
      errors: ['conflict', 'not-found'],
    },
  },
  '/v1/units/{name}/move': {
    POST: {
      summary: 'Moves the unit to a machine (202), with those that have to be with it.',
      body: requests.moveRequest,
      answers: { 200: moves.moveBegunAnswer, 202: moves.moveBegunAnswer },
      errors: ['conflict', 'leaves-data', 'not-found', 'not-now', 'older-version', 'store-full'],
    },
  },
  '/v1/units/{name}/explanation': {
    GET: {
      roles: ['reader'],
      summary: 'Why the unit is on its machines, or why it is on none.',
      query: listQuery,
      answers: { 200: units.explanationAnswer },
      errors: ['not-found'],
    },
  },
  '/v1/units/{name}/status': {
    GET: {
      ...remoteInspection,
      summary: 'What `systemctl status` prints on the machine of the unit.',
      query: inspectQuery,
    },
  },
  '/v1/units/{name}/journal': {
    GET: {
      ...remoteInspection,
      summary: 'The journal of the unit on its machine, oldest entry first.',
      query: Type.Object({ ...inspectQuery.properties, ...journalQuery.properties }),
      errors: [...remoteInspection.errors, 'too-many-streams'],
    },
  },
  '/v1/states': {
    GET: {
      roles: ['reader'],
      summary: 'What systemd says of all units, and which units wait for a machine.',
      query: longListQuery,
      answers: { 200: units.statesAnswer },
    },
  },
  '/v1/plan': {
    POST: {
      isReadOnly: true,
      summary: 'What `POST /v1/units` would do. Nothing is written.',
      body: requests.planRequest,
      answers: { 200: units.unitsPlannedAnswer },
      errors: unitErrors,
    },
  },
  ...projectOperations,
  ...updateOperations,
  ...nameOperations,
  ...credentialOperations,
  '/v1/homes': {
    GET: {
      roles: ['reader'],
      summary: 'The machines with the data of sticky units, also of destroyed ones.',
      query: listQuery,
      answers: { 200: homesAnswer },
    },
  },
  '/v1/wait': {
    POST: {
      roles: ['reader'],
      isReadOnly: true,
      summary: 'Waits until units have reached a state. Answers with lines of JSON.',
      body: requests.waitRequest,
      answers: { 200: waitLine },
      contentType: 'application/x-ndjson',
    },
  },
  '/v1/events': {
    GET: {
      roles: ['reader'],
      summary: 'What happened and what happens, as server-sent events.',
      query: eventsQuery,
      headers: eventsHeaders,
      answers: { 200: eventAnswer },
      contentType: 'text/event-stream; charset=utf-8',
      errors: ['compacted', 'too-many-streams'],
    },
  },
  '/v1/brake': {
    GET: {
      roles: ['reader'],
      summary: 'Whether units of absent machines stay where they are.',
      query: listQuery,
      answers: { 200: machines.brakeStatusAnswer },
    },
  },
  '/v1/brake/release': {
    POST: {
      summary: 'Accepts that absent machines are lost, so that their units are placed elsewhere.',
      body: requests.machinesRequest,
      answers: { 200: machines.lossesAnswer },
      errors: ['conflict', 'store-full'],
    },
  },
  '/v1/moves': {
    GET: {
      roles: ['reader'],
      summary: 'Moves that drains and users have asked for.',
      query: listQuery,
      answers: { 200: moves.movesAnswer },
    },
  },
  '/v1/rebalance': {
    GET: {
      roles: ['reader'],
      summary: 'The rebalance that is under way, or has failed.',
      query: listQuery,
      answers: { 200: cluster.rebalanceStatusAnswer },
    },
    POST: {
      summary: 'Starts a rebalance (202).',
      body: requests.rebalanceRequest,
      answers: { 200: cluster.rebalanceBegunAnswer, 202: cluster.rebalanceBegunAnswer },
      errors: ['conflict', 'not-now', 'store-full'],
    },
    DELETE: {
      summary: 'Begins no more moves (202), or removes a failed rebalance.',
      answers: { 200: cluster.rebalanceStoppedAnswer, 202: cluster.rebalanceStoppedAnswer },
      errors: ['conflict', 'store-full'],
    },
  },
  '/v1/rebalance/plan': {
    GET: {
      roles: ['reader'],
      summary: 'The moves that a rebalance would make now.',
      query: listQuery,
      answers: { 200: cluster.rebalancePlanAnswer },
    },
  },
  '/v1/local/units/{name}/status': {
    GET: {
      roles: ['server'],
      ...inspection,
      summary: 'Status of a unit on this machine. For other daemons.',
      isLocal: true,
    },
  },
  '/v1/local/units/{name}/journal': {
    GET: {
      roles: ['server'],
      ...inspection,
      summary: 'Journal of a unit on this machine. For other daemons.',
      query: journalQuery,
      isLocal: true,
      errors: [...inspection.errors, 'too-many-streams'],
    },
  },
  '/v1/local/use': {
    GET: {
      roles: ['server'],
      summary: 'What the units of this machine use now. For other daemons.',
      answers: { 200: machines.machineUseAnswer },
      isLocal: true,
      errors: ['systemd-unavailable'],
    },
  },
} as const satisfies Operations;

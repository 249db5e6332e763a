import { checkUnitFileLeniently } from '@muster/control/files/check-texts';
import { storedFailureOfUnitFile } from '@muster/control/rolling-updates/failed-file';
import { decideUnitWrite } from '@muster/control/units/decide-unit-write';
import type {
  CheckedUnitRequest,
  UnitWriteContext,
  ParsedUnitFileContent,
} from '@muster/control/units/decide-unit-write';
import { noPlacements } from '@muster/control/units/unit-placements';
import type { UnitWrite } from '@muster/core/interfaces/unit-registry';
import { desiredStates } from '@muster/core/model/unit';
import { hashUnitFile, serializeUnitFile } from '@muster/core/unit-file/parser';
import type { UnitFile } from '@muster/core/unit-file/parser';
import { reservedNameProblem } from '@muster/core/unit-file/reserved-names';
import { checkUnitName, parseUnitName } from '@muster/core/unit-file/unit-name';
import { errorCodes } from '@muster/protocol/schemas/error-codes';
import { quoted } from '@muster/protocol/schemas/quoted';
import { FleetError } from '../http/errors.ts';
import type { FleetPutBody } from './read-body.ts';

/** A PUT request with a valid unit name, checked as far as possible without etcd. */
export interface FleetPutRequest {
  readonly name: string;
  /** The unit file, or null if the request contains none. */
  readonly content: ParsedUnitFileContent | null;
  /** Why the unit file must not be stored, or null if it is valid. */
  readonly contentProblem: string | null;
  /** As in the request, possibly invalid; '' when the request contains none. */
  readonly desiredState: string;
}

interface PutDecision {
  /** 201 if a unit file is stored, and 204 if only the desired state changes. */
  readonly status: 201 | 204;
  /** Null if the unit is already as requested. */
  readonly write: UnitWrite | null;
}

/** @param name - the unit name in the URL */
export function validateFleetPut(name: string, body: FleetPutBody): FleetPutRequest {
  if (body.name !== '' && body.name !== name) {
    const message = `name in URL ${quoted(name)} differs from unit name in request body ${quoted(body.name)}`;
    throw new FleetError(400, message);
  }
  const problem = checkUnitName(name) ?? reservedNameProblem(name);
  if (problem !== null) throw new FleetError(400, problem);
  const { desiredState } = body;
  if (body.options.length === 0) return { name, content: null, contentProblem: null, desiredState };
  const file: UnitFile = { options: body.options };
  const content = { hash: hashUnitFile(file), text: serializeUnitFile(file) };
  const [contentProblem = null] = checkUnitFileLeniently(file, name).problems;
  return { name, content, contentProblem, desiredState };
}

/**
 * Decides what to write for a PUT request. The order of the checks and their texts are those of
 * fleet. Content that differs from the stored one replaces it. If the request then has no desired
 * state, the unit becomes `inactive`.
 */
export function decideFleetPut(
  put: FleetPutRequest,
  context: Pick<UnitWriteContext, 'current' | 'templateProject' | 'origin'> &
    Partial<Pick<UnitWriteContext, 'placements' | 'changes'>>,
): PutDecision {
  const { current, placements = noPlacements, changes = new Map() } = context;
  const { content, contentProblem } = put;
  const isNewContent = content !== null && content.hash !== current?.unit.hash;
  const isContentWritten = current === null || isNewContent;
  if (current === null && content === null) {
    throw new FleetError(409, 'unit does not exist and options field empty');
  }
  if (isContentWritten && contentProblem !== null) throw new FleetError(400, contentProblem);
  if (!isContentWritten && put.desiredState === '') {
    throw new FleetError(409, 'must provide DesiredState to update existing unit');
  }
  const request = requestOf(put);
  // Clients resend the file with each request, so only a different file overrides a failed change.
  const wanted = current?.unit ?? { name: put.name, hash: content?.hash ?? '' };
  const replace =
    (current !== null && isNewContent) || storedFailureOfUnitFile({ changes }, wanted) === null;
  const writeContext = { ...context, template: null, placements, changes, requestId: '' };
  const decision = decideUnitWrite({ ...request, replace }, writeContext);
  if (decision.type === 'refused') {
    const { code, reason } = decision.problem;
    // Uses the text of fleet, without muster's hint to an option that fleet does not have.
    const message = code === 'template' ? `cannot activate template "${request.name}"` : reason;
    throw new FleetError(errorCodes[code][0], message);
  }
  const status = isContentWritten ? 201 : 204;
  return { status, write: decision.type === 'write' ? decision.write : null };
}

function requestOf(put: FleetPutRequest): Omit<CheckedUnitRequest, 'replace'> {
  const { name, content } = put;
  const wanted = put.desiredState === '' ? 'inactive' : put.desiredState;
  const desiredState = desiredStates.find((state) => state === wanted);
  if (desiredState === undefined) {
    const message = `invalid desiredState ${quoted(wanted)}: must be ${desiredStates.join(', ')}`;
    throw new FleetError(400, message);
  }
  return {
    name,
    // The server does not create an instance from its template, because fleet's clients do that.
    template: null,
    isTemplate: parseUnitName(name).isTemplate,
    content,
    desiredState,
    restart: false,
    startFailed: desiredState === 'launched',
    stop: false,
    rolling: false,
  };
}

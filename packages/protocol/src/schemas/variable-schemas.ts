import * as Type from '@sinclair/typebox';
import { credentialWrittenResponse, setCredentialRequest } from './discovery-schemas.ts';
import {
  namedObject,
  namedRequest,
  nullable,
  objectList,
  optionalBoolean,
  optionalString,
  stringList,
} from './schema.ts';

/** The schemas for the environment variables of a project. */

const warnings = stringList('For people: variables that are not used, or that override others.');

export const variablesResponse = namedObject('Variables', {
  variables: objectList('Sorted by name.', { name: Type.String() }),
  fingerprint: optionalString('A hash of the variables that the query selects, with their values.'),
  warnings,
});

export const variablesQuery = Type.Object({
  fingerprint: optionalString(
    'Asks for a hash of these variables: names with an optional `*` at the end, separated by commas.',
  ),
});

export const variablesPatchRequest = namedRequest('VariablesPatch', {
  variables: objectList('The variables to change. All others stay.', {
    name: Type.String(),
    value: nullable(Type.String({ description: 'null removes the variable.' })),
  }),
  isImport: optionalBoolean('Leaves out the variables that the units or the templates set.'),
  restart: setCredentialRequest.properties.restart,
  keepPrevious: setCredentialRequest.properties.keepPrevious,
});

export const variablesWrittenResponse = namedObject('VariablesWritten', {
  ...credentialWrittenResponse.properties,
  warnings,
  added: stringList('The names of the new variables.'),
  changed: stringList('The names of the variables that were written anew.'),
  removed: stringList('The names of the removed variables.'),
  skipped: stringList('The names that were left out because of `isImport`.'),
  hasUnits: Type.Boolean({ description: 'false: the project has not been applied yet.' }),
});

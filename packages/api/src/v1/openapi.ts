import type { TObject, TSchema } from '@sinclair/typebox';
import type { ControlContext } from '@muster/control/common/context';
import { identityName, tokenId } from '@muster/protocol/schemas/access-schemas';
import { bundleDigest } from '@muster/protocol/schemas/bundle-schemas';
import { credentialName } from '@muster/protocol/schemas/discovery-schemas';
import { errorCodes, errorResponse } from '@muster/protocol/schemas/error-codes';
import type { ErrorCode } from '@muster/protocol/schemas/error-codes';
import { projectName } from '@muster/protocol/schemas/project-schemas';
import { machineId, unitName } from '@muster/protocol/schemas/requests';
import { routeHostName } from '@muster/protocol/schemas/route-responses';
import { updateGroupName } from '@muster/protocol/schemas/update-schemas';
import type { HttpExchange } from '../http/exchange.ts';
import { allowsDeployers, isMutatingRequest } from '../http/permission.ts';
import type { EndpointAccessRule } from '../http/permission.ts';

/** One method of one route. */
export interface Operation extends EndpointAccessRule {
  readonly summary: string;
  /** Notes for clients beyond the summary and the schemas, in Markdown. */
  readonly description?: string;
  readonly query?: TObject;
  readonly headers?: TObject;
  readonly body?: TSchema;
  /** The content type of the request body. The default is JSON. */
  readonly bodyType?: string;
  /** The schema of the response for each status. For a stream, that of one line or event. */
  readonly responses: Readonly<Record<number, TSchema>>;
  /** The content type of the response. The default is JSON. */
  readonly contentType?: string;
  /** The error codes of this operation, besides those that all operations have. */
  readonly errors?: readonly ErrorCode[];
  /** The response is about this musterd only, and needs no etcd. */
  readonly isLocal?: true;
  /** Its result has the type of the response where it is declared, see `defineOperations`. */
  readonly handle: (exchange: HttpExchange, context: ControlContext) => unknown;
}

/** The operations by path and HTTP method. Parts of a path in braces are parameters. */
export type OperationsByPath = Readonly<Record<string, Readonly<Record<string, Operation>>>>;

interface Json {
  readonly [key: string]: unknown;
}

export const pathParameters: Readonly<Record<string, TSchema>> = {
  name: unitName,
  id: machineId,
  project: projectName,
  group: updateGroupName,
  credential: credentialName,
  token: tokenId,
  holder: identityName,
  digest: bundleDigest,
  host: routeHostName,
};

export const commonErrors = ['forbidden', 'internal', 'invalid-input', 'machine-refused'] as const;
export const storeErrors = ['store-unavailable', 'store-untrusted'] as const;
export const bodyErrors = ['busy', 'content-type', 'too-large'] as const;

const description =
  'Every musterd serves the whole cluster. Later versions may add fields to responses.';

/** Writes the OpenAPI document. */
export function buildOpenApi(operations: OperationsByPath, version: string): Json {
  const components = new Components();
  const paths = mapEntries(operations, (methods, path) =>
    Object.fromEntries(
      Object.entries(methods).map(([name, operation]) => {
        const method = name.toLowerCase();
        const operationId = [method, ...(path.match(/\w+/g) ?? []).slice(1)].join('-');
        return [method, { operationId, ...describeOperation(operation, name, path, components) }];
      }),
    ),
  );
  return {
    openapi: '3.1.1',
    info: { title: 'muster', version, description },
    servers: [{ url: '/' }],
    paths,
    components: { schemas: components.schemas },
  };
}

function describeOperation(
  operation: Operation,
  method: string,
  path: string,
  components: Components,
): Json {
  const { summary, query, headers, body, responses } = operation;
  const { contentType = 'application/json', bodyType = 'application/json' } = operation;
  const names = [...path.matchAll(/\{(\w+)\}/g)].map(([, name = '']) => name);
  const inPath = Object.fromEntries(names.map((name) => [name, pathParameters[name]]));
  return {
    summary,
    description: operation.description,
    'x-roles': rolesOf(operation),
    parameters: [
      ...parameters('path', inPath, components, Object.keys(inPath)),
      ...parameters('query', query?.properties ?? {}, components, query?.required),
      ...parameters('header', headers?.properties ?? {}, components),
    ],
    ...(body && {
      requestBody: { required: true, content: contentOf(bodyType, body, components) },
    }),
    responses: {
      ...mapEntries(responses, (schema) => {
        return { description: 'Success.', content: contentOf(contentType, schema, components) };
      }),
      ...errorResponses(errorCodesOf(method, operation), components),
    },
  };
}

/** Returns the roles that may call an operation, or `anybody`. */
export function rolesOf(rule: EndpointAccessRule): string[] {
  const { roles = [] } = rule;
  if (roles === 'anybody') return [roles];
  return [
    ...(rule.isForMachines === true ? [] : ['admin']),
    ...(allowsDeployers(rule) ? ['deployer'] : []),
    ...roles,
  ];
}

/** Returns all codes with which an operation can fail, each once. */
export function errorCodesOf(method: string, operation: Operation): ErrorCode[] {
  const { body, isLocal, changesUnits, deployers, errors = [] } = operation;
  const spendsBudget = deployers !== undefined && isMutatingRequest(method, operation);
  const codes = new Set<ErrorCode>([
    ...commonErrors,
    ...(isLocal === true ? [] : storeErrors),
    ...(body === undefined ? [] : bodyErrors),
    ...(changesUnits === true ? (['restore-held'] as const) : []),
    ...(deployers === undefined ? [] : (['not-found'] as const)),
    ...(spendsBudget ? (['over-budget'] as const) : []),
    ...errors,
  ]);
  return [...codes];
}

function parameters(
  where: 'path' | 'query' | 'header',
  schemas: Readonly<Record<string, TSchema | undefined>>,
  components: Components,
  required: readonly string[] = [],
): Json[] {
  return Object.entries(schemas).map(([name, schema = {}]) => {
    const { description: about, ...rest } = components.toJson(schema);
    return { name, in: where, required: required.includes(name), description: about, schema: rest };
  });
}

/** One response for each status, which lists the codes that have it. */
function errorResponses(codes: readonly ErrorCode[], components: Components): Json {
  const byStatus = Map.groupBy(codes, (code) => errorCodes[code][0]);
  return Object.fromEntries(
    [...byStatus].map(([status, group]) => [
      status,
      {
        description: group.map((code) => `\`${code}\`: ${errorCodes[code][1]}`).join('\n'),
        content: contentOf('application/json', errorResponse, components),
      },
    ]),
  );
}

function contentOf(contentType: string, schema: TSchema, components: Components): Json {
  return { [contentType]: { schema: components.toJson(schema) } };
}

/** Collects the schemas that have a title. The document refers to them by that name. */
class Components {
  readonly schemas: Record<string, Json> = {};

  toJson(schema: object): Json {
    return JSON.parse(JSON.stringify(schema, (_, part: unknown) => this.#refer(part)));
  }

  #refer(part: unknown): unknown {
    if (typeof part !== 'object' || part === null || !('title' in part)) return part;
    const { title, ...schema } = part;
    if (typeof title !== 'string') return part;
    this.schemas[title] ??= this.toJson(schema);
    return { $ref: `#/components/schemas/${title}` };
  }
}

export function mapEntries<T, U>(
  entries: Readonly<Record<string, T>>,
  map: (value: T, key: string) => U,
): Record<string, U> {
  return Object.fromEntries(Object.entries(entries).map(([key, value]) => [key, map(value, key)]));
}

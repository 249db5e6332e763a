import { apiOperations } from '../../packages/api/src/operations.ts';
import {
  bodyErrors,
  commonErrors,
  errorCodesOf,
  pathParameters,
  rolesOf,
  storeErrors,
} from '../../packages/api/src/v1/openapi.ts';
import type { Operation, OperationsByPath } from '../../packages/api/src/v1/openapi.ts';
import { errorCodes, errorResponse } from '../../packages/protocol/src/schemas/error-codes.ts';
import { listFreshnessQuery } from '../../packages/protocol/src/schemas/queries.ts';
import { execStartRequest } from '../../packages/protocol/src/schemas/run-schemas.ts';
import { describeParameters, describeSchema } from './schema-tables.ts';
import type { LinkTo, Schema } from './schema-tables.ts';
import { blocks, code, codeList, inSections, table } from './server-markdown.ts';

/** The placeholders of the sections, with the paths that belong there. The first match counts. */
const sections = {
  local: /^\/v1\/local\//,
  runs: /\/(run-place|runs|forward-place|connections)$/,
  logs: /\/(journal|status|use|use-history)$|\/(traffic|disk)\b/,
  servers: /^\/v1\/(servers|backup|restore|kept)\b|\/kept-files$/,
  cluster: /^\/v1\/(version|openapi|cluster|causes|events|notify)\b/,
  units:
    /^\/v1\/(units|states|plan|wait|failed-changes|timers|homes|left-data|data-backups|data-copies|data-operations)\b/,
  projects: /^\/v1\/(projects|old-revisions|images|limits|previews)\b/,
  machines: /^\/v1\/(machines|machine-names|brake|moves|rebalance|updates)\b/,
  network: /^\/v1\/(names|targets|routes|firewall|encryption)\b/,
  secrets: /^\/v1\/credentials\b/,
  files: /^\/v1\/trees\b/,
  access: /^\/v1\/(join|renew|tokens|certificates)\b/,
};

interface Endpoint {
  /** The path. */
  readonly name: string;
  readonly method: string;
  readonly operation: Operation;
}

const endpoints = Object.entries<OperationsByPath[string]>(apiOperations).flatMap(
  ([name, methods]) =>
    Object.entries(methods).map(([method, operation]): Endpoint => ({ name, method, operation })),
);

export function apiParts(): Record<string, string> {
  const shared = sharedSchemas();
  const linkTo: LinkTo = ({ title }) =>
    title !== undefined && shared.has(title)
      ? `[${title}](#${title.toLowerCase()}-object)`
      : undefined;
  const objects = [...shared]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([title, schema]) => blocks(`### ${title} object`, describeSchema(schema, linkTo)));
  return {
    ...inSections(sections, endpoints, (some) =>
      blocks(overview(some), ...some.map((each) => describeEndpoint(each, linkTo))),
    ),
    pathParameters: describeParameters(pathParameters),
    listParameters: describeParameters(listFreshnessQuery.properties),
    runRequest: describeSchema(execStartRequest),
    objects: blocks(...objects),
    errors: describeErrors(),
  };
}

/** Returns the schemas with a title that several operations or other such schemas contain. */
function sharedSchemas(): Map<string, Schema> {
  const seen = new Set<string>();
  const shared = new Map<string, Schema>();
  const visit = (schema: Schema): void => {
    const { title, anyOf = [], items, properties, patternProperties } = schema;
    if (title !== undefined && seen.has(title)) return void shared.set(title, schema);
    if (title !== undefined) seen.add(title);
    const fields = Object.values({ ...properties, ...patternProperties });
    [...anyOf, ...(items ? [items] : []), ...fields].forEach(visit);
  };
  for (const { operation } of endpoints) {
    const { body, responses } = operation;
    new Set([...(body ? [body] : []), ...Object.values(responses)]).forEach(visit);
  }
  return shared;
}

function overview(some: readonly Endpoint[]): string {
  const rows = some.map(({ name, method, operation }) => {
    const anchor = `${method}-${name.replace(/[^\w-]/g, '')}`.toLowerCase();
    return [`[${code(`${method} ${name}`)}](#${anchor})`, operation.summary];
  });
  return table(['operation', 'purpose'], rows);
}

function describeEndpoint({ name, method, operation }: Endpoint, linkTo: LinkTo): string {
  const { summary, description, query, headers, body, responses } = operation;
  const roles = rolesOf(operation).map((role) =>
    role === 'deployer' && operation.deployers !== undefined ? 'deployer (own project)' : role,
  );
  const general: readonly string[] = [...commonErrors, ...storeErrors, ...bodyErrors];
  const errors = errorCodesOf(method, operation).filter((each) => !general.includes(each));
  const all = Object.entries<Schema>({ ...query?.properties, ...headers?.properties });
  const own = all.filter(([parameter]) => !(parameter in listFreshnessQuery.properties));
  const facts = [
    `- Roles: ${roles.join(', ')}`,
    ...(own.length < all.length
      ? ['- Takes the [list parameters](#lists-and-etcd-revisions)']
      : []),
    ...(errors.length > 0 ? [`- [Errors](#errors): ${codeList(errors.map(String).sort())}`] : []),
  ];
  const describeBody = (label: string, schema: Schema, contentType?: string): string => {
    const head = `**${label}**${contentType === undefined ? '' : ` (${code(contentType)})`}`;
    const link = linkTo(schema);
    return link === undefined ? blocks(head, describeSchema(schema, linkTo)) : `${head}: ${link}`;
  };
  const statusesOf = (schema: Schema): string[] =>
    Object.entries(responses).flatMap(([status, each]) => (each === schema ? [status] : []));
  return blocks(
    `### ${method} ${name}`,
    summary,
    description,
    facts.join('\n'),
    describeParameters(Object.fromEntries(own)),
    body && describeBody('Request', body, operation.bodyType),
    ...[...new Set(Object.values(responses))].map((schema) =>
      describeBody(`Response ${statusesOf(schema).join(' or ')}`, schema, operation.contentType),
    ),
  );
}

function describeErrors(): string {
  const rows = Object.entries(errorCodes).map(([name, [status, meaning]]) => [
    String(status),
    code(name),
    meaning,
  ]);
  return blocks(
    describeSchema(errorResponse),
    `Besides the codes that it lists, every operation can fail with ${codeList(commonErrors)}. ` +
      `One that needs etcd can also fail with ${codeList(storeErrors)}, ` +
      `and one with a request body with ${codeList(bodyErrors)}.`,
    table(['status', 'code', 'meaning'], rows),
  );
}

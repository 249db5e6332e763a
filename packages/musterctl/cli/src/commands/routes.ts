import { Option } from 'commander';
import type { Command } from 'commander';
import { formatTraffic, noTraffic } from '@muster/core/model/traffic';
import type { TrafficCounts } from '@muster/core/model/traffic';
import { routeKey } from '@muster/core/routes/backends';
import { shortList } from '@muster/core/text/first-few';
import { escapeControls } from '@muster/core/text/printable';
import type { RoutesBody } from '@muster/protocol/bodies';
import { UsageError } from '@muster/cli-base/args/errors';
import { assertFreshResponse } from '@muster/cli-base/connection/api-errors';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { printList, withListOptions } from '../lists/list.ts';
import type { Columns, ListOptions } from '../lists/list.ts';
import { labelAndEscape, machineLabeler } from '@muster/cli-base/output/machine-label';
import type { TableCell } from '@muster/cli-base/output/table';
import { fetchTraffic, missingTrafficNotes } from '@muster/deploy/projects/route-traffic';

export function defineRoutesVerb(routes: Command, context: CommandContext): void {
  routes.description('list the ingress routes and their certificates');
  withListOptions(routes, routeColumns(0, false).wide)
    .addOption(
      new Option('--ca', 'print the certificate of the internal CA').conflicts([
        'output',
        'fields',
      ]),
    )
    .addOption(
      new Option('--retry <host>', 'repeat the failed order of a certificate now').conflicts([
        'ca',
        'output',
        'fields',
      ]),
    )
    .action((options: ListOptions & { readonly ca?: true; readonly retry?: string }) => {
      if (options.retry !== undefined) return retryOrder(context, options.retry);
      return options.ca ? printAuthority(context) : listRoutes(context, options);
    });
}

async function retryOrder(context: CommandContext, host: string): Promise<void> {
  if (host === '') throw new UsageError('--retry needs a host, such as shop.example.com');
  await context.connect().retryCertificateOrder(host);
  context.terminal.print(
    `The certificate of ${host} is ordered again. See the result: ${context.programName} routes`,
  );
}

async function printAuthority(context: CommandContext): Promise<void> {
  const { certificate } = await context.connect().routeAuthority();
  context.terminal.print(certificate.trimEnd());
}

async function listRoutes(context: CommandContext, options: ListOptions): Promise<void> {
  const client = context.connect();
  const body = await client.routes();
  const traffic = body.routes.length === 0 ? null : await fetchTraffic(client);
  const counted = new Map(traffic?.routes.map(({ route, minutes }) => [route, minutes[0]]));
  const otherwise = traffic?.missing.length === 0 ? noTraffic : null;
  const rows = body.routes.map((each) => ({
    ...each,
    lastMinute: counted.get(routeKey(each)) ?? otherwise,
  }));
  const isFull = options.full === true;
  await printList(context, routeColumns(body.proxies.length, isFull), options, rows);
  const isTable = options.output === 'table' || options.output === 'wide';
  const notes =
    isTable && options.legend ? routeTableNotes(body, missingTrafficNotes(traffic), isFull) : [];
  if (notes.length > 0) context.terminal.print(['', ...notes].join('\n'));
  assertFreshResponse(context);
}

type Row = RoutesBody['routes'][number] & { readonly lastMinute?: TrafficCounts | null };

const noRoutes =
  'No unit has a route. Add Ports=auto and Route=shop.example.com to [X-Fleet] of a service.';

/** @param entries - the number of ingress machines */
function routeColumns(entries: number, isFull: boolean): Columns<Row> {
  const normal = ['route', 'units', 'up', 'proxies', 'certificate'];
  const traffic = ['req/s', '5xx', 'time'];
  const figure =
    (field: 'rate' | 'errors' | 'time') =>
    ({ lastMinute }: Row) =>
      lastMinute ? formatTraffic(lastMinute)[field] : '-';
  return {
    cells: {
      route: ({ name }) => name,
      units: ({ units }) => shortList(units, isFull ? Infinity : 2) || '-',
      up: ({ up, wanted }) => share(up, wanted),
      proxies: ({ servedBy }) => share(servedBy.length, entries),
      certificate: certificateCell,
      project: ({ project }) => project ?? '-',
      copies: ({ copies }) => escapeControls(copies.map(copyText).join(', ')) || '-',
      'req/s': figure('rate'),
      '5xx': figure('errors'),
      time: figure('time'),
    },
    normal: [...normal, ...traffic],
    wide: [...normal, 'project', 'copies', ...traffic],
    nameOf: ({ name }) => name,
  };
}

/** Returns the notes below the routes table, which explain missing proxies and certificates. */
function routeTableNotes(
  { routes, proxies, note }: RoutesBody,
  more: readonly string[],
  isFull: boolean,
): string[] {
  const lines = [
    ...(routes.length === 0 ? [noRoutes] : []),
    ...(note === null ? [] : [note]),
    ...routes.flatMap(settingNotes),
    ...new Set(routes.flatMap(untestedProxyNotes)),
    ...proxies.flatMap(({ notes }) => notes),
    ...new Set(routes.flatMap(({ certificate }) => certificate?.note ?? [])),
    ...more,
  ];
  return lines.map((line) => labelAndEscape(line, machineLabeler([], isFull)));
}

function settingNotes({ name, redirectTo, auth = [], allow = [] }: Row): string[] {
  if (redirectTo !== undefined) return [`${name} redirects to ${redirectTo}.`];
  const rules = [
    ...allow.map((networks) => `an address in ${shortList(networks.split(' '))}`),
    ...auth.map((credential) => `a password from ${credential}`),
  ];
  return rules.length === 0 ? [] : [`${name} needs ${rules.join(', and ')}.`];
}

function untestedProxyNotes({ untestedProxies = [] }: Row): string[] {
  return untestedProxies.map(
    ({ machine, version }) =>
      `RouteReuse=all acts like yes on ${machine}, because it is not tested with HAProxy ${version}.`,
  );
}

function share(part: number, all: number): TableCell {
  const text = `${part}/${all}`;
  return part === all ? text : { text, colour: part === 0 ? 'red' : 'yellow' };
}

function certificateCell({ certificate }: Row): TableCell {
  if (certificate === null) return '-';
  const { state, summary: text } = certificate;
  return state === 'valid' ? text : { text, colour: state === 'expiring' ? 'yellow' : 'red' };
}

function copyText({ address, port, isUp }: Row['copies'][number]): string {
  const host = address.includes(':') ? `[${address}]` : address;
  return `${host}:${port ?? 'auto'}${isUp ? '' : ' (not up)'}`;
}

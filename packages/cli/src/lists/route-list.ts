import { shortList } from '@muster/core';
import type { RoutesBody } from '@muster/protocol';
import { machineLabeler, withMachineLabels } from '../output/machine-label.ts';
import { escapeControls } from '../output/plain-text.ts';
import type { TableCell } from '../output/table.ts';
import type { Columns } from './list.ts';

type Row = RoutesBody['routes'][number];

const noRoutes =
  'No unit has a route. Add Ports=auto and Route=shop.example.com to [X-Fleet] of a service.';

/** @param entries - the number of entry machines */
export function routeColumns(entries: number, isFull: boolean): Columns<Row> {
  const normal = ['route', 'units', 'up', 'proxies', 'certificate'];
  return {
    cells: {
      route: ({ name }) => name,
      units: ({ units }) => shortList(units, isFull ? Infinity : 2) || '-',
      up: ({ up, wanted }) => share(up, wanted),
      proxies: ({ servedBy }) => share(servedBy.length, entries),
      certificate: certificateCell,
      project: ({ project }) => project ?? '-',
      copies: ({ copies }) => escapeControls(copies.map(copyText).join(', ')) || '-',
    },
    normal,
    wide: [...normal, 'project', 'copies'],
    nameOf: ({ name }) => name,
  };
}

/** Returns the notes below the routes table, which explain missing proxies and certificates. */
export function routeTableNotes({ routes, proxies, note }: RoutesBody, isFull: boolean): string[] {
  const lines = [
    ...(routes.length === 0 ? [noRoutes] : []),
    ...(note === null ? [] : [note]),
    ...proxies.flatMap(({ notes }) => notes),
    ...new Set(routes.flatMap(({ certificate }) => certificate?.note ?? [])),
  ];
  return lines.map((line) => escapeControls(withMachineLabels(line, machineLabeler([], isFull))));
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

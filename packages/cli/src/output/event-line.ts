import { conditionOf, isServing } from '@muster/core';
import type { EventBody } from '@muster/protocol';
import { paintCell } from './table.ts';
import type { TableCell } from './table.ts';
import { formatLocalIso } from './time-text.ts';

const timeWidth = '2006-01-02T15:04:05.000+01:00'.length;
const typeWidth = 'metadata-changed'.length;

/** Formats an event as one line: local time, type and text. */
export function eventLine(event: EventBody, hasColour: boolean): string {
  const time = event.time === null ? '-' : formatLocalIso(event.time);
  const type = paintCell(typeCell(event), typeWidth, hasColour);
  return `${time.padEnd(timeWidth)}  ${type}  ${event.text}`;
}

const colours: Readonly<Partial<Record<EventBody['type'], 'red' | 'yellow' | 'green'>>> = {
  'machine-left': 'red',
  'record-corrupt': 'red',
  'unit-unhealthy': 'red',
  'change-failed': 'red',
  'change-rolled-back': 'yellow',
  'unit-healthy': 'green',
  'machine-away': 'yellow',
  'leader-lost': 'yellow',
};

function typeCell(event: EventBody): TableCell {
  const text = event.type;
  if (event.type !== 'unit-state') {
    const colour = colours[event.type];
    return colour === undefined ? text : { text, colour };
  }
  const { to } = event.details;
  if (to !== null && conditionOf(to, null) === 'failed') return { text, colour: 'red' };
  return isServing(to) ? { text, colour: 'green' } : text;
}

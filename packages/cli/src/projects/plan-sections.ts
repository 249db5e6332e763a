import { parseUnitName, templateOf } from '@muster/core';
import type { LocatedChange } from './located-plan.ts';

/** The sections of a plan, in order. Destroyed units come last, right above the prompt. */
const kinds = [
  { kind: 'new', heading: 'New', colour: 'green' },
  { kind: 'started', heading: 'Started', colour: 'green' },
  { kind: 'restarted', heading: 'Restarted', colour: 'yellow' },
  { kind: 'changed without a restart', heading: 'Changed without a restart' },
  { kind: 'kept', heading: 'Changed by hand, and kept so without --reset' },
  { kind: 'left', heading: 'No longer wanted, but left without --prune' },
  { kind: 'stopped', heading: 'Stopped', colour: 'red' },
  { kind: 'destroyed', heading: 'Destroyed', colour: 'red' },
] as const;

export interface PlanSection {
  /** Identifies the section, and is also printed in the plan's summary line. */
  readonly kind: (typeof kinds)[number]['kind'];
  readonly heading: string;
  readonly colour?: 'green' | 'yellow' | 'red';
  readonly changes: readonly LocatedChange[];
}

/** Sorts changes into sections. A template is left out if its instances show the same change. */
export function planSections(changes: readonly LocatedChange[]): PlanSection[] {
  const keyOf = (template: string | null, change: LocatedChange): string =>
    JSON.stringify([template, change.action, change.options, change.isAdopted]);
  const ofInstances = new Set(changes.map((change) => keyOf(templateOf(change.unit), change)));
  const isImplied = (change: LocatedChange): boolean =>
    (change.action === 'create' || change.action === 'update') &&
    parseUnitName(change.unit).isTemplate &&
    change.byHand === null &&
    ofInstances.has(keyOf(change.unit, change));
  const shown = changes.filter((change) => !isImplied(change));
  return kinds
    .map((each) => ({
      ...each,
      changes: shown.filter((change) => sectionKindOf(change) === each.kind),
    }))
    .filter((section) => section.changes.length > 0);
}

export function sectionKindOf({
  action,
  from,
  to,
  isRestarted,
}: LocatedChange): PlanSection['kind'] {
  switch (action) {
    case 'create':
      return 'new';
    case 'destroy':
      return 'destroyed';
    case 'leave':
      return 'left';
    case 'keep':
      return 'kept';
    case 'update':
      if (from !== to && to === 'launched') return 'started';
      if (from !== to && (from === 'launched' || to === 'inactive')) return 'stopped';
      return isRestarted ? 'restarted' : 'changed without a restart';
  }
}

import { xFilesSectionName } from '@muster/core/files/bundle-section';
import { escapeControls } from '@muster/core/text/printable';
import { pluralize } from '@muster/core/text/quantities';
import { parseUnitName, templateOf, templateOrName } from '@muster/core/unit-file/unit-name';
import { bundleChangeLines } from '@muster/artifacts/file-changes/change-lines';
import { bundlePairKey } from '@muster/artifacts/file-changes/compare-bundles';
import type { BundleChange } from '@muster/artifacts/file-changes/compare-bundles';
import { foldInstanceNames, groupInOrder, shortNameList } from '@muster/cli-base/output/fold-names';
import { labelAndEscape, withMachineLabels } from '@muster/cli-base/output/machine-label';
import { formatByteSize } from '@muster/cli-base/output/plain-text';
import { paintCell } from '@muster/cli-base/output/table';
import { formatLocation, unknownLocation } from './located-plan.ts';
import type {
  UnitChangeWithPath,
  OptionChangeWithLine,
  PlanWithLocations,
} from './located-plan.ts';
import { optionChangeLines } from './option-lines.ts';
import { revisionHeading } from './rollout-lines.ts';

interface PlanStyle {
  readonly machineOf: (id: string) => string;
  readonly hasColour: boolean;
  /** With --full, each unit has an entry of its own, and nothing is shortened. */
  readonly isFull: boolean;
}

interface Style extends PlanStyle {
  /** Whether long lists and values are shown in full. Units with equal changes may still merge. */
  readonly isWhole: boolean;
  readonly isRedacted: boolean;
  /**
   * The bundle changes not yet printed, by `bundlePairKey`. Repeated ones are shown as "as above".
   */
  readonly unshownBundles: Map<string, BundleChange>;
}

/** Units with the same change, which are shown as one. */
type Entry = readonly [UnitChangeWithPath, ...UnitChangeWithPath[]];

const mostEntries = 15;
const mostOptions = 10;
const mostMachines = 3;
const lineWidth = 78;

/** Formats a plan for people. */
export function planLines(plan: PlanWithLocations, style: PlanStyle): string[] {
  const sections = planSections(plan.changes);
  const partsOf = (isWhole: boolean): string[][] => {
    const unshownBundles = new Map(plan.trees?.map((bundle) => [bundlePairKey(bundle), bundle]));
    const own = { ...style, isWhole, unshownBundles, isRedacted: plan.isRedacted === true };
    return [
      ...sections.map((section) => sectionLines(section, own)),
      ...(plan.others.length === 0 ? [] : [otherLines(plan.others, own)]),
    ];
  };
  const parts = partsOf(style.isFull);
  const isShortened = !style.isFull && parts.join() !== partsOf(true).join();
  return [
    plan.hasChanges ? revisionHeading(plan) : `Project ${plan.project}, revision ${plan.base}`,
    ...parts.flatMap((lines) => ['', ...lines]),
    ...(parts.length === 0 ? [] : ['']),
    ...(isShortened ? ['This is shortened: --full shows everything.'] : []),
    ...(plan.isRedacted && plan.hasChanges
      ? ['Values and diffs are hidden, because this login cannot deploy the project.']
      : []),
    summaryLine(plan, sections),
  ];
}

/** Returns each distinct warning with its units, and a note on units without a health check. */
export function planWarningLines(plan: Pick<PlanWithLocations, 'changes' | 'warnings'>): string[] {
  const { changes } = plan;
  const all = [
    ...changes.flatMap(({ unit, warnings }) => warnings.map((text) => ({ unit, text }))),
    ...(plan.warnings ?? []).map(({ unit, message }) => ({ unit, text: message })),
  ];
  const warnings = groupInOrder(all, ({ text }) => text).map((group) =>
    escapeControls(`warning: ${shortNameList(group.map(({ unit }) => unit))}: ${group[0].text}`),
  );
  const unchecked = changes.filter(({ lacksCheck }) => lacksCheck === true);
  if (unchecked.length === 0) return warnings;
  const isCompose = unchecked.every(({ path }) => /(?<!(?:^|\/)muster)\.ya?ml$/i.test(path ?? ''));
  const [check, none] = isCompose
    ? ['"Check: /up" or "Check: tcp" in x-muster', '"Check: none"']
    : ['Check=/up or Check=tcp in [X-Fleet]', 'Check=none'];
  const advice = `with ${check}, a restart drops no request, and a version that runs but does not work is rolled back; ${none} hides this note`;
  const names = shortNameList(unchecked.map(({ unit }) => unit));
  return [...warnings, escapeControls(`note: ${names}: ${advice}`)];
}

function summaryLine(plan: PlanWithLocations, sections: readonly PlanSection[]): string {
  const { bytesToSend } = plan;
  const toSend = bytesToSend === undefined ? '' : `; ${formatByteSize(bytesToSend)} to send`;
  if (!plan.hasChanges) return toSend === '' ? 'Nothing to do.' : `No unit changes${toSend}`;
  const counts = sections
    .filter(({ kind }) => kind !== 'kept' && kind !== 'left')
    .map(({ kind, changes }) => `${changes.length} ${kind}`);
  const otherwise = plan.refusals.length > 0 ? 'refused' : 'a new revision that changes no unit';
  return `Plan ${plan.id}: ${counts.join(', ') || otherwise}${toSend}`;
}

function sectionLines({ kind, heading, colour, changes }: PlanSection, style: Style): string[] {
  // Name all units that are stopped or destroyed, because the user has to approve that.
  const namesAll = style.isFull || kind === 'destroyed' || kind === 'stopped';
  const entries = entriesOf(changes, style);
  const shown = namesAll || style.isWhole ? entries : entries.slice(0, mostEntries);
  const lines = shown.flatMap((entry) => entryLines(entry, style, namesAll));
  const more = changes.length - shown.flat().length;
  if (more > 0) lines.push(`… and ${pluralize(more, 'more unit')}`);
  const text = `${heading}:`;
  return [
    paintCell(colour === undefined ? text : { text, colour }, 0, style.hasColour),
    ...lines.map((line) => `  ${escapeControls(line)}`),
  ];
}

/** Groups instances with the same change. A long section also groups unrelated units. */
function entriesOf(changes: readonly UnitChangeWithPath[], { isFull }: PlanStyle): Entry[] {
  if (isFull) return changes.map((change) => [change]);
  const byTemplate = groupInOrder(
    changes,
    (change) => `${templateOrName(change.unit)} ${signatureOf(change)}`,
  );
  if (byTemplate.length <= mostEntries) return byTemplate;
  const urgency = ([first]: Entry): number => Number(first.byHand !== null || isUnplaced(first));
  return groupInOrder(changes, signatureOf).sort((a, b) => urgency(b) - urgency(a));
}

/** Returns a grouping key that ignores a change's unit name, file paths and machines. */
function signatureOf(change: UnitChangeWithPath): string {
  return JSON.stringify([
    phrasesOf(change),
    change.byHand,
    change.inheritsFrom === undefined,
    change.options.map((option) => ({ ...option, ...unknownLocation })),
    change.trees,
    isUnplaced(change) ? change.placement?.reason : change.placement === null,
  ]);
}

function isUnplaced({ placement }: UnitChangeWithPath): boolean {
  return placement?.machines.length === 0;
}

function entryLines(entry: Entry, style: Style, namesAll: boolean): string[] {
  const [first] = entry;
  const { action, path, byHand, isRestarted } = first;
  const { isWhole } = style;
  const units = entry.map(({ unit }) => unit);
  const names = namesAll
    ? wrapList(foldInstanceNames(units))
    : [shortNameList(units, isWhole ? Infinity : undefined)];
  const phrases = phrasesOf(first).join(', ');
  const hasFile = action === 'create' && path !== null && entry.every((c) => c.path === path);
  const options = sharedOptions(entry);
  const shown = isWhole ? options : options.slice(0, mostOptions);
  const more = options.length - shown.length;
  const details = [
    ...shown.flatMap((option) => optionChangeLines(option, { isFull: isWhole, isRestarted })),
    ...(more === 0 ? [] : [`… and ${pluralize(more, 'more option')}`]),
    ...bundleLines(first, style),
    ...renamedUnitLines(entry, style),
    ...placementLines(entry, style),
    ...(byHand === null || isUntouched(first) ? [] : [`a change by hand is lost: ${byHand}`]),
  ];
  return [
    ...names.slice(0, -1),
    `${names.at(-1)}${phrases === '' ? '' : `: ${phrases}`}${hasFile ? `  (${path})` : ''}`,
    ...details.map((line) => `    ${line}`),
  ];
}

/** Returns the changed options, restart causes first. Locations stay only if all units agree. */
function sharedOptions(entry: Entry): OptionChangeWithLine[] {
  const isShared = (option: OptionChangeWithLine, i: number): boolean =>
    entry.every(
      ({ options }) => formatLocation(options[i] ?? unknownLocation) === formatLocation(option),
    );
  return entry[0].options
    .map((option, i) => (isShared(option, i) ? option : { ...option, ...unknownLocation }))
    .filter(({ section }) => section !== xFilesSectionName)
    .sort((a, b) => Number(b.needsRestart) - Number(a.needsRestart));
}

function bundleLines(
  { trees = [], options }: UnitChangeWithPath,
  { unshownBundles, isWhole, isRedacted }: Style,
): string[] {
  if (isRedacted && options.some(({ section }) => section === xFilesSectionName))
    return ['its files change'];
  return trees.flatMap((pair) => {
    const change = unshownBundles.get(bundlePairKey(pair));
    unshownBundles.delete(bundlePairKey(pair));
    return change === undefined ? `${pair.place}: as above` : bundleChangeLines(change, isWhole);
  });
}

function isUntouched({ action }: UnitChangeWithPath): boolean {
  return action === 'keep' || action === 'leave';
}

function phrasesOf(change: UnitChangeWithPath): string[] {
  const { action, from, to, byHand } = change;
  if (change.hasHeir === true) {
    return [
      action === 'destroy'
        ? 'first, and a new unit gets the data'
        : 'a new unit waits for the data',
    ];
  }
  if (isUntouched(change)) return byHand === null ? [] : [byHand];
  const phrases = [
    change.isAdopted ? 'taken over' : null,
    action === 'create' && to === 'inactive' ? 'only stored' : null,
    action === 'create' && to === 'loaded' ? 'loaded, not started' : null,
    action === 'update' && from !== to ? `${from} -> ${to}` : null,
    change.skipsRun === true ? 'not run again' : null,
    change.isRestarted ? paceText(change) : null,
    change.isFirst ? earlyText(change) : null,
  ].filter((phrase) => phrase !== null);
  // An update can be empty after an undo, if the unit never received the undone revision.
  const isSame = action === 'update' && phrases.length === 0 && change.options.length === 0;
  return isSame && !change.isRestarted ? ['the file in use stays the same'] : phrases;
}

function earlyText({ endsBefore }: UnitChangeWithPath): string {
  if (endsBefore === undefined) return 'early, as a new unit needs the place';
  return `before ${endsBefore} starts, as its stop would undo that unit's work`;
}

function paceText({ unit, atOnce, isGlobal, way }: UnitChangeWithPath): string | null {
  if (atOnce === null) return null;
  const overlap = 'the old copy runs until the new one is up elsewhere';
  if (way?.order === 'blue-green') return 'blue-green, after a temporary instance has taken over';
  if (way !== undefined)
    return `${way.order === 'in-place' ? 'in place' : overlap}, because ${way.reason}`;
  if (atOnce === 0) return overlap;
  if (isGlobal) return `${pluralize(atOnce, 'machine')} at a time`;
  return templateOf(unit) === null ? null : `${atOnce} at a time`;
}

function renamedUnitLines(entry: Entry, { isWhole }: Style): string[] {
  const from = [...new Set(entry.flatMap(({ inheritsFrom = [] }) => inheritsFrom))];
  if (from.length === 0) return [];
  const names = shortNameList(from, isWhole ? Infinity : undefined);
  const end = from.length === 1 ? 'has' : 'have';
  return [
    entry.length === 1
      ? `takes over the data of ${names}, which ${end} to end first`
      : `take over the data of ${names}, each after the old unit has ended`,
  ];
}

function placementLines(entry: Entry, { machineOf, isFull }: PlanStyle): string[] {
  const [{ placement }] = entry;
  if (placement === null) return [];
  const reason = withMachineLabels(placement.reason, machineOf);
  const go = entry.length === 1 ? 'goes' : 'go';
  const ids = [...new Set(entry.flatMap((change) => change.placement?.machines ?? []))].sort();
  if (ids.length === 0) return [`${go} nowhere: ${reason}`];
  const where =
    isFull || ids.length <= mostMachines ? ids.map(machineOf).join(', ') : `${ids.length} machines`;
  return [`${go} to ${where}${entry.length === 1 && ids.length === 1 ? `: ${reason}` : ''}`];
}

function otherLines(others: PlanWithLocations['others'], { machineOf, isWhole }: Style): string[] {
  const shown = isWhole ? others : others.slice(0, mostEntries);
  const lines = shown.map(({ unit, leaves, takes, reason }) => {
    const moves = [
      ...(leaves.length === 0 ? [] : [`leaves ${leaves.join(', ')}`]),
      ...(takes.length === 0 ? [] : [`goes to ${takes.join(', ')}`]),
    ];
    return labelAndEscape(`  ${unit} ${moves.join(' and ')}: ${reason}`, machineOf);
  });
  const more = others.length - shown.length;
  if (more > 0) lines.push(`  … and ${pluralize(more, 'more unit')}`);
  return ['Other units that move because of this:', ...lines];
}

function wrapList(words: readonly string[]): string[] {
  const lines: string[] = [];
  for (const word of words) {
    const last = lines.pop();
    if (last === undefined) lines.push(word);
    else if (`${last}, ${word},`.length > lineWidth) lines.push(`${last},`, word);
    else lines.push(`${last}, ${word}`);
  }
  return lines;
}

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

interface PlanSection {
  /** Identifies the section, and is also printed in the plan's summary line. */
  readonly kind: (typeof kinds)[number]['kind'];
  readonly heading: string;
  readonly colour?: 'green' | 'yellow' | 'red';
  readonly changes: readonly UnitChangeWithPath[];
}

/** Sorts changes into sections. A template is left out if its instances show the same change. */
function planSections(changes: readonly UnitChangeWithPath[]): PlanSection[] {
  const keyOf = (template: string | null, change: UnitChangeWithPath): string =>
    JSON.stringify([template, change.action, change.options, change.isAdopted]);
  const ofInstances = new Set(changes.map((change) => keyOf(templateOf(change.unit), change)));
  const isImplied = (change: UnitChangeWithPath): boolean =>
    (change.action === 'create' || change.action === 'update') &&
    parseUnitName(change.unit).isTemplate &&
    change.byHand === null &&
    ofInstances.has(keyOf(change.unit, change));
  const shown = changes
    .filter((change) => !isImplied(change))
    .flatMap((change) => (change.isLeft === true ? [change, asLeft(change)] : [change]));
  return kinds
    .map((each) => ({
      ...each,
      changes: shown.filter((change) => sectionKindOf(change) === each.kind),
    }))
    .filter((section) => section.changes.length > 0);
}

/** An instance that is left and also gets a new file is shown in both sections. */
function asLeft(change: UnitChangeWithPath): UnitChangeWithPath {
  return { ...change, action: 'leave', options: [], trees: [], byHand: null, placement: null };
}

const kindByAction = { create: 'new', destroy: 'destroyed', leave: 'left', keep: 'kept' } as const;

export function sectionKindOf(change: UnitChangeWithPath): PlanSection['kind'] {
  const { action, from, to, isRestarted } = change;
  if (action !== 'update') return kindByAction[action];
  if (from !== to && to === 'launched') return 'started';
  if (from !== to && (from === 'launched' || to === 'inactive')) return 'stopped';
  return isRestarted ? 'restarted' : 'changed without a restart';
}

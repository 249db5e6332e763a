import { escapeControls } from '@muster/core/text/printable';
import { pluralize } from '@muster/core/text/quantities';
import {
  excerptAroundDifference,
  shorten,
  formatByteSize,
} from '@muster/cli-base/output/plain-text';
import type { FileChange, BundleChange, BundleComparison } from './compare-bundles.ts';

export const maxListedFiles = 20;
const mostDiffLines = 20;
const lineWidth = 100;
const signs = { changed: '~', new: '+', removed: '-' } as const;

/**
 * Formats the changed files of one `Files=` destination.
 * @param isFull - whether to show everything without truncation
 */
export function bundleChangeLines(change: BundleChange, isFull: boolean): string[] {
  const { place, source } = change;
  const head = source === null || source === place ? place : `${place}  (${source})`;
  const [summary, ...details] = describe(change, isFull);
  return [summary ? `${head}: ${summary}` : head, ...details.map(indented)].map(escapeControls);
}

/** Returns a summary, which may be empty, and then the lines below it. */
function describe(change: BundleChange, isFull: boolean): string[] {
  const { before, after, size, comparison } = change;
  if (change.isUnbuilt) return ['will be built'];
  if (change.needsDownload) return ['will be downloaded'];
  if (after === null) return ['removed'];
  const amount = size && `${pluralize(size.files, 'file')}, ${formatByteSize(size.bytes)}`;
  if (before === null) {
    const hasList = isFull && comparison !== null && comparison.files[0]?.path !== '';
    return [amount ?? 'new', ...(hasList ? listOf(comparison, true) : [])];
  }
  if (comparison === null) {
    const bundles = `upload ${before.slice(0, 8)} -> ${after.slice(0, 8)}`;
    return [amount === null ? bundles : `${bundles}, with ${amount}`];
  }
  const [first, second] = comparison.files;
  if (first?.path !== '' || second !== undefined) {
    return [countsOf(comparison), ...listOf(comparison, isFull)];
  }
  if (first.diff === undefined) return [`changed, ${notesOf(first).join(', ')}`];
  return [modeNote(first).join(), ...diffLines(first.diff, isFull)];
}

function countsOf({ files, unchanged }: BundleComparison): string {
  const counts = Object.keys(signs).flatMap((kind) => {
    const { length } = files.filter(({ change }) => change === kind);
    return length === 0 ? [] : `${length} ${kind}`;
  });
  return [...counts, ...(unchanged === 0 ? [] : [`${unchanged} the same`])].join(', ');
}

function listOf({ files }: BundleComparison, isFull: boolean): string[] {
  const shown = isFull ? files : files.slice(0, maxListedFiles);
  const lines = shown.flatMap((file) => {
    const name = `${file.path || '.'}${(file.after ?? file.before)?.type === 'folder' ? '/' : ''}`;
    const line = `${signs[file.change]} ${name}  ${notesOf(file).join(', ')}`.trimEnd();
    const diff = diffLines(file.diff ?? [], isFull).map((each) => indented(indented(each)));
    return [isFull ? line : shorten(line, 2 * lineWidth), ...diff];
  });
  const more = files.length - shown.length;
  return more === 0 ? lines : [...lines, `… and ${pluralize(more, 'more file')}`];
}

function notesOf(file: FileChange): string[] {
  const { after } = file;
  if (after?.type === 'file') return [formatByteSize(after.size), ...modeNote(file)];
  return after?.type === 'link' ? [`-> ${after.target}`] : [];
}

function modeNote({ before, after }: FileChange): string[] {
  if (before?.type !== 'file' || after?.type !== 'file') return [];
  if (before.isExecutable === after.isExecutable) return [];
  return [after.isExecutable ? 'now executable' : 'no longer executable'];
}

function diffLines(diff: readonly string[], isFull: boolean): string[] {
  const hasOnePart = diff.filter((line) => line.startsWith('@')).length === 1;
  const all = hasOnePart ? diff.slice(1) : diff;
  const lines = (isFull ? all : all.slice(0, mostDiffLines)).map((line, i) => {
    const [sign = '', text] = [line[0], line.slice(1)];
    if (sign !== '-' && sign !== '+') return line;
    const other = sign === '-' ? all[i + 1] : all[i - 1];
    const rest = other?.[0] === (sign === '-' ? '+' : '-') ? other.slice(1) : '';
    return `${sign} ${isFull ? text : excerptAroundDifference(text, rest, lineWidth)}`;
  });
  const more = all.length - lines.length;
  return more === 0 ? lines : [...lines, `… and ${pluralize(more, 'more line')}`];
}

function indented(line: string): string {
  return `  ${line}`;
}

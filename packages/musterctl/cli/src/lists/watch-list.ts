import { realTimer } from '@muster/core/runtime/timeout';
import { UsageError } from '@muster/cli-base/args/errors';
import { isUnavailableError } from '@muster/cli-base/connection/api-errors';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { untilInterrupted } from '@muster/cli-base/progress/until-interrupted';
import { tableLines } from './list.ts';
import type { Columns, ListOptions } from './list.ts';

/** The contents of the list at one revision. */
interface ListSnapshot<T> {
  readonly revision: number;
  readonly items: readonly T[];
  readonly columns: Columns<T>;
  /**
   * When etcd stopped responding, in ms since the epoch, or null if it responds. The items are from
   * that time.
   */
  readonly silentSince: number | null;
}

export interface ListWatchSpec<T> {
  readonly options: ListOptions;
  /** Long-polls the list. Resolves when there may be a newer revision, or after a timeout. */
  readonly read: (newerThan: number, signal: AbortSignal) => Promise<ListSnapshot<T>>;
  /** Identifies an item while its other fields change. */
  readonly keyOf: (item: T) => string;
  /** Returns the placeholder row that --watch prints once when an item has disappeared. */
  readonly goneOf: (item: T) => T;
}

/** The minimum time between two requests. */
const minIntervalMs = 1000;

/**
 * Shows a list until Ctrl-C. On a terminal it is updated in place. Otherwise the table is printed
 * once, followed by each row that changes. If musterd stops answering, a message says so, and the
 * program tries again.
 * @throws {UsageError} for an output format that cannot show changes
 * @throws the error of the first request, if that fails
 */
export async function watchList<T>(context: CommandContext, plan: ListWatchSpec<T>): Promise<void> {
  const view = openView(context, plan);
  try {
    await untilInterrupted((signal) => follow(plan, view, signal));
  } finally {
    view.close();
  }
}

async function follow<T>(
  plan: ListWatchSpec<T>,
  view: View<T>,
  signal: AbortSignal,
): Promise<void> {
  let revision: number | null = null;
  /** The service that was last reported as unresponsive, or null if both respond. */
  let silentService: 'musterd' | 'etcd' | null = null;
  while (!signal.aborted) {
    const pause = realTimer.sleep(minIntervalMs, signal);
    try {
      const snapshot = await plan.read(revision ?? 0, signal);
      const isStale = snapshot.silentSince !== null;
      if (silentService !== null && !isStale) view.showMessage(`${silentService} answers again`);
      // Skip redrawing an unchanged stale list, because that would erase the outage message.
      if (!isStale || silentService !== 'etcd' || snapshot.revision !== revision) {
        view.show(snapshot);
        if (isStale) view.showMessage('etcd does not answer: this is what was known last');
      }
      silentService = isStale ? 'etcd' : null;
      ({ revision } = snapshot);
    } catch (error) {
      if (signal.aborted) return;
      if (revision === null || !isUnavailableError(error)) throw error;
      if (silentService === null) view.showMessage(`${error.message}; trying again`);
      silentService ??= 'musterd';
    }
    await pause;
  }
}

interface View<T> {
  show(snapshot: ListSnapshot<T>): void;
  showMessage(text: string): void;
  close(): void;
}

function openView<T>(context: CommandContext, plan: ListWatchSpec<T>): View<T> {
  const { output } = plan.options;
  if (output === 'json') {
    return changesView(context, plan, (items) => ({
      header: [],
      rows: items.map((item) => JSON.stringify(item)),
    }));
  }
  if (output !== 'table' && output !== 'wide') {
    throw new UsageError('--watch shows a table, or with -o json an object a line');
  }
  const screen = context.terminal.openScreen();
  const table: Format<T> = (items, columns) => tableLines(context, columns, plan.options, items);
  if (screen === null) return changesView(context, plan, table);
  let lines: readonly string[] = [];
  return {
    show: ({ columns, items }) => {
      const { header, rows } = table(items, columns);
      lines = [...header, ...rows];
      screen.draw(lines);
    },
    showMessage: (text) => screen.draw([...lines, text]),
    close: () => screen.close(),
  };
}

/** Returns the lines of a header, and one line for each item. */
type Format<T> = (items: readonly T[], columns: Columns<T>) => ReturnType<typeof tableLines>;

/**
 * Prints the list once, then each row whose text changes. An item that disappears is printed once
 * as `goneOf` returns it.
 */
function changesView<T>(
  { terminal }: CommandContext,
  { keyOf, goneOf, options }: ListWatchSpec<T>,
  format: Format<T>,
): View<T> {
  let before: ReadonlyMap<string, { readonly item: T; readonly text: string }> | null = null;
  return {
    show: ({ columns, items }) => {
      const left = new Set(items.map(keyOf));
      const gone = [...(before ?? [])].filter(([key]) => !left.has(key));
      const all = [...items, ...gone.map(([, { item }]) => goneOf(item))];
      const { header, rows } = format(all, columns);
      if (before === null) for (const line of header) terminal.print(line);
      const after = new Map<string, { item: T; text: string }>();
      for (const [i, item] of all.entries()) {
        const row = rows[i] ?? '';
        // Normalize spacing before comparing rows, because the columns may have become wider.
        const text = options.output === 'json' ? row : row.replace(/\s+/g, ' ');
        const isGoneJson = i >= items.length && options.output === 'json';
        if (isGoneJson || before?.get(keyOf(item))?.text !== text) terminal.print(row);
        if (i < items.length) after.set(keyOf(item), { item, text });
      }
      before = after;
    },
    showMessage: (text) => terminal.printError(text),
    close: () => {},
  };
}

import { locateOptions, serializeUnitFile, UnitFileSyntaxError } from '@muster/core';
import { isTreeOption, readSources } from '@muster/core/files';
import type { Digest } from '@muster/core/files';
import { mergeOptions } from '../directory/merge-options.ts';
import type { PlacedOption } from '../directory/merge-options.ts';
import { DirectoryError, problemLine } from '../directory/problems.ts';
import type { DirectoryProblem, Place } from '../directory/problems.ts';
import type { DirectoryUnit } from '../directory/read-directory.ts';
import type { SourceBinder } from './bind-sources.ts';
import type { LocalTree, LocalTrees } from './local-tree.ts';
import type * as Sending from './send-trees.ts';
import type { SourceOptions } from './source-reader.ts';

type Options = readonly PlacedOption[];

/**
 * Gives the texts of one command their `[X-Files]`. Its methods are called one after the other. The
 * code that reads sources is loaded only for a unit that has some.
 */
export class FileBinder {
  readonly #options: SourceOptions;
  readonly #trees = new Map<Digest, LocalTree>();
  /** By their text, because all instances of a template have the findings of its file. */
  readonly #problems = new Map<string, DirectoryProblem>();
  readonly #warnings = new Map<string, DirectoryProblem>();
  /** The instances of a template share one array of options. */
  readonly #bound = new Map<Options, Options>();
  #binder: SourceBinder | undefined;

  constructor(options: SourceOptions) {
    this.#options = options;
  }

  get problems(): readonly DirectoryProblem[] {
    return [...this.#problems.values()];
  }

  get warnings(): readonly DirectoryProblem[] {
    return [...this.#warnings.values()];
  }

  async unit(unit: DirectoryUnit): Promise<DirectoryUnit> {
    const options = this.#bound.get(unit.options) ?? (await this.#bind(unit.name, unit.options));
    this.#bound.set(unit.options, options);
    if (options === unit.options) return unit;
    return { ...unit, options, text: unit.text === null ? null : serializeUnitFile({ options }) };
  }

  /** The lines of the text keep their numbers. One with wrong syntax is left to other checks. */
  async text(unit: string, path: string, text: string): Promise<string> {
    const before = placedOptions(path, text);
    const after = await this.#bind(unit, before);
    if (after === before) return text;
    const lines = text.split('\n');
    for (const { line, value } of before.filter(isTreeOption))
      lines.fill('', line - 1, line - 1 + value.split('\n').length);
    return `${lines.join('\n')}\n\n${serializeUnitFile({ options: after.filter(isTreeOption) })}`;
  }

  /** Prints the warnings. @throws {DirectoryError} if a source was refused */
  finish(): LocalTrees {
    for (const line of this.#warnings.keys()) this.#options.terminal.printError(`warning: ${line}`);
    if (this.#problems.size > 0) throw new DirectoryError(this.problems);
    return this.#trees;
  }

  async #bind(unit: string, options: Options): Promise<Options> {
    const own = options.filter((option) => !isTreeOption(option));
    if (readSources({ options }).sources.length === 0)
      return own.length === options.length ? options : own;
    this.#binder ??= new (await import('./bind-sources.ts')).SourceBinder(this.#options, {
      addTree: (tree) => this.#addTree(tree),
      refuse: (place, message) => note(this.#problems, place, message),
      warn: (place, message) => note(this.#warnings, place, message),
    });
    return mergeOptions([own, await this.#binder.linesFor(unit, { options })]);
  }

  #addTree(tree: LocalTree): void {
    const { digest } = tree.manifest;
    const first = this.#trees.get(digest) ?? tree;
    const downloads = new Set([...(first.downloads ?? []), ...(tree.downloads ?? [])]);
    const isCredential = first.isCredential === true || tree.isCredential === true;
    this.#trees.set(digest, { ...first, downloads: [...downloads], isCredential });
  }
}

/** Loads the code that sends trees, which a command without any does not need. */
export function loadSending(): Promise<typeof Sending> {
  return import('./send-trees.ts');
}

/** Sends the trees that the cluster lacks, if there are any, and then stores the texts. */
export async function storeWithTrees<T>(
  sender: Sending.Sender,
  trees: LocalTrees | undefined,
  store: () => Promise<T>,
): Promise<T> {
  if (trees === undefined || trees.size === 0) return store();
  return (await loadSending()).sendThenStore(sender, trees, store);
}

function note(found: Map<string, DirectoryProblem>, { path, line }: Place, message: string): void {
  const problem = { kind: 'invalid', path, line, message } as const;
  found.set(problemLine(problem), problem);
}

function placedOptions(path: string, text: string): Options {
  try {
    return mergeOptions([Array.from(locateOptions(text), (option) => ({ ...option, path }))]);
  } catch (error) {
    if (error instanceof UnitFileSyntaxError) return [];
    throw error;
  }
}

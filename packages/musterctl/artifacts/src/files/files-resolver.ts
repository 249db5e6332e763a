import { isBundleOption } from '@muster/core/files/bundle-lines';
import { readFileSources } from '@muster/core/files/sources';
import type { Digest } from '@muster/core/model/bundle';
import { UnitFileSyntaxError } from '@muster/core/runtime/errors';
import { optionsWithLineNumbers, serializeUnitFile } from '@muster/core/unit-file/parser';
import { mergeDropInOptions } from '@muster/project-files/directory/merge-options';
import type { OptionWithLocation } from '@muster/project-files/directory/merge-options';
import { DirectoryError, formatProblem } from '@muster/project-files/directory/problems';
import type { DirectoryProblem, FileLocation } from '@muster/project-files/directory/problems';
import type { DirectoryUnit } from '@muster/project-files/directory/read-directory';
import type { FileSourceResolver } from './file-source-resolver.ts';
import type { LocalBundle, LocalBundles } from './local-bundle.ts';
import type { FileSourceOptions } from './source-reader.ts';
import type * as Uploader from './upload-bundles.ts';

type Options = readonly OptionWithLocation[];

/**
 * Reads the sources that unit files name, and adds their digests as `[X-Files]`. Calls must not
 * overlap. The code that reads sources is loaded only when a unit has any.
 */
export class XFilesDigestWriter {
  readonly #options: FileSourceOptions;
  readonly #bundles = new Map<Digest, LocalBundle>();
  /** Keyed by message, to deduplicate what all instances of a template report. */
  readonly #problems = new Map<string, DirectoryProblem>();
  readonly #warnings = new Map<string, DirectoryProblem>();
  /** Caches results by options array, which the instances of a template share. */
  readonly #bound = new Map<Options, Options>();
  #binder: FileSourceResolver | undefined;

  /** @param earlier - findings about a build's inputs, which are reported with those of the units */
  constructor(
    options: FileSourceOptions,
    earlier?: Readonly<Record<'problems' | 'warnings', readonly DirectoryProblem[]>>,
  ) {
    this.#options = options;
    for (const each of earlier?.problems ?? []) note(this.#problems, each, each.message);
    for (const each of earlier?.warnings ?? []) note(this.#warnings, each, each.message);
  }

  get bundles(): LocalBundles {
    return this.#bundles;
  }

  get problems(): readonly DirectoryProblem[] {
    return [...this.#problems.values()];
  }

  /** A file of secrets gets a warning when it is read, and may then be refused in the same words. */
  get warnings(): readonly DirectoryProblem[] {
    const refused = new Set(this.problems.map(({ message }) => message));
    return [...this.#warnings.values()].filter(({ message }) => !refused.has(message));
  }

  async unit(unit: DirectoryUnit): Promise<DirectoryUnit> {
    const options = this.#bound.get(unit.options) ?? (await this.#bind(unit.name, unit.options));
    this.#bound.set(unit.options, options);
    if (options === unit.options) return unit;
    return { ...unit, options, text: unit.text === null ? null : serializeUnitFile({ options }) };
  }

  /** Appends `[X-Files]` and preserves line numbers. A text with bad syntax is returned as is. */
  async text(unit: string, path: string, text: string): Promise<string> {
    const before = placedOptions(path, text);
    const after = await this.#bind(unit, before);
    if (after === before) return text;
    const lines = text.split('\n');
    for (const { line, value } of before.filter(isBundleOption))
      lines.fill('', line - 1, line - 1 + value.split('\n').length);
    return `${lines.join('\n')}\n\n${serializeUnitFile({ options: after.filter(isBundleOption) })}`;
  }

  /** Prints the warnings. @throws {DirectoryError} if a source was refused */
  finish(): LocalBundles {
    for (const warning of this.warnings)
      this.#options.terminal.printError(`warning: ${formatProblem(warning)}`);
    if (this.#problems.size > 0) throw new DirectoryError(this.problems);
    return this.#bundles;
  }

  async #bind(unit: string, options: Options): Promise<Options> {
    const own = options.filter((option) => !isBundleOption(option));
    if (readFileSources({ options }).sources.length === 0)
      return own.length === options.length ? options : own;
    const { FileSourceResolver: Resolver } = await import('./file-source-resolver.ts');
    this.#binder ??= new Resolver(this.#options, {
      addBundle: (bundle) => this.#addBundle(bundle),
      refuse: (place, message) => note(this.#problems, place, message),
      warn: (place, message) => note(this.#warnings, place, message),
    });
    return mergeDropInOptions([own, await this.#binder.linesFor(unit, { options })]);
  }

  #addBundle(bundle: LocalBundle): void {
    const { digest } = bundle.manifest;
    const first = this.#bundles.get(digest) ?? bundle;
    const downloads = new Set([...(first.downloads ?? []), ...(bundle.downloads ?? [])]);
    const isCredential = first.isCredential === true || bundle.isCredential === true;
    this.#bundles.set(digest, { ...first, downloads: [...downloads], isCredential });
  }
}

/** Loads the upload code on demand, because most commands have no bundles to send. */
export function importBundleUploader(): Promise<typeof Uploader> {
  return import('./upload-bundles.ts');
}

/** Uploads the bundles that the cluster lacks, if any, and then calls `store`. */
export async function storeAfterBundleUpload<T>(
  sender: Uploader.UploadContext,
  bundles: LocalBundles | undefined,
  store: () => Promise<T>,
): Promise<T> {
  if (bundles === undefined || bundles.size === 0) return store();
  return (await importBundleUploader()).uploadBundlesThenStore(sender, bundles, store);
}

function note(
  found: Map<string, DirectoryProblem>,
  { path, line }: FileLocation,
  message: string,
): void {
  const problem = { kind: 'invalid', path, line, message } as const;
  found.set(formatProblem(problem), problem);
}

function placedOptions(path: string, text: string): Options {
  try {
    return mergeDropInOptions([
      Array.from(optionsWithLineNumbers(text), (option) => ({ ...option, path })),
    ]);
  } catch (error) {
    if (error instanceof UnitFileSyntaxError) return [];
    throw error;
  }
}

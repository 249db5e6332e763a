import { quadletTypeIn } from '@muster/core';
import { hostPaths, readSources, treeOption, writtenTree } from '@muster/core/files';
import type { Digest, FileSource } from '@muster/core/files';
import type { PlacedOption } from '../directory/merge-options.ts';
import type { Place } from '../directory/problems.ts';
import { MissingSourceError, SourceError } from './local-tree.ts';
import type { LocalTree } from './local-tree.ts';
import { SourceReader } from './source-reader.ts';
import type { SourceOptions } from './source-reader.ts';

/** Where the results of binding go. */
export interface Findings {
  readonly addTree: (tree: LocalTree) => void;
  readonly refuse: (place: Place, message: string) => void;
  readonly warn: (place: Place, message: string) => void;
}

interface PlacedFile {
  readonly options: readonly PlacedOption[];
}

/** Stands for a tree that was not read, in a text that is checked but never stored. */
const unknownDigest = '0'.repeat(64);

/** Finds the tree of each source of a unit. */
export class SourceBinder {
  readonly #reader: SourceReader;
  readonly #findings: Findings;
  readonly #hasCluster: boolean;

  constructor(options: SourceOptions, findings: Findings) {
    this.#reader = new SourceReader(options);
    this.#findings = findings;
    this.#hasCluster = options.connect !== null;
  }

  /** Returns the lines of `[X-Files]`, each with the place of the line that names its source. */
  async linesFor(file: PlacedFile): Promise<PlacedOption[]> {
    const sources = readSources(file).sources.flatMap((source) => {
      const option = file.options[source.index];
      return option === undefined ? [] : [{ source, option }];
    });
    if (sources.every(({ source, option }) => this.#isIgnored(file, source, option))) {
      for (const { source, option } of sources) {
        const text = `${source.source} does not exist, so it is not brought along, and systemd ignores this line`;
        this.#findings.warn(option, text);
      }
      return [];
    }
    this.#refuseAmbiguous(file);
    const lines: PlacedOption[] = [];
    for (const { source, option } of sources) {
      const digest = await this.#digestOf(file, source, option).catch((error: unknown) => {
        if (!(error instanceof SourceError)) throw error;
        for (const reason of error.reasons) this.#findings.refuse(option, reason);
        return unknownDigest;
      });
      lines.push({ ...treeOption({ ...source, digest }), path: option.path, line: option.line });
    }
    return lines;
  }

  /** A plain service with a relative path that leads nowhere was always accepted. */
  #isIgnored(file: PlacedFile, source: FileSource, { path }: PlacedOption): boolean {
    if (!/^(?:EnvironmentFile|LoadCredential)/.test(source.option)) return false;
    if (quadletTypeIn(file) !== null || writtenTree(file, source) !== null) return false;
    try {
      const { origin } = this.#reader;
      origin.find(origin.folderOf(path), source.source);
      return false;
    } catch (error) {
      if (error instanceof SourceError) return error instanceof MissingSourceError;
      throw error;
    }
  }

  /** The stored text no longer says which file a line came from. */
  #refuseAmbiguous(file: PlacedFile): void {
    const { origin } = this.#reader;
    const firsts = new Map<string, PlacedOption>();
    for (const { index, path, isRelative } of hostPaths(file)) {
      const option = file.options[index];
      if (!isRelative || option === undefined) continue;
      const first = firsts.get(path) ?? option;
      firsts.set(path, first);
      if (origin.folderOf(first.path) === origin.folderOf(option.path)) continue;
      const text = `${path} means another file in ${first.path}:${first.line}: rename one of the two`;
      this.#findings.refuse(option, text);
    }
  }

  async #digestOf(file: PlacedFile, source: FileSource, option: PlacedOption): Promise<Digest> {
    const reader = this.#reader;
    try {
      const read = await reader.read(source, reader.origin.folderOf(option.path));
      for (const text of read?.warnings ?? []) this.#findings.warn(option, text);
      return read === null ? unknownDigest : this.#use(read.tree);
    } catch (error) {
      if (!(error instanceof MissingSourceError)) throw error;
      const written = writtenTree(file, source);
      if (written !== null) return this.#useWritten(written, source, option);
      const isOptional = source.option === 'EnvironmentFile' && option.value.startsWith('-');
      if (!isOptional) throw error;
      return this.#use(await reader.emptyFile(source.source));
    }
  }

  /** The output of `cat` names its trees. They count only where there is no source to read. */
  async #useWritten(digest: Digest, { source }: FileSource, place: Place): Promise<Digest> {
    const named = `the tree ${digest.slice(0, 8)} that [X-Files] names`;
    const tree = await this.#reader.storedTree(digest, source);
    if (tree === null && this.#hasCluster) {
      throw new SourceError(
        `${source} does not exist, and the cluster does not have ${named}: put the files there`,
      );
    }
    this.#findings.warn(place, `${source} does not exist, so ${named} is used`);
    return tree === null ? digest : this.#use(tree);
  }

  #use(tree: LocalTree): Digest {
    this.#findings.addTree(tree);
    return tree.manifest.digest;
  }
}

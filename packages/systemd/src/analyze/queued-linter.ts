import { createHash } from 'node:crypto';
import type { UnitLinter } from '@muster/core/interfaces/unit-linter';
import type { Log } from '@muster/core/runtime/log';
import type { SystemdFinding } from '@muster/core/unit-file/systemd-findings';
import { analyzeUnits, lintCacheKey, removeStaleLintDirectories } from './analyze-units.ts';
import type { AnalyzeOptions } from './analyze-units.ts';

interface Options extends AnalyzeOptions {
  /** A directory for this linter alone, which removes what an earlier process has left there. */
  readonly directory: string;
  readonly log: Log;
}

const maxCached = 5_000;

/**
 * The linter of musterd. It runs only one `systemd-analyze` at a time. Requests that arrive
 * meanwhile wait for the next run, which checks the files of all of them. Findings are cached, so
 * that no file is checked twice.
 */
export class QueuedLinter implements UnitLinter {
  readonly #options: Options;
  /** The cached findings, by `keyOf` of the file. */
  readonly #findings = new Map<string, readonly SystemdFinding[]>();
  /** The files for the next run, by key. */
  #waiting = new Map<string, readonly [unit: string, text: string]>();
  #next: Promise<void> | null = null;
  #current: Promise<void>;

  constructor(options: Options) {
    this.#options = options;
    // An error is ignored here, because the first run then fails as well and logs it.
    this.#current = removeStaleLintDirectories(options.directory).catch(() => undefined);
  }

  async lint(
    files: ReadonlyMap<string, string>,
  ): Promise<ReadonlyMap<string, readonly SystemdFinding[]>> {
    const keys = new Map([...files].map(([unit, text]) => [unit, keyOf(unit, text)]));
    for (const [unit, text] of files) {
      const key = keys.get(unit) ?? '';
      if (!this.#findings.has(key)) this.#waiting.set(key, [unit, text]);
    }
    if (this.#waiting.size > 0) {
      this.#next ??= this.#current.then(() => this.#run());
      await this.#next;
    }
    const found = new Map<string, readonly SystemdFinding[]>();
    for (const [unit, key] of keys) {
      const findings = this.#findings.get(key) ?? [];
      if (findings.length > 0) found.set(unit, findings);
    }
    return found;
  }

  #run(): Promise<void> {
    const batch = this.#waiting;
    this.#waiting = new Map();
    this.#next = null;
    this.#current = this.#analyze(batch);
    return this.#current;
  }

  async #analyze(batch: ReadonlyMap<string, readonly [string, string]>): Promise<void> {
    try {
      const texts = new Map(batch.values());
      const found = await analyzeUnits(texts, this.#options);
      if (this.#findings.size + batch.size > maxCached) this.#findings.clear();
      // A run has only one text for each name.
      const rest = new Map([...batch].filter(([, [unit, text]]) => texts.get(unit) !== text));
      for (const [key, [unit]] of batch)
        if (!rest.has(key)) this.#findings.set(key, found.get(unit) ?? []);
      if (rest.size > 0) await this.#analyze(rest);
    } catch (err) {
      this.#options.log.warn({ err }, 'unit files cannot be checked by systemd-analyze');
    }
  }
}

function keyOf(unit: string, text: string): string {
  return createHash('sha1').update(lintCacheKey(unit, text)).digest('base64');
}

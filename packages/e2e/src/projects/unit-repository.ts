import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';

/** path below the directory → text */
export type Files = Readonly<Record<string, string>>;

/** A temporary git repository with one directory of unit files. */
export class UnitRepository {
  readonly #root = mkdtempSync(join(tmpdir(), 'muster-repository-'));
  readonly directory = join(this.#root, 'units');

  constructor() {
    this.#git('init', '--quiet');
  }

  /** Commits a directory that has exactly these files. @returns the first 7 digits of the hash */
  commit(subject: string, files: Files): string {
    rmSync(this.directory, { recursive: true, force: true });
    for (const [name, text] of Object.entries(files)) {
      const path = join(this.directory, name);
      mkdirSync(dirname(path), { recursive: true });
      writeFileSync(path, text);
    }
    this.#git('add', '--all');
    this.#git('commit', '--quiet', '--allow-empty', '--message', subject);
    return this.#git('rev-parse', 'HEAD').slice(0, 7);
  }

  remove(): void {
    rmSync(this.#root, { recursive: true, force: true });
  }

  #git(...args: readonly string[]): string {
    const settings = ['user.name=test', 'user.email=test@localhost', 'gc.auto=0'];
    return execFileSync('git', [...settings.flatMap((each) => ['-c', each]), ...args], {
      cwd: this.#root,
      // The user's settings could sign commits or run hooks, and GIT_DIR names another repository.
      env: { PATH: process.env['PATH'], GIT_CONFIG_NOSYSTEM: '1' },
      encoding: 'utf8',
      stdio: 'pipe',
    });
  }
}

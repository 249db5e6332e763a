import type { Environment } from '../files/locations.ts';
import { commandTimeoutMs, runProgram } from '../programs/run-program.ts';
import type { ProgramResult } from '../programs/run-program.ts';
import { PodmanError } from './podman-error.ts';

/**
 * Manages podman secrets that are links to files. podman's shell driver reads the file whenever a
 * container needs the value. So podman never stores a value, and a new value needs no new secret.
 *
 * The names and the directory become part of a shell command, and must need no quoting.
 */
export class PodmanSecretLinks {
  readonly #directory: string;
  readonly #env: Environment;

  /** @param directory - contains the file of each secret, under the secret's name */
  constructor(directory: string, env: Environment) {
    this.#directory = directory;
    this.#env = env;
  }

  /**
   * Returns whether podman's secret of this name is muster's link, someone else's, or missing.
   * @throws {PodmanError} as do the other methods
   */
  async kindOf(name: string): Promise<'link' | 'other' | 'none'> {
    const format = '--format={{.Spec.Name}} {{index .Spec.Driver.Options "lookup"}}';
    const { status, stdout } = await this.#run(['inspect', format, '--', name]);
    if (status !== 0) {
      // A missing secret and a broken podman give the same status, but only the latter fails `ls`.
      await this.#succeed(['ls', '--quiet'], `look for the secret ${name}`);
      return 'none';
    }
    if (stdout.trim() === `${name} ${this.#lookup(name)}`) return 'link';
    // podman also matches the prefix of an id, which a short name such as `db` can be by chance.
    return stdout.startsWith(`${name} `) || name.length >= 8 ? 'other' : 'none';
  }

  /** Creates the link. podman refuses that if it already has a secret of this name. */
  async create(name: string): Promise<void> {
    const options = `--driver-opts=lookup=${this.#lookup(name)},store=true,delete=true,list=true`;
    const args = ['create', '--driver=shell', options, '--env', '--', name, 'PLACEHOLDER'];
    await this.#succeed(args, `create the secret ${name}`);
  }

  /** Removes a secret that muster has created as a link. Any other secret is left alone. */
  async remove(name: string): Promise<void> {
    if ((await this.kindOf(name)) === 'link')
      await this.#succeed(['rm', '--', name], `remove the secret ${name}`);
  }

  #lookup(name: string): string {
    return `cat ${this.#directory}/${name}`;
  }

  async #succeed(args: readonly string[], what: string): Promise<void> {
    const { status, errorText } = await this.#run(args);
    if (status === 0) return;
    const reason = errorText.trim().split('\n').at(-1) ?? '';
    throw new PodmanError(`podman cannot ${what}: ${reason}`);
  }

  /** Runs `podman secret`. It needs a value for a new secret, so it gets an unused placeholder. */
  #run(args: readonly string[]): Promise<ProgramResult> {
    const env = { ...this.#env, PLACEHOLDER: '-' };
    return runProgram(['podman', 'secret', ...args], { env, timeoutMs: commandTimeoutMs });
  }
}

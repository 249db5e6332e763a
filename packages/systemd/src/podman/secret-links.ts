import type { Environment } from '../files/locations.ts';
import { commandTimeoutMs, runProgram } from '../programs/run-program.ts';
import type { ProgramResult } from '../programs/run-program.ts';
import { PodmanError } from './podman-error.ts';

/**
 * Secrets of podman that stand for files. podman's shell driver reads the file whenever a container
 * needs the value. So podman's store never has a value, and a new one needs no new secret.
 *
 * The names and the directory become part of a shell command, and must need no quoting.
 */
export class SecretLinks {
  readonly #directory: string;
  readonly #env: Environment;

  /** @param directory - it has a file for each link, under the name of the secret */
  constructor(directory: string, env: Environment) {
    this.#directory = directory;
    this.#env = env;
  }

  /**
   * Tells what podman has under this name. `other`: a secret that somebody else has made.
   * @throws {PodmanError} as do the other methods
   */
  async kindOf(name: string): Promise<'link' | 'other' | 'none'> {
    const format = '--format={{.Spec.Name}} {{index .Spec.Driver.Options "lookup"}}';
    const { status, stdout } = await this.#run(['inspect', format, '--', name]);
    if (status !== 0) {
      // A missing secret and a broken podman give the same status. Only the latter cannot list.
      await this.#succeed(['ls', '--quiet'], `look for the secret ${name}`);
      return 'none';
    }
    if (stdout.trim() === `${name} ${this.#lookup(name)}`) return 'link';
    // podman also takes the beginning of an id. A short name such as `db` matches one by chance.
    return stdout.startsWith(`${name} `) || name.length >= 8 ? 'other' : 'none';
  }

  /** podman refuses this if it has a secret of that name. */
  async create(name: string): Promise<void> {
    const options = `--driver-opts=lookup=${this.#lookup(name)},store=true,delete=true,list=true`;
    const args = ['create', '--driver=shell', options, '--env', '--', name, 'PLACEHOLDER'];
    await this.#succeed(args, `create the secret ${name}`);
  }

  /** Leaves a secret that is no link. */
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

  /** podman insists on a value for a new secret, which the driver's `store` then drops. */
  #run(args: readonly string[]): Promise<ProgramResult> {
    const env = { ...this.#env, PLACEHOLDER: '-' };
    return runProgram(['podman', 'secret', ...args], { env, timeoutMs: commandTimeoutMs });
  }
}

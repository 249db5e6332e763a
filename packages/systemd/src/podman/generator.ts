import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import type { QuadletSource } from '@muster/core/interfaces/containers';
import { quadletGeneratorInput, quadletGeneratorError } from '@muster/core/quadlet/generator';
import { noQuadletReason } from '@muster/core/quadlet/podman-version';
import type { UnitFile } from '@muster/core/unit-file/parser';
import { addGeneratedChecksum } from '../files/generated-text.ts';
import { withWriteErrorPath } from '../files/replace-file.ts';
import { runProgram } from '../programs/run-program.ts';
import type { ProgramOptions } from '../programs/run-program.ts';
import { inlineQuadletServices } from './adapt-service.ts';
import { PodmanError } from './podman-error.ts';

/** Returns the path of podman's generator, or null if it is missing or masked. */
function findGenerator(paths: readonly string[]): string | null {
  const path = paths.find((each) => existsSync(each));
  return path !== undefined && statSync(path).size > 0 ? path : null;
}

/**
 * Returns a function that reads the version of podman, or undefined if there is no generator. It
 * starts a process only when the generator has changed.
 */
export function podmanVersionReader(paths: readonly string[]): () => Promise<string | undefined> {
  let known = { stamp: '', version: '' };
  return async () => {
    const generator = findGenerator(paths);
    if (generator === null) return undefined;
    const stamp = `${generator} ${statSync(generator).ctimeMs}`;
    if (stamp !== known.stamp) {
      const { stdout } = await runProgram([generator, '-version'], { env: {}, timeoutMs: 5_000 });
      known = { stamp, version: /^\d\S{0,40}/.exec(stdout)?.[0] ?? 'unknown' };
    }
    return known.version;
  };
}

/**
 * Runs podman's generator for one unit, and returns the service.
 * @param options - `directory` is emptied before and removed afterwards
 * @throws {PodmanError}
 */
export async function runQuadletGenerator(
  { unit, hash, file }: Pick<QuadletSource, 'unit' | 'hash'> & { readonly file: UnitFile },
  {
    paths,
    directory,
    ...options
  }: ProgramOptions & { readonly paths: readonly string[]; readonly directory: string },
): Promise<string> {
  const generator = findGenerator(paths);
  if (generator === null) throw new PodmanError(`this machine ${noQuadletReason}`);
  const [input, output] = [join(directory, 'in'), join(directory, 'out')];
  const files = quadletGeneratorInput(file, unit);
  const remove = (): void => rmSync(directory, { recursive: true, force: true });
  try {
    withWriteErrorPath(directory, () => {
      remove();
      for (const each of [input, output]) mkdirSync(each, { recursive: true, mode: 0o700 });
      for (const [name, content] of files) writeFileSync(join(input, name), content);
    });
    const env = { ...options.env, QUADLET_UNIT_DIRS: input };
    const ran = await runProgram([generator, '-no-kmsg-log', output], { ...options, env });
    const services = readServices(output);
    // The generator has refused any file for which it made no service, whatever its exit status.
    if (ran.status !== 0 || !services.has(unit) || services.size < files.size) {
      throw new PodmanError(
        quadletGeneratorError(ran.errorText, input) ??
          `podman made no service of one of ${[...files.keys()].join(', ')}: it may be too old`,
      );
    }
    const service = inlineQuadletServices(unit, services);
    if (service.includes(directory)) {
      throw new PodmanError('it names a relative path: write the full path that it has here');
    }
    return addGeneratedChecksum(service, hash);
  } finally {
    remove();
  }
}

function readServices(directory: string): Map<string, string> {
  const files = readdirSync(directory, { withFileTypes: true }).filter((entry) => entry.isFile());
  return new Map(files.map(({ name }) => [name, readFileSync(join(directory, name), 'utf8')]));
}

import { spawnSync } from 'node:child_process';
import { existsSync, mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import {
  quadletGeneratorInput,
  quadletGeneratorPaths,
  quadletGeneratorError,
} from '@muster/core/quadlet/generator';
import { mayBeQuadlet } from '@muster/core/quadlet/stored-text';
import { parseUnitFile } from '@muster/core/unit-file/parser';

/**
 * Validates Quadlet files with the local podman generator, once for each distinct text.
 * @param texts - pairs of unit name and text
 * @returns the error for each rejected unit; empty if there is no generator
 */
export function checkQuadlets(texts: Iterable<readonly [string, string]>): Map<string, string> {
  const refusals = new Map<string, string>();
  const asked = new Set<string>();
  for (const [unit, text] of texts) {
    if (!mayBeQuadlet(text) || asked.has(text)) continue;
    asked.add(text);
    const generator = quadletGeneratorPaths('system').find((path) => existsSync(path));
    if (generator === undefined) break;
    try {
      const refusal = refusalOf(generator, quadletGeneratorInput(parseUnitFile(text), unit));
      if (refusal !== null) refusals.set(unit, refusal);
    } catch {
      // Ignore errors: other checks report bad syntax, and the target machine validates again.
    }
  }
  return refusals;
}

function refusalOf(generator: string, files: ReadonlyMap<string, string>): string | null {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'muster-quadlet-'));
  for (const [name, text] of files) writeFileSync(join(directory.path, name), text);
  const { status, stderr } = spawnSync(generator, ['-no-kmsg-log', join(directory.path, 'out')], {
    env: { QUADLET_UNIT_DIRS: directory.path },
    encoding: 'utf8',
    timeout: 10_000,
  });
  return status === 1 ? quadletGeneratorError(stderr, directory.path) : null;
}

import { spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import {
  generatorInput,
  generatorPaths,
  generatorRefusal,
  mayBeQuadlet,
  parseUnitFile,
} from '@muster/core';

/**
 * Asks podman's generator on this machine about Quadlet files, once for each text.
 * @param texts - unit → text
 * @returns unit → why it is refused; nothing if there is no generator
 */
export function askGenerator(texts: Iterable<readonly [string, string]>): Map<string, string> {
  const refusals = new Map<string, string>();
  const asked = new Set<string>();
  for (const [unit, text] of texts) {
    if (!mayBeQuadlet(text) || asked.has(text)) continue;
    asked.add(text);
    const generator = generatorPaths('system').find((path) => existsSync(path));
    if (generator === undefined) break;
    try {
      const refusal = refusalOf(generator, generatorInput(parseUnitFile(text), unit));
      if (refusal !== null) refusals.set(unit, refusal);
    } catch {
      // Other checks report wrong syntax. Without temporary files, the machine checks the rest.
    }
  }
  return refusals;
}

function refusalOf(generator: string, files: ReadonlyMap<string, string>): string | null {
  const directory = mkdtempSync(join(tmpdir(), 'muster-quadlet-'));
  try {
    for (const [name, text] of files) writeFileSync(join(directory, name), text);
    const { status, stderr } = spawnSync(generator, ['-no-kmsg-log', join(directory, 'out')], {
      env: { QUADLET_UNIT_DIRS: directory },
      encoding: 'utf8',
      timeout: 10_000,
    });
    return status === 1 ? generatorRefusal(stderr, directory) : null;
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

import { posix } from 'node:path';
import ignore from 'ignore';
import type { Ignore } from 'ignore';
import { nullOnErrorCode } from '@muster/client/api-error';
import type { ApiClient } from '@muster/client/client';
import { tryOrNull } from '@muster/core/runtime/errors';
import { escapeControls } from '@muster/core/text/printable';
import { pluralize } from '@muster/core/text/quantities';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import { compareBundles } from '@muster/artifacts/file-changes/compare-bundles';
import { parseIgnoreRules } from '@muster/files/sources/ignore-rules';
import { ignoreFileName, maxIgnoreFileBytes } from '@muster/files/sources/listing';
import type { PlanWithLocations } from '../projects/located-plan.ts';
import type { DesiredProject } from '../projects/plan-project.ts';
import type { GitCommitFiles } from './commit-tree.ts';

const maxNamedFiles = 3;

/**
 * Refuses a plan that takes files which git ignores away from a unit. An `apply` has sent them from a
 * working tree, where they are usually installed or built, and no commit will ever have them.
 * @throws {CommandFailedError}
 */
export async function assertKeepsIgnoredFiles(
  client: ApiClient,
  tree: GitCommitFiles,
  { bundles }: DesiredProject,
  plan: PlanWithLocations,
): Promise<void> {
  const isIgnored = gitIgnoreMatcher(tree);
  const lost = new Set<string>();
  for (const { before, after } of plan.appliedTrees ?? []) {
    const bundle = bundles?.get(after);
    if (bundle?.path === undefined || bundle.isBuilt) continue;
    const running = await client.bundleManifest(before).catch(nullOnErrorCode('not-found'));
    const unwanted = await parseIgnoreRules(readRules(tree, bundle.path, ignoreFileName));
    for (const file of compareBundles(running, bundle.manifest).files) {
      if (file.change !== 'removed' || file.before?.type === 'folder' || file.path === '') continue;
      const path = posix.join(bundle.path, file.path);
      if (isIgnored(path) && !unwanted.isLeftOut(file.path, false)) lost.add(path);
    }
  }
  if (lost.size === 0) return;
  const names = [...lost].slice(0, maxNamedFiles).join(', ');
  throw new CommandFailedError(
    escapeControls(
      `the commit lacks ${pluralize(lost.size, 'file')} that an apply has shipped and git ignores, such as ${names}: add "build:" to muster.yaml, so that the cluster makes them. If no unit needs them, name them in ${ignoreFileName}, or sync with --force`,
    ),
  );
}

/** `git check-ignore` would need a checkout. As there, the rule nearest to the file decides. */
function gitIgnoreMatcher(tree: GitCommitFiles): (path: string) => boolean {
  const byFolder = new Map<string, Ignore>();
  const rulesOf = (folder: string): Ignore =>
    byFolder.getOrInsertComputed(folder, () => {
      const text = new TextDecoder().decode(readRules(tree, folder, '.gitignore') ?? undefined);
      return ignore({ ignorecase: false, allowRelativePaths: true }).add(text);
    });
  return (path) => {
    const parts = path.split('/');
    for (let depth = parts.length - 1; depth >= 0; depth -= 1) {
      const rules = rulesOf(parts.slice(0, depth).join('/'));
      const { ignored, unignored } = rules.test(parts.slice(depth).join('/'));
      if (ignored || unignored) return ignored;
    }
    return false;
  };
}

function readRules(tree: GitCommitFiles, folder: string, name: string): Uint8Array | null {
  const file = tryOrNull(() => tree.resolve(posix.join(folder, name)));
  const exists = typeof file === 'object' && file?.type === 'file';
  return exists ? tree.read(file.path, maxIgnoreFileBytes) : null;
}

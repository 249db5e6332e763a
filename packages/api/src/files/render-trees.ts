import { NotFoundError, unitFactsIn, templateOf } from '@muster/core';
import type { ClusterSnapshot } from '@muster/core';
import { mayHaveTrees } from '@muster/core/files';
import type { Digest, Tree } from '@muster/core/files';
import type { TreeBody, TreesBody } from '@muster/protocol';
import { projectOwnsUnitName, treeDigestsOfProject } from '../access/deployer-rights.ts';
import { isKeeper, isTreeOnKeeper, keepersWithTree, machinesWithTree } from './holders.ts';

type Use = TreesBody['trees'][number]['usedBy'][number];

export function renderTrees(snapshot: ClusterSnapshot): TreesBody {
  const { revision, keepers, machines, hostnames, trees } = snapshot;
  const uses = usesOf(snapshot);
  return {
    revision,
    keepers: (keepers?.machines ?? []).map((machine) => ({
      machine,
      hostname: machines.get(machine)?.hostname ?? hostnames?.get(machine) ?? null,
      isPresent: machines.has(machine),
    })),
    trees: inOrder(trees).map((tree) => ({
      ...fieldsOf(snapshot, tree),
      keepers: keepersWithTree(snapshot, tree.digest).map(({ id }) => id),
      machines: machinesWithTree(snapshot, tree.digest).length,
      usedBy: inOrder(uses.get(tree.digest) ?? new Map<string, Use>()),
    })),
  };
}

/** @throws {NotFoundError} */
export function renderTree(snapshot: ClusterSnapshot, digest: Digest): TreeBody {
  const tree = snapshot.trees.get(digest);
  if (tree === undefined) throw new NotFoundError(`the cluster has no tree ${digest.slice(0, 12)}`);
  const holders = machinesWithTree(snapshot, digest).map(({ id, apiUrl }) => {
    return { machine: id, apiUrl, isKeeper: isKeeper(snapshot, id) };
  });
  return { revision: snapshot.revision, ...fieldsOf(snapshot, tree), holders };
}

function fieldsOf(snapshot: ClusterSnapshot, tree: Tree): Omit<TreeBody, 'revision' | 'holders'> {
  const { digest, bytes, files, isSafe, downloads } = tree;
  const needsUpload = !isSafe || !isTreeOnKeeper(snapshot, digest);
  return { digest, bytes, files, isSafe, needsUpload, downloads };
}

/** Maps each tree to its users, including copies that still run with an earlier unit file. */
function usesOf(snapshot: ClusterSnapshot): Map<Digest, Map<string, Use>> {
  const uses = new Map<Digest, Map<string, Use>>();
  if (snapshot.trees.size === 0) return uses;
  const hashes = new Set(
    [...snapshot.files].flatMap(([hash, text]) => (mayHaveTrees(text) ? hash : [])),
  );
  const note = (name: string, hash: string): void => {
    if (!hashes.has(hash)) return;
    const template = templateOf(name);
    for (const { digest, destination, source } of unitFactsIn(snapshot, template ?? name, hash)
      .trees) {
      const use = { unit: template ?? name, destination: destination ?? source };
      const known = uses.get(digest) ?? new Map<string, Use>();
      uses.set(digest, known.set(`${use.unit} ${use.destination}`, use));
    }
  };
  for (const { name, hash } of snapshot.units.values()) note(name, hash);
  for (const copies of snapshot.assignments.values()) {
    for (const { unit, hash } of copies.values()) note(unit, hash);
  }
  return uses;
}

function inOrder<T>(byKey: ReadonlyMap<string, T>): T[] {
  return [...byKey].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, value]) => value);
}

/**
 * Prefixes a deployer's download keys with its project. musterctl uses a tree with a URL's key
 * instead of downloading, so a forged key could otherwise put a program into an admin's unit.
 */
export function scopeDownloadKeysToProject(
  project: string | undefined,
  keys: readonly string[],
): readonly string[] {
  return project === undefined ? keys : keys.map((key) => `${project}:${key.slice(-64)}`);
}

/** Lists only a project's own trees, because a unit can mount any tree whose digest it knows. */
export function renderProjectTrees(snapshot: ClusterSnapshot, project: string): TreesBody {
  const all = renderTrees(snapshot);
  const own = treeDigestsOfProject(snapshot, project);
  const trees = all.trees
    .filter(({ digest }) => own.has(digest))
    .map((tree) => ({
      ...tree,
      downloads: tree.downloads
        .filter((key) => !key.includes(':') || key.startsWith(`${project}:`))
        .map((key) => key.slice(-64)),
      usedBy: tree.usedBy.filter(({ unit }) => projectOwnsUnitName(snapshot, project, unit)),
    }));
  return { ...all, trees };
}

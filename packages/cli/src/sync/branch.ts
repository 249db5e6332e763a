import { OperationError } from '../args/errors.ts';
import type { FileTree } from '../directory/file-tree.ts';
import { printable } from '../output/plain-text.ts';
import { CommitTree } from './commit-tree.ts';
import { withoutPasswords } from './git.ts';
import type { Git } from './git.ts';

export interface Branch {
  readonly url: string;
  /** Absent: the default branch of the repository. */
  readonly branch?: string;
  /** Only a commit that `git verify-commit` accepts is read. */
  readonly signed?: boolean;
}

export interface FetchedCommit {
  readonly id: string;
  readonly subject: string;
  readonly tree: FileTree;
}

/** Returns the id of the branch's last commit, without fetching it. */
export async function readHead(git: Git, source: Branch): Promise<string> {
  const { url, branch } = source;
  const lines = await git.run(['ls-remote', '--', url, refOf(source)], `cannot read ${url}`);
  const [id] =
    lines
      .split('\n')
      .map((line) => line.split('\t'))
      .find(([, ref]) => ref === refOf(source)) ?? [];
  if (id !== undefined) return id;
  const missing =
    branch === undefined ? 'default branch: name one with --branch' : `branch ${branch}`;
  throw new OperationError(printable(withoutPasswords(`${url} has no ${missing}`)));
}

/** Fetches the last commit of a branch. Its history plays no part. */
export async function fetchCommit(git: Git, source: Branch): Promise<FetchedCommit> {
  const { url, signed } = source;
  await git.run(['init', '--quiet', '--bare', '--template='], 'cannot make a temporary repository');
  const options = ['--quiet', '--depth=1', '--no-tags', '--no-recurse-submodules'];
  await git.run(
    ['fetch', ...options, '--', url, `${refOf(source)}:refs/sync`],
    `cannot fetch ${url}`,
  );
  const failure = `cannot read the last commit of ${url}`;
  const shown = await git.run(
    ['log', '-1', '--no-show-signature', '--format=%H%n%s', 'refs/sync', '--'],
    failure,
  );
  const [id = '', subject = ''] = shown.split('\n');
  if (signed === true)
    await git.run(
      ['verify-commit', id],
      `commit ${id.slice(0, 7)} has no signature that git accepts here`,
    );
  const listing = await git.run(['ls-tree', '--full-tree', '-r', '-t', '-l', '-z', id], failure);
  return { id, subject, tree: new CommitTree(listing, git) };
}

function refOf({ branch }: Branch): string {
  return branch === undefined ? 'HEAD' : `refs/heads/${branch}`;
}

import { escapeControls } from '@muster/core';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import { GitCommitFiles } from './commit-tree.ts';
import { redactUrlCredentials } from './git.ts';
import type { Git } from './git.ts';
import { highestMatchingTag } from './tag-pattern.ts';

/**
 * The git repository and ref to sync. Without a branch, tag or commit, the default branch is used.
 */
export interface GitSource {
  readonly url: string;
  readonly branch?: string;
  /** A name, or a pattern with `*`. */
  readonly tag?: string;
  /** The full id, in lower case. */
  readonly commit?: string;
  /** If true, the commit is rejected unless `git verify-commit` accepts its signature. */
  readonly signed?: boolean;
}

interface FetchedCommit {
  readonly id: string;
  readonly subject: string;
  readonly tree: GitCommitFiles;
}

/** The commit that a source stands for now. */
export interface RemoteHead {
  readonly id: string;
  /** The name to fetch. For a pattern, it is that of the highest tag. */
  readonly ref: string;
  /** A phrase such as `branch main`. */
  readonly label: string;
}

const tagPrefix = 'refs/tags/';
/** The list of names is short, so a host that needs longer than this is taken to hang. */
const listingTimeoutSeconds = 60;

/** Resolves the branch or tag to its current commit id, without fetching the commit. */
export async function resolveRemoteHead(git: Git, source: GitSource): Promise<RemoteHead> {
  const { url, branch, tag, commit } = source;
  let ref = refOf(source);
  if (commit !== undefined) return { id: commit, ref, label: `commit ${commit.slice(0, 7)}` };
  const lines = await git.run(
    [
      'ls-remote',
      '--symref',
      '--',
      url,
      ref,
      peeled(ref),
      ...(branch === undefined ? [] : [tagPrefix + branch]),
    ],
    `cannot fetch ${url}`,
    { timeoutSeconds: listingTimeoutSeconds },
  );
  const ids = new Map(
    lines
      .split('\n')
      .filter((line) => /^[0-9a-f]+\t/.test(line))
      .map((line) => {
        const [id, name = ''] = line.split('\t');
        return [name, id];
      }),
  );
  if (ref.includes('*')) ref = highestMatchingTag([...ids.keys()], ref) ?? ref;
  const id = ids.get(peeled(ref)) ?? ids.get(ref);
  if (id !== undefined) return { id, ref, label: labelOf(source, ref, lines) };
  let missing = 'default branch: name one with --branch';
  if (tag !== undefined) missing = `tag ${tag} (${ref})`;
  if (tag?.includes('*')) missing = `tag ${tag}, in which * stands for a version such as 1.2.3`;
  if (branch !== undefined) missing = `branch ${branch} (${ref})`;
  const hint = ids.has(`${tagPrefix}${branch}`) ? ', but such a tag: --tag follows it' : '';
  throw new CommandFailedError(
    escapeControls(redactUrlCredentials(`${url} has no ${missing}${hint}`)),
  );
}

/**
 * Makes a shallow fetch of the source's current commit.
 * @param head - the result of `resolveRemoteHead`. The branch may have moved on since then.
 */
export async function fetchCommit(
  git: Git,
  source: GitSource,
  head: RemoteHead,
): Promise<FetchedCommit> {
  const { url, signed } = source;
  // git fetches only between repositories with the same hash function. The variable is used
  // because versions before 2.28 would refuse --object-format.
  await git.run(
    ['init', '--quiet', '--bare', '--template='],
    'cannot make a temporary repository',
    { env: { GIT_DEFAULT_HASH: head.id.length === 64 ? 'sha256' : 'sha1' } },
  );
  const options = ['--quiet', '--depth=1', '--no-tags', '--no-recurse-submodules'];
  await git.run(['fetch', ...options, '--', url, `${head.ref}:refs/sync`], `cannot fetch ${url}`);
  const failure = `cannot read the commit of ${url}`;
  const shown = await git.run(
    ['log', '-1', '--no-show-signature', '--format=%H%n%s', 'refs/sync^{commit}', '--'],
    failure,
  );
  const [id = '', subject = ''] = shown.split('\n');
  if (signed === true)
    await git.run(
      ['verify-commit', id],
      `commit ${id.slice(0, 7)} has no signature that git accepts here`,
    );
  const listing = await git.run(['ls-tree', '--full-tree', '-r', '-t', '-l', '-z', id], failure);
  return { id, subject, tree: new GitCommitFiles(listing, git) };
}

/** @param listing - the output of `git ls-remote --symref`, which names the default branch */
function labelOf({ branch, tag }: GitSource, ref: string, listing: string): string {
  if (tag?.includes('*')) return `tag ${tag} (${ref.slice(tagPrefix.length)})`;
  if (tag !== undefined) return `tag ${tag}`;
  const name = branch ?? /^ref: refs\/heads\/(\S+)\tHEAD$/m.exec(listing)?.[1];
  return name === undefined ? 'the default branch' : `branch ${name}`;
}

function refOf({ branch, tag, commit }: GitSource): string {
  if (tag !== undefined) return tagPrefix + tag;
  return branch === undefined ? (commit ?? 'HEAD') : `refs/heads/${branch}`;
}

/** For an annotated tag, git lists the id of the commit under this name. */
function peeled(ref: string): string {
  return `${ref}^{}`;
}

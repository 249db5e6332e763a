import { readFileSync } from 'node:fs';
import path from 'node:path';
import { tryOrNull } from '@muster/core/runtime/errors';
import { hideCredentials } from '@muster/core/text/hide-credentials';
import { escapeControls } from '@muster/core/text/printable';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import { borrowClone, changeClone } from './cached-clone.ts';
import { GitCommitFiles } from './commit-tree.ts';
import type { Git } from './git.ts';
import type { TokenOptions } from './https-token.ts';
import { highestMatchingTag } from './tag-pattern.ts';

/**
 * The git repository and ref to sync. Without a branch, tag or commit, the default branch is used.
 */
export interface GitSource extends TokenOptions {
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
  readonly author: string;
  /** The commit date, in ms since the epoch. */
  readonly committedAt: number;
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

const fetchOptions = ['--quiet', '--depth=1', '--no-tags', '--no-recurse-submodules'];
const tagPrefix = 'refs/tags/';
/** The list of names is short, so a host that needs longer than this is taken to hang. */
const listingTimeoutSeconds = 60;

/** Resolves the branch or tag to its current commit id, without fetching the commit. */
export async function resolveRemoteHead(git: Git, source: GitSource): Promise<RemoteHead> {
  const { url, branch, tag, commit } = source;
  let ref = refOf(source);
  if (commit !== undefined) return { id: commit, ref, label: `commit ${commit.slice(0, 7)}` };
  const lines =
    ref === 'HEAD'
      ? await listDefaultBranch(git, url)
      : await listRefs(git, url, tag === undefined ? '--heads' : '--tags', [ref, peeled(ref)]);
  const ids = idsByRef(lines);
  if (ref.includes('*')) ref = highestMatchingTag([...ids.keys()], ref) ?? ref;
  const id = ids.get(peeled(ref)) ?? ids.get(ref);
  if (id !== undefined) return { id, ref, label: labelOf(source, ref, lines) };
  let missing = 'default branch: name one with --branch';
  if (tag !== undefined) missing = `tag ${tag} (${ref})`;
  if (tag?.includes('*')) missing = `tag ${tag}, in which * stands for a version such as 1.2.3`;
  if (branch !== undefined) missing = `branch ${branch} (${ref})`;
  const isTag =
    branch !== undefined && (await listRefs(git, url, '--tags', [tagPrefix + branch])) !== '';
  const hint = isTag ? ', but such a tag: --tag follows it' : '';
  throw new CommandFailedError(escapeControls(hideCredentials(`${url} has no ${missing}${hint}`)));
}

/**
 * @param flag - the server applies only `--heads` and `--tags`. Otherwise it sends all refs, with one
 * for each pull request, and git compares them with the patterns.
 */
function listRefs(
  git: Git,
  url: string,
  flag: '--heads' | '--tags' | '--symref',
  patterns: readonly string[],
): Promise<string> {
  return git.run(['ls-remote', flag, '--', url, ...patterns], `cannot fetch ${url}`, {
    timeoutSeconds: listingTimeoutSeconds,
  });
}

/**
 * Returns what `git ls-remote --symref URL HEAD` prints. Only `git fetch` asks a server for HEAD
 * alone, and only its trace shows the answer. The second ref is missing, so it stops after that.
 */
async function listDefaultBranch(git: Git, url: string): Promise<string> {
  await initRepository(git);
  const trace = path.resolve(git.directory, 'packets');
  const packets = (): string => tryOrNull(() => readFileSync(trace, 'utf8')) ?? '';
  const args = ['fetch', '--dry-run', ...fetchOptions, '--', url, 'HEAD', 'refs/muster/missing'];
  const options = { env: { GIT_TRACE_PACKET: trace }, timeoutSeconds: listingTimeoutSeconds };
  await git.run(args, `cannot fetch ${url}`, options).catch((error: unknown) => {
    if (packets() === '') throw error;
  });
  const [, id, target] =
    /< ([0-9a-f]{40,64}) HEAD\b(?:.*\bsymref(?:-target|=HEAD):(\S+))?/.exec(packets()) ?? [];
  // The trace has escapes for names that are not ASCII.
  if (id === undefined || target?.includes('\\')) return listRefs(git, url, '--symref', ['HEAD']);
  return `${target === undefined ? '' : `ref: ${target}\tHEAD\n`}${id}\tHEAD\n`;
}

function idsByRef(listing: string): Map<string, string> {
  const lines = [...listing.matchAll(/^([0-9a-f]+)\t(.+)$/gm)];
  return new Map(lines.map(([, id = '', name = '']) => [name, id]));
}

/** The hash function is set by a variable, because git before 2.28 would refuse --object-format. */
async function initRepository(git: Git, hashFunction = 'sha1'): Promise<void> {
  const env = { GIT_DEFAULT_HASH: hashFunction };
  await git.run(['init', '--quiet', '--bare', '--template='], 'cannot make a repository', { env });
}

/** Points refs/sync to the head, and downloads only what the cached clone lacks. */
async function updateClone(git: Git, source: GitSource, head: RemoteHead): Promise<void> {
  const { url, branch, tag } = source;
  // git fetches only between repositories with the same hash function.
  const hashFunction = head.id.length === 64 ? 'sha256' : 'sha1';
  const key = [url, branch, tag, hashFunction];
  const isCached = await borrowClone(git.directory, key);
  const cachedId = () => git.run(['rev-parse', 'refs/sync^{commit}'], '').catch(() => '');
  if (isCached && (await cachedId()).trim() === head.id) return;

  await changeClone(git.directory, key, async () => {
    if (!isCached) await initRepository(git, hashFunction);
    // Loose objects would outlast the repacking below, and so would those that a reflog names.
    const settings = ['-c', 'fetch.unpackLimit=1', '-c', 'core.logAllRefUpdates=false'];
    const refspec = `+${head.ref}:refs/sync`;
    await git.run(
      [...settings, 'fetch', ...fetchOptions, '--', url, refspec],
      `cannot fetch ${url}`,
    );
    if (!isCached) return;
    // This drops the previous commit, so that the clone never has more than one.
    const repack = ['repack', '-a', '-d', '-q', '-n', '--window=0', '--no-write-bitmap-index'];
    await git.run(repack, `cannot pack the clone of ${url}`);
  });
}

/**
 * Makes a shallow fetch of the source's current commit, unless the cached clone has it.
 * @param head - the result of `resolveRemoteHead`. The branch may have moved on since then.
 */
export async function fetchCommit(
  git: Git,
  source: GitSource,
  head: RemoteHead,
): Promise<FetchedCommit> {
  const { url, signed } = source;
  await updateClone(git, source, head);
  const failure = `cannot read the commit of ${url}`;
  const shown = await git.run(
    ['log', '-1', '--no-show-signature', '--format=%H%n%ct%n%an%n%s', 'refs/sync^{commit}', '--'],
    failure,
  );
  const [id = '', seconds, author = '', subject = ''] = shown.split('\n');
  if (signed === true)
    await git.run(
      ['verify-commit', id],
      `commit ${id.slice(0, 7)} has no signature that git accepts here`,
    );
  const listing = await git.run(['ls-tree', '--full-tree', '-r', '-t', '-l', '-z', id], failure);
  const committedAt = Math.min(Number(seconds) * 1000 || 0, Number.MAX_SAFE_INTEGER);
  return { id, subject, author, committedAt, tree: new GitCommitFiles(listing, git) };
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

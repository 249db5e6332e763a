import { parsePasswordFile } from '@muster/core/routes/password-file';
import { messageOf } from '@muster/core/runtime/errors';
import type { PasswordFile, ProxyCredential } from '../haproxy/config-file.ts';
import type { RefusedCredential } from './haproxy-driver.ts';

const maxFailures = 4;

interface FetchedPasswordFiles {
  readonly files: readonly PasswordFile[];
  /** The credentials whose present values could not be fetched. Their earlier values stay. */
  readonly deferred: readonly ProxyCredential[];
  readonly refused: readonly RefusedCredential[];
  readonly problem: string | null;
}

/**
 * Gets the password files of `RouteAuth=`. One that is missing or invalid has no users.
 * @param wanted - the revision is 0 for a credential that is not set
 * @param fetchValue - returns null if the credential has another revision by now
 */
export async function fetchPasswordFiles(
  wanted: readonly ProxyCredential[],
  present: readonly PasswordFile[],
  fetchValue: (credential: ProxyCredential) => Promise<Uint8Array | null>,
): Promise<FetchedPasswordFiles> {
  const files: PasswordFile[] = [];
  const deferred: ProxyCredential[] = [];
  const problems: string[] = [];
  const read = async (credential: ProxyCredential): Promise<PasswordFile | null> => {
    if (credential.revision === 0) return { ...credential, users: [], problem: 'it is not set' };
    // After several failures, further fetches would only delay the other changes.
    const value = problems.length < maxFailures ? await fetchValue(credential) : null;
    if (value === null) return null;
    const users = parsePasswordFile(Buffer.from(value).toString());
    if (typeof users === 'string') return { ...credential, users: [], problem: users };
    return { ...credential, users: [...users] };
  };
  for (const credential of wanted) {
    const old = present.find(({ name }) => name === credential.name);
    let file = old?.revision === credential.revision ? old : null;
    try {
      file ??= await read(credential);
    } catch (error) {
      problems.push(`cannot get the secret ${credential.name}: ${messageOf(error)}`);
    }
    if (file === null) deferred.push(credential);
    file ??= old ?? null;
    if (file !== null) files.push(file);
  }
  return { files, deferred, refused: files.flatMap(refusalOf), problem: problems[0] ?? null };
}

function refusalOf({ name, problem }: PasswordFile): RefusedCredential | [] {
  if (problem === undefined) return [];
  return { credential: name, message: `RouteAuth=${name} lets nobody in, because ${problem}` };
}

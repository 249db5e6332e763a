import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import { isHolder } from '@muster/core/model/assignment';
import type { Assignment } from '@muster/core/model/assignment';
import { credentialRestartRevision } from '@muster/core/model/credential';
import type { Revision } from '@muster/core/model/unit';
import type { RequestedCredential } from '@muster/core/unit-file/named-credentials';
import { SetsByKey } from '../collections/sets-by-key.ts';
import type { UnitSpec } from '../hosts/unit-spec.ts';

interface Contents {
  readonly snapshot: ClusterSnapshot;
  readonly specs: ReadonlyMap<string, UnitSpec>;
  readonly pending: ReadonlyMap<string, UnitSpec>;
}

/** Knows which units name each credential, and which still have to be restarted for one. */
export class CredentialIndex {
  readonly #users = new SetsByKey();
  readonly #named = new Map<string, readonly string[]>();
  readonly #outdated = new Set<string>();

  /** Units with a copy that was started before the latest value of one of its credentials. */
  get outdated(): ReadonlySet<string> {
    return this.#outdated;
  }

  usersOf(credential: string): ReadonlySet<string> {
    return this.#users.of(credential);
  }

  /** Has to be called when the file, an assignment or a credential of the unit has changed. */
  update(contents: Contents, name: string): void {
    const { specs, pending, snapshot } = contents;
    const present = specs.get(name)?.credentials;
    const next = pending.get(name)?.credentials;
    if (present === undefined && next === undefined && !this.#named.has(name)) return;
    const named = [...(present ?? []), ...(next ?? [])].map((each) => each.name);
    for (const credential of this.#named.get(name) ?? []) this.#users.set(credential, name, false);
    for (const credential of named) this.#users.set(credential, name, true);
    if (named.length === 0) this.#named.delete(name);
    else this.#named.set(name, named);
    const copies = [...(snapshot.assignments.get(name)?.values() ?? [])].filter(isHolder);
    if (copies.some((copy) => newerCredentials(contents, copy).length > 0))
      this.#outdated.add(name);
    else this.#outdated.delete(name);
  }
}

type Copy = Pick<Assignment, 'unit' | 'hash'>;

/** Lists the credentials in the file that is assigned to this copy, which may be an old one. */
export function credentialsOf(contents: Contents, copy: Copy): string[] {
  return namedBy(contents, copy).map(({ name }) => name);
}

function namedBy(
  { specs, pending }: Contents,
  { unit, hash }: Copy,
): readonly RequestedCredential[] {
  const next = pending.get(unit);
  return (next?.hash === hash ? next : specs.get(unit))?.credentials ?? [];
}

/** Returns the credentials for which the copy still has to be restarted. */
export function newerCredentials(contents: Contents, copy: Assignment): string[] {
  const { credentials } = contents.snapshot;
  const known = copy.credentialRevision ?? 0;
  return namedBy(contents, copy).flatMap(({ name, isImported }) =>
    credentialRestartRevision(credentials.get(name), isImported) > known ? name : [],
  );
}

/** Returns the `credentialRevision` of a copy that starts now. */
export function latestCredentialRevision(contents: Contents, copy: Copy): Revision {
  const { credentials } = contents.snapshot;
  return namedBy(contents, copy).reduce((latest, { name, isImported }) => {
    return Math.max(latest, credentialRestartRevision(credentials.get(name), isImported));
  }, 0);
}

/** Returns the revision of the latest change to the unit or its credentials, or 0 if it is gone. */
export function latestChangeRevision(contents: Contents, name: string): Revision {
  const unit = contents.snapshot.units.get(name);
  if (unit === undefined) return 0;
  const copy = { unit: name, hash: unit.hash };
  return Math.max(unit.modRevision, latestCredentialRevision(contents, copy));
}

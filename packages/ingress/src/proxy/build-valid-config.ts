import { messageOf } from '@muster/core/runtime/errors';
import { withTimeout } from '@muster/core/runtime/timeout';
import type { ProxyCredential, StaticProxyConfig } from '../haproxy/config-file.ts';
import { certificateFileName, proxyConfigHash } from '../haproxy/config-file.ts';
import {
  buildStaticProxyConfig,
  isDirectiveCredential,
  credentialsInProxyConfig,
} from '../haproxy/structure.ts';
import type { DesiredProxyConfig } from '../haproxy/structure.ts';
import type { RefusedCredential, PersistedProxyState } from './haproxy-driver.ts';
import { fetchPasswordFiles } from './password-files.ts';
import type { ProxyDependencies } from './proxy-state.ts';

export interface ProxyConfigRequest {
  readonly wanted: DesiredProxyConfig;
  /** How many credentials with HAProxy directives may change in this pass. */
  readonly directives: 'none' | 'one' | 'all';
  /** The hash of the structure that HAProxy is running with, which therefore needs no check. */
  readonly runs: string | null;
}

export interface ValidProxyConfig {
  /** A structure that has passed `haproxy -c`, and whose certificates are on disk. */
  readonly structure: StaticProxyConfig;
  readonly refused: readonly RefusedCredential[];
  /** The credentials that are left for a later pass: neither applied nor rejected yet. */
  readonly deferred: readonly ProxyCredential[];
  /** Why a credential could not be fetched, or null. */
  readonly problem: string | null;
}

const fetchesAtOnce = 8;
const fetchTimeoutMs = 15_000;

/** Builds the configuration from all wanted credentials that can be fetched and pass the check. */
export async function buildValidProxyConfig(
  parts: ProxyDependencies,
  request: ProxyConfigRequest,
  stored: PersistedProxyState,
  signal: AbortSignal,
): Promise<ValidProxyConfig> {
  const { wanted, directives, runs } = request;
  const onDisk = await parts.host.certificates();
  const wants = credentialsInProxyConfig(wanted);
  const has = availableValues(stored.structure, onDisk);
  const failed = stored.refused.filter(
    ({ credential, failedRevision }) => failedRevision === (wants.get(credential)?.revision ?? 0),
  );
  const mayChange = (name: string): boolean =>
    has.get(name)?.revision !== wants.get(name)?.revision &&
    !failed.some(({ credential }) => credential === name) &&
    (directives !== 'none' || !isDirectiveCredential(name));
  const missing = [...wants.values()].filter(({ name }) => mayChange(name));
  const { changes, problem } = await fetchAll(parts, missing, onDisk, signal);
  for (const name of has.keys())
    if (isDirectiveCredential(name) && !wants.has(name) && mayChange(name))
      changes.push([name, null]);
  const passwords = await fetchPasswordFiles(
    wanted.passwords ?? [],
    stored.structure.passwords ?? [],
    (value) => fetchRevision(parts, value, signal),
  );
  const build = (values: Values): StaticProxyConfig =>
    buildStaticProxyConfig(wanted, stored.structure, values, passwords.files);
  const verdicts = new Map<string | null, string | null>([[runs, null]]);
  const trial = new CredentialTrial(has, async (values) => {
    const candidate = build(values);
    const hash = proxyConfigHash(candidate);
    if (!verdicts.has(hash)) verdicts.set(hash, await parts.host.check(candidate, signal));
    return verdicts.get(hash) ?? null;
  });
  await tryChanges(trial, changes, directives);
  const refused = [
    ...failed,
    ...[...trial.refused].map(([credential, message]) => ({ credential, message })),
    ...passwords.refused,
  ];
  const deferred = [...wants.values()].filter(
    ({ name, revision }) =>
      trial.values.get(name)?.revision !== revision &&
      !refused.some(({ credential }) => credential === name),
  );
  deferred.push(...passwords.deferred);
  const isPartial = stored.structure.isPartial && deferred.length > 0;
  const structure = { ...build(trial.values), isPartial };
  return { structure, refused, deferred, problem: problem ?? passwords.problem };
}

function availableValues(structure: StaticProxyConfig, onDisk: ReadonlySet<string>): Values {
  return new Map(
    [...credentialsInProxyConfig(structure)].filter(
      ([name, value]) => isDirectiveCredential(name) || onDisk.has(certificateFileName(value)),
    ),
  );
}

async function tryChanges(
  trial: CredentialTrial,
  changes: readonly ValueChange[],
  directives: ProxyConfigRequest['directives'],
): Promise<void> {
  const single =
    directives === 'one' ? changes.filter(([name]) => isDirectiveCredential(name)) : [];
  const together = changes.filter((change) => !single.includes(change));
  if ((await trial.take(together)) !== null) {
    // Recheck the old credentials too: one may name a removed host, or HAProxy was upgraded.
    if ((await trial.take([])) !== null) {
      const old = [...trial.values];
      trial.values = new Map();
      const message = await trial.take([]);
      if (message !== null) throw new Error(`HAProxy refuses the file of musterd: ${message}`);
      await trial.takeMost(old);
    }
    await trial.takeMost(together);
  }
  for (const change of single) {
    if ((await trial.take([change])) !== null) continue;
    // Directives that were rejected may depend on the one just accepted, so retry them later.
    for (const [name] of single) trial.refused.delete(name);
    return;
  }
}

/** Returns null if the credential has changed meanwhile. The watch then triggers another pass. */
async function fetchRevision(
  { fetch, clock }: ProxyDependencies,
  { name, revision }: ProxyCredential,
  signal: AbortSignal,
): Promise<Uint8Array | null> {
  const fetching = fetch(name).then((found) => ({ found }));
  const response = await withTimeout(fetching, fetchTimeoutMs, clock, signal);
  if (response === null) throw new Error('no server answers');
  return response.found?.revision === revision ? response.found.value : null;
}

async function fetchAll(
  parts: ProxyDependencies,
  values: readonly ProxyCredential[],
  onDisk: ReadonlySet<string>,
  signal: AbortSignal,
): Promise<{ changes: ValueChange[]; problem: string | null }> {
  const changes: ValueChange[] = [];
  const problems: string[] = [];
  const fetchOne = async (value: ProxyCredential): Promise<ValueChange[]> => {
    const { name, revision } = value;
    if (onDisk.has(certificateFileName(value))) return [[name, value]];
    try {
      const found = await fetchRevision(parts, value, signal);
      if (found === null) return [];
      if (isDirectiveCredential(name))
        return [[name, { name, revision, text: Buffer.from(found).toString() }]];
      await parts.host.addCertificate(certificateFileName(value), found);
      return [[name, value]];
    } catch (error) {
      problems.push(`cannot get the secret ${name}: ${messageOf(error)}`);
      return [];
    }
  };
  // Stop after a batch's worth of failures: in an outage, further fetches would only waste time.
  for (let at = 0; at < values.length && problems.length < fetchesAtOnce; at += fetchesAtOnce) {
    changes.push(...(await Promise.all(values.slice(at, at + fetchesAtOnce).map(fetchOne))).flat());
    signal.throwIfAborted();
  }
  return { changes, problem: problems.sort()[0] ?? null };
}

/** A new value for a credential, or null for its removal. */
type ValueChange = readonly [name: string, value: ProxyCredential | null];

type Values = ReadonlyMap<string, ProxyCredential>;

/** If more changes than this are rejected, no search is made for a set that is valid together. */
const maxEntangled = 8;

/** Finds the changes that HAProxy accepts by trial, as its errors do not name the credential. */
class CredentialTrial {
  values: Values;
  /** HAProxy's error message for each rejected credential, by name. */
  readonly refused = new Map<string, string>();
  readonly #check: (values: Values) => Promise<string | null>;

  constructor(values: Values, check: (values: Values) => Promise<string | null>) {
    this.values = values;
    this.#check = check;
  }

  /** Applies all of the changes or none. Returns HAProxy's error message, or null on success. */
  async take(changes: readonly ValueChange[]): Promise<string | null> {
    const next = new Map(this.values);
    for (const [name, value] of changes) {
      if (value === null) next.delete(name);
      else next.set(name, value);
    }
    const message = await this.#check(next);
    if (message === null) this.values = next;
    for (const [name] of changes) {
      if (message === null) this.refused.delete(name);
      else if (changes.length === 1) this.refused.set(name, message);
    }
    return message;
  }

  /** Applies as many changes as possible. One may need another, as a rule needs its `userlist`. */
  async takeMost(changes: readonly ValueChange[]): Promise<void> {
    await this.#bisect(changes);
    const rest = changes.filter(([name]) => this.refused.has(name));
    if (rest.length < changes.length) return this.takeMost(rest);
    if (rest.length < 3 || rest.length > maxEntangled) return;
    for (const broken of rest)
      if ((await this.take(rest.filter((each) => each !== broken))) === null) return;
  }

  async #bisect(changes: readonly ValueChange[]): Promise<void> {
    if (changes.length === 0 || (await this.take(changes)) === null || changes.length === 1) return;
    const half = Math.ceil(changes.length / 2);
    await this.#bisect(changes.slice(0, half));
    await this.#bisect(changes.slice(half));
  }
}

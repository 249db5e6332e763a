import { randomBytes } from 'node:crypto';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { UnitRegistry } from '@muster/core/interfaces/unit-registry';
import type { Origin } from '@muster/core/model/unit';
import { sshKeyTemplate } from '@muster/core/options/generated-secrets';
import { unitDnsNames } from '@muster/core/options/network-name';
import { createSelfSignedPair } from '@muster/trust/self-signed';
import { createSshKeyPair } from '@muster/trust/ssh-key';
import type { ProjectByteBudget } from '../common/context.ts';
import { RequestError } from '../common/errors.ts';
import { retryOnConflict, viewCatchUpTimeoutMs } from '../common/retry.ts';
import { assertDeployerMayWrite } from '../credentials/write-credential.ts';
import type { RevisionDraft } from './draft.ts';
import type { PlannedSecret } from './plan-secrets.ts';

interface Writer {
  readonly units: UnitRegistry;
  readonly origin: Origin;
  /** It is set only for a deployer. */
  readonly budget?: ProjectByteBudget | undefined;
}

/** An attempt is repeated only after another write has succeeded. */
const maxAttempts = 50;

/**
 * Creates the secrets of `GenerateSecret=` that are not set, and never changes a value. They are
 * stored before the revision, so the repetition of an interrupted apply finds them.
 * @returns false if another project has taken one of the ports, so that a new draft is needed
 */
export async function storeGeneratedSecrets(
  writer: Writer,
  draft: RevisionDraft,
): Promise<boolean> {
  for (const secret of draft.wanted.secrets ?? []) {
    const isStored = await retryOnConflict(() => storeSecret(writer, draft, secret), maxAttempts);
    if (isStored !== true) return false;
  }
  return true;
}

/** Returns false if the port is taken, and null after a conflict. */
async function storeSecret(
  { units, origin, budget }: Writer,
  draft: RevisionDraft,
  secret: PlannedSecret,
): Promise<boolean | null> {
  const { name, port } = secret;
  const stored = await units.credentials.read(name);
  if (stored !== null && (port === undefined || port === stored.credential.port)) return true;
  const [view, lastClaim] = await Promise.all([units.cluster(), units.lastClaim()]);
  const snapshot = await view.atLeast(Math.max(1, lastClaim), viewCatchUpTimeoutMs);
  if (secret.isNewPort && isPortTaken(snapshot, draft, secret)) return false;
  if (budget !== undefined) assertDeployerMayWrite(snapshot, draft.project.name, name);
  if (stored !== null) assertHasPort(stored.value, secret);
  const sshKey = secret.template === sshKeyTemplate ? createSshKeyPair(name) : null;
  const value =
    stored?.value ?? Buffer.from(sshKey?.privateKey ?? (await generateValue(units, draft, secret)));
  budget?.spend('etcd', value.toString('base64').length);
  const written = await units.credentials.set({
    name,
    value,
    origin,
    port,
    publicKey: sshKey?.publicKey,
    lastClaim,
    restartsUnits: stored === null,
    former: 'same',
    previous: stored?.credential ?? null,
  });
  return written && true;
}

function isPortTaken(
  { credentials }: ClusterSnapshot,
  { wanted }: RevisionDraft,
  { port }: PlannedSecret,
): boolean {
  const own = new Set(wanted.secrets?.map(({ name }) => name));
  return credentials.values().some((each) => each.port === port && !own.has(each.name));
}

/** The clients would lose a unit that gets another port than their secret has. */
function assertHasPort(value: Buffer, { name, unit, port }: PlannedSecret): void {
  if (new RegExp(`\\b${port}\\b`).test(value.toString())) return;
  const remedy = `write the secret's port in Ports=, or change it with "musterctl secret set --no-restart ${name}"`;
  const message = `${unit} gets the port ${port}, which the secret ${name} does not have: ${remedy}`;
  throw new RequestError('refused', message);
}

async function generateValue(
  units: UnitRegistry,
  draft: RevisionDraft,
  { template, unit, port, commonName, certificateFrom }: PlannedSecret,
): Promise<string> {
  let text = template
    .replaceAll('{random}', randomBytes(32).toString('hex'))
    .replaceAll('{host}', unitDnsNames(unit)?.own ?? '')
    .replaceAll('{port}', `${port}`);
  if (commonName !== undefined) {
    const pair = await createSelfSignedPair(commonName, hostNamesOf(draft));
    text = text.replaceAll(`{keypair:${commonName}}`, pair);
  }
  if (certificateFrom !== undefined)
    text = text.replaceAll('{certificate}', await readCertificate(units, certificateFrom));
  return text;
}

/** The wildcards cover the instances that are added later. */
function hostNamesOf({ wanted }: RevisionDraft): string[] {
  const names = [...wanted.units.keys()]
    .flatMap((unit) => unitDnsNames(unit) ?? [])
    .flatMap(({ own, group }) => (group === null ? own : [group, `*.${group}`]));
  return [...new Set(names)];
}

/** The stored pair counts, because an earlier or a concurrent apply may have created it. */
async function readCertificate(units: UnitRegistry, name: string): Promise<string> {
  const pair = (await units.credentials.read(name))?.value.toString() ?? '';
  const [found] = /-----BEGIN CERTIFICATE-----[\w\s+/=]+-----END CERTIFICATE-----/.exec(pair) ?? [];
  if (found !== undefined) return `${found}\n`;
  const message = `the secret ${name} has no certificate for {certificate}: add one in PEM, or remove that secret`;
  throw new RequestError('refused', message);
}

import { isMachineRole } from '@muster/core/model/access';
import type { Identity } from '@muster/core/model/access';
import type { ProblemFinding } from '@muster/core/status/finding';
import { tokenWarningMs, tokenInUseMs } from '@muster/core/status/token-expiry';
import { adviceDuringOperation } from './data-operation-problems.ts';
import type { ProblemEvidence, ProblemFinder } from './finder.ts';

const dayMs = 86_400_000;
const certificateWarningMs = 30 * dayMs;

/** Finds the machines whose certificate ends within 30 days, or has ended. */
export const findExpiringMachineCerts: ProblemFinder = (evidence) =>
  [...certificateEnds(evidence)].flatMap(([id, end]) =>
    end - evidence.now < certificateWarningMs
      ? { subject: id, machines: [id], ...describeCertificate(evidence, id, end) }
      : [],
  );

/** Returns the day on which a machine's certificate has expired, or null if it has not. */
export function certificateExpiredOn(evidence: ProblemEvidence, machine: string): string | null {
  const end = certificateEnds(evidence).get(machine) ?? Infinity;
  return end <= evidence.now ? dayOf(end) : null;
}

export function rejoinAdvice(isServer: boolean): string {
  return `Joining again with a new token loses nothing: musterctl token create ${isServer ? 'server' : 'worker'}`;
}

/** A server reports the certificate on its disk. For other machines, the newest issued one counts. */
function certificateEnds({ identities = [], survey }: ProblemEvidence): Map<string, number> {
  const ends = new Map<string, number>();
  for (const { name, role, revoked, hasOldKeys, expiresAt } of identities) {
    if (isMachineRole(role) && revoked === undefined && hasOldKeys !== true)
      ends.set(name, expiresAt);
  }
  for (const { health } of survey?.servers ?? []) {
    if (health?.certificateExpiresAt != null) ends.set(health.machine, health.certificateExpiresAt);
  }
  return ends;
}

function describeCertificate(
  evidence: ProblemEvidence,
  id: string,
  end: number,
): Pick<ProblemFinding, 'title' | 'why' | 'remedy'> {
  const { snapshot, survey, now } = evidence;
  const server = survey?.servers.find(({ machine }) => machine === id);
  const isServer = server !== undefined;
  const isUp = server?.health != null || snapshot.machines.has(id);
  const title = `The certificate of ${id} ${now < end ? 'expires' : 'expired'} on ${dayOf(end)}`;
  const renewal = isUp
    ? 'musterd renews it half a year before its end, so that has failed.'
    : 'The machine is down, and musterd renews the certificate only while it runs.';
  const forget = `Only if it is lost for good, remove it. That gives up the data on it: musterctl machine forget ${id}`;
  const steps =
    now < end
      ? [
          `${isUp ? 'Check' : 'Start it. Check'} its clock, and that it reaches port 7450 of the servers.`,
          'Read the reason there: journalctl -u musterd --grep renew',
        ]
      : [`Check its clock. ${rejoinAdvice(isServer)}`];
  return {
    title,
    why: `Without it, the machine cannot connect to the cluster.\n${renewal}`,
    remedy: [...steps, ...(isUp ? [] : [adviceDuringOperation(evidence, id) ?? forget])].join('\n'),
  };
}

/** Finds the tokens with which an admin or a deployer has lately logged in, and that end soon. */
export const findExpiringTokens: ProblemFinder = ({ identities = [], now }) =>
  identities.flatMap((identity) => {
    const { name, role, token, tokenExpiresAt: end, origin, revoked } = identity;
    if (token === null || end === undefined || revoked !== undefined) return [];
    if (role !== 'admin' && role !== 'deployer') return [];
    const usedAt = origin.at ?? 0;
    if (end - now > tokenWarningMs || now - usedAt > tokenInUseMs) return [];
    return {
      subject: name,
      title: `The token of ${name} ${now < end ? 'expires' : 'expired'} on ${dayOf(end)}`,
      why: `A program that logs in with it, such as a CI job, cannot deploy after that. It was last used on ${dayOf(usedAt)}.`,
      remedy: [
        `Give the program a new one: ${tokenCommand(identity)}`,
        `If nothing needs it any more: musterctl token revoke ${token}`,
      ].join('\n'),
    };
  });

function tokenCommand({ name, role, project }: Identity): string {
  const scope = project === undefined ? '' : ` --project ${project}`;
  return `musterctl token create ${role} ${name}${scope} --valid 90d`;
}

function dayOf(ms: number): string {
  return new Date(ms).toISOString().slice(0, 10);
}

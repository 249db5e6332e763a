import type { EtcdMemberHealth, ServerHealth } from '../recovery/server-health.ts';
import type { SurveyedEtcdMember, SurveyedServer } from '../recovery/servers.ts';

export const mebi = 2 ** 20;

export const wellMember: EtcdMemberHealth = {
  version: '3.5.30',
  isLearner: false,
  databaseBytes: 12 * mebi,
  usedBytes: 8 * mebi,
  quotaBytes: 2048 * mebi,
};

export const silentMember = {
  answers: false,
  hasLeader: false,
  version: null,
  databaseBytes: null,
};

/** The report of the server `m<n>`, which is well. Its id is the digit `n`, 32 times. */
export function healthOf(n: number, more: Partial<ServerHealth> = {}): ServerHealth {
  return {
    machine: String(n).repeat(32),
    hostname: `m${n}`,
    address: `10.0.0.${n}`,
    version: '0.8.0',
    member: wellMember,
    freeBytes: 31 * 1024 * mebi,
    certificateExpiresAt: Date.UTC(2100, 0, 1),
    backup: { savedAt: 0 },
    ...more,
  };
}

/** The same server as another one sees it. */
export function seenServer(
  n: number,
  member: Partial<SurveyedEtcdMember> = {},
  more: Partial<SurveyedServer> = {},
): SurveyedServer {
  const health = healthOf(n);
  const { version, isLearner, databaseBytes } = wellMember;
  return {
    machine: health.machine,
    name: health.hostname,
    address: health.address,
    member: {
      id: `e${n}`,
      isLearner,
      answers: true,
      hasLeader: true,
      version,
      databaseBytes,
      ...member,
    },
    health,
    ...more,
  };
}

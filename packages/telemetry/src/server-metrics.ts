import type { ServerHealth } from '@muster/core/recovery/server-health';
import {
  quorumStatusOf,
  isMemberDownOrCutOff,
  tolerableVoterFailures,
} from '@muster/core/recovery/servers';
import type { ServerSurvey, QuorumStatus } from '@muster/core/recovery/servers';
import type { GaugeTable, MetricFactory } from './metric-factory.ts';

/** This server's health, and its view of all servers. Both are null without a managed etcd. */
export interface ServerMetricSource {
  readonly own: ServerHealth | null;
  readonly survey: ServerSurvey | null;
}

const seconds = (ms: number | null | undefined): number | null => (ms == null ? null : ms / 1000);

const ofVotes: GaugeTable<QuorumStatus> = {
  voters: ['Members of etcd that vote.', ({ voters }) => voters],
  voters_answering: [
    'Voters that respond to this server, and are not cut off.',
    ({ answering }) => answering,
  ],
  voters_spare: [
    'How many more voters may fail; negative without a majority.',
    tolerableVoterFailures,
  ],
};

const ofOwn: GaugeTable<ServerHealth> = {
  database_bytes: ["The size of this server's etcd database file.", (h) => h.member?.databaseBytes],
  database_used_bytes: ['The part of the database that holds data.', (h) => h.member?.usedBytes],
  database_quota_bytes: [
    'The size at which etcd accepts no more writes.',
    (h) => h.member?.quotaBytes,
  ],
  disk_free_bytes: ['Free space on the disk of the state directory.', (h) => h.freeBytes],
  certificate_expiry_timestamp_seconds: [
    "When this server's certificates expire.",
    (h) => seconds(h.certificateExpiresAt),
  ],
  backup_timestamp_seconds: [
    'When the newest automatic backup was last up to date.',
    (h) => seconds(h.backup?.savedAt),
  ],
  backup_failing: [
    'Whether the last automatic backup has failed: 0 or 1.',
    (h) => h.backup && Number(h.backup.problem !== undefined),
  ],
  address_lost: [
    'Whether this server has lost its IP address: 0 or 1.',
    (h) => Number(h.lacksAddress ?? 0),
  ],
  maintenance_due: [
    "Whether this server's etcd needs a restart or a defragmentation: 0 or 1.",
    (h) => Number(h.due !== undefined),
  ],
};

/** Creates the metrics that a server has about itself and about the members of etcd. */
export function addServerMetrics(
  factory: MetricFactory,
  read: () => ServerMetricSource | undefined,
): void {
  const quorum = (): QuorumStatus | null | undefined => {
    const survey = read()?.survey;
    return survey && quorumStatusOf(survey);
  };
  factory.gaugeTable('muster_server', () => read()?.own, ofOwn);
  factory.gaugeTable('muster_server', quorum, ofVotes);
  factory.computedByLabel(
    'address',
    {
      name: 'muster_server_member_up',
      help: 'Whether the etcd member at this address responds, and is not cut off: 0 or 1.',
    },
    () => {
      const servers = read()?.survey?.servers ?? [];
      return servers.flatMap(({ address, member }) =>
        member === null ? [] : [[address, Number(!isMemberDownOrCutOff(member, servers))]],
      );
    },
  );
  factory.computedByLabel(
    'version',
    { name: 'muster_server_etcd_info', help: "The version of this server's etcd; always 1." },
    () => {
      const member = read()?.own?.member;
      return member == null ? [] : [[member.version, 1]];
    },
  );
}

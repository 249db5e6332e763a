import {
  isCertificateExpiring,
  isDatabaseFull,
  isDiskLow,
} from '@muster/core/recovery/server-health';
import {
  forgottenServerProblem,
  isLocalEtcdStopped,
  isMemberDownOrCutOff,
  lacksMajority,
  lostAddressRemedy,
  noMajorityEffects,
  noMajoritySteps,
  stoppedMemberRemedy,
  describeQuorum,
} from '@muster/core/recovery/servers';
import { escapeControls } from '@muster/core/text/printable';
import { formatBytes } from '@muster/core/text/quantities';
import type { ServersBody } from '@muster/protocol/bodies';
import { machineLabel } from '@muster/cli-base/output/machine-label';
import type { TableCell } from '@muster/cli-base/output/table';
import { ageText } from '@muster/cli-base/output/time-text';

type Server = ServersBody['servers'][number];
type Health = NonNullable<Server['health']>;

const redIf = (isBad: boolean, text: string): TableCell => (isBad ? { text, colour: 'red' } : text);

/** The columns of `musterctl servers`. An externally managed etcd has fewer of them. */
export function serverColumns(
  { isManaged, servers }: Omit<ServersBody, 'votes'>,
  { now, isFull = false }: { readonly now: number; readonly isFull?: boolean },
) {
  const reported =
    (cell: (health: Health) => TableCell) =>
    ({ health }: Server): TableCell =>
      health === null ? '-' : cell(health);
  const cells: Readonly<Record<string, (server: Server) => TableCell>> = {
    server: ({ name }) => escapeControls(name),
    address: ({ address, health }) =>
      health?.lacksAddress === true ? redIf(true, `${address} (lost)`) : escapeControls(address),
    vote: ({ member }) => (member?.isLearner === false ? 'yes' : 'no'),
    etcd: (server) => etcdCell(server, servers),
    database: databaseCell,
    muster: reported(({ version }) => escapeControls(version)),
    free: reported((health) =>
      health.freeBytes === null ? '-' : redIf(isDiskLow(health), formatBytes(health.freeBytes)),
    ),
    certificate: reported((health) => {
      const end = health.certificateExpiresAt;
      const left = end === null ? '-' : end <= now ? 'expired' : ageText(now, end);
      return redIf(isCertificateExpiring(health, now), left);
    }),
    backup: reported(({ backup }) => {
      if (backup === undefined) return 'off';
      return backup.problem === undefined ? ageText(backup.savedAt, now) : redIf(true, 'failing');
    }),
    'full-backup': reported(({ fullBackupAt = null }) => ageText(fullBackupAt, now)),
    used: reported(({ member }) => (member === null ? '-' : formatBytes(member.usedBytes))),
    due: reported(({ due }) => due?.work ?? '-'),
    machine: ({ machine }) => (machine === null ? '-' : machineLabel(machine, null, isFull)),
    member: ({ member }) => member?.id ?? '-',
  };
  const first = ['server', 'address', 'vote', 'etcd'];
  const rest = isManaged
    ? ['muster', 'database', 'free', 'certificate', 'backup', 'full-backup']
    : ['database'];
  const more = isManaged ? ['used', 'due', 'machine', 'member'] : ['member'];
  const normal = [...first, ...rest];
  return { cells, normal, wide: [...normal, ...more], nameOf: ({ name }: Server) => name };
}

function etcdCell({ member, health, busy }: Server, servers: readonly Server[]): TableCell {
  const isDown = member !== null && isMemberDownOrCutOff(member, servers);
  if (busy !== undefined && (isDown || member === null)) return { text: busy, colour: 'yellow' };
  if (member === null) return '-';
  if (isDown) return redIf(true, member.answers ? 'cut off' : 'down');
  return escapeControls(member.version ?? health?.member?.version ?? 'up');
}

function databaseCell({ member, health }: Server): TableCell {
  const bytes = member?.databaseBytes ?? health?.member?.databaseBytes;
  if (bytes === undefined) return '-';
  if (health?.member == null) return formatBytes(bytes);
  const text = `${formatBytes(bytes)}/${formatBytes(health.member.quotaBytes)}`;
  return redIf(isDatabaseFull(health), text);
}

function forgottenServerLines(servers: readonly Server[]): string[] {
  const problem = forgottenServerProblem({ servers });
  if (problem === null) return [];
  const details = [problem.why, ...problem.remedy.split('\n')];
  return [problem.title, ...details.map((line) => `  ${escapeControls(line)}`)];
}

/** Returns the notes below the server table: the state of the quorum, and remedies. */
export function serverTableNotes({ isManaged, votes, servers }: ServersBody): string[] {
  const forgotten = forgottenServerLines(servers);
  if (forgotten.length > 0) return forgotten;
  const moved = servers
    .filter(({ health }) => health?.lacksAddress === true)
    .map(({ name }) => `${escapeControls(name)} has lost its address. ${lostAddressRemedy}`);
  const needsHelp = isManaged && lacksMajority(votes) && moved.length === 0;
  const stopped = servers
    .filter(isLocalEtcdStopped)
    .map(
      ({ name }) =>
        `${escapeControls(name)} runs, but its etcd does not answer. ${stoppedMemberRemedy}`,
    );
  const help = stopped.length === servers.length ? stopped : [...stopped, ...noMajoritySteps];
  return [`${describeQuorum(votes)}.`, ...moved, ...(needsHelp ? help : [])];
}

/** Returns what `musterctl status` says without a majority, if musterd has no records in memory. */
export function outageLines(body: ServersBody): string[] {
  const forgotten = forgottenServerLines(body.servers);
  if (forgotten.length > 0) return forgotten;
  const silent = body.servers.filter(({ member }) => member?.answers === false);
  if (silent.length === 0 || !lacksMajority(body.votes)) return [];
  const names = escapeControls(silent.map(({ name }) => name).join(', '));
  const details = [
    `Servers that do not answer: ${names}. If they are off, their units are down.`,
    noMajorityEffects,
    ...serverTableNotes(body),
  ];
  return [
    'Nothing can be changed and no unit fails over, because etcd does not answer',
    ...details.map((line) => `  ${line}`),
  ];
}

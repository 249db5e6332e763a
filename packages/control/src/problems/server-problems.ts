import { diskBytesForBackup, isDatabaseFull, isDiskLow } from '@muster/core/recovery/server-health';
import type { ServerHealth } from '@muster/core/recovery/server-health';
import {
  quorumStatusOf,
  isLocalEtcdStopped,
  isMemberDownOrCutOff,
  lostAddressRemedy,
  noMajorityRemedy,
  stoppedMemberRemedy,
  describeQuorum,
} from '@muster/core/recovery/servers';
import type { SurveyedServer } from '@muster/core/recovery/servers';
import type { ProblemFinding } from '@muster/core/status/finding';
import { planEtcdMaintenance } from '@muster/core/status/maintenance-turn';
import { rebootsAsPlanned } from '@muster/core/status/planned-reboot';
import { formatBytes } from '@muster/core/text/quantities';
import { adviceDuringOperation } from './data-operation-problems.ts';
import type { ProblemEvidence, ProblemFinder } from './finder.ts';
import { downMachineRemedy, replaceServerCommand } from './lost-machine.ts';

/** Only a leader can find that a reboot has failed, so without one it excuses nothing for longer. */
const shutdownMs = 300_000;

/** Whether a planned reboot is stopping the machine's units, and its leader if it has it. */
export function shutsDownAsPlanned({ snapshot, now }: ProblemEvidence, machine: string): boolean {
  const task = snapshot.maintenance.get(machine)?.task;
  const isRecent = task?.state === 'rebooting' && now - task.since < shutdownMs;
  return isRecent && rebootsAsPlanned(snapshot, machine);
}

/** Finds servers that are down, unless that is planned or reported as `server-address`. */
export const findDownServers: ProblemFinder = (evidence) => {
  const { survey, snapshot } = evidence;
  if (survey === undefined) return [];
  const votes = quorumStatusOf(survey);
  return survey.servers.flatMap((server) => {
    const { machine, name, address, health } = server;
    const why = whyDown(server, evidence);
    const isPlanned = server.busy !== undefined || rebootsAsPlanned(snapshot, machine ?? '');
    if (why === null || isPlanned || health?.lacksAddress === true) return [];
    return {
      subject: machine ?? address,
      title: `The server ${name} is down`,
      why: `${why}\n${describeQuorum(votes)}.`,
      ...remedyOf(server, evidence, votes.hasLeader),
      machines: machine === null ? [] : [machine],
    };
  });
};

/** Explains why a server is down. A missing report is no proof, as writing one needs etcd. */
function whyDown(server: SurveyedServer, { survey, snapshot }: ProblemEvidence): string | null {
  const { machine, member, address, health } = server;
  const runs = health !== null || snapshot.machines.has(machine ?? '');
  if (member === null) return runs ? null : 'Its musterd does not report.';
  if (!isMemberDownOrCutOff(member, survey?.servers ?? [])) return null;
  const how = member.answers ? 'is cut off from the others' : 'does not answer';
  return `Its etcd at ${address} ${how}.`;
}

function remedyOf(
  server: SurveyedServer,
  evidence: ProblemEvidence,
  hasLeader: boolean,
): Pick<ProblemFinding, 'remedy' | 'recovery'> {
  const { machine, member, health } = server;
  if (!hasLeader && !isLocalEtcdStopped(server)) return { remedy: noMajorityRemedy };
  if (health?.member === null) return { remedy: stoppedMemberRemedy };
  // A health report does not prove that the server runs, as it outlasts it by up to 30 s.
  if (member?.answers === true || evidence.snapshot.machines.has(machine ?? '')) {
    return {
      remedy:
        'Check that muster-etcd runs there, and that the machines reach its ports 7451 and 7452.',
    };
  }
  if (machine === null) return { remedy: 'Bring it back.' };
  const keep = adviceDuringOperation(evidence, machine);
  return {
    remedy: downMachineRemedy(evidence, machine),
    recovery:
      keep === null ? [`musterctl machine forget ${machine}`, replaceServerCommand] : [`# ${keep}`],
  };
}

/** Makes a finder that looks at each server's own report. */
function inReports(
  find: (health: ServerHealth, now: number) => ProblemFinding | null,
): ProblemFinder {
  return ({ survey, now }) =>
    (survey?.servers ?? []).flatMap(({ health }) => {
      const found = health && find(health, now);
      if (health === null || found === null) return [];
      return { subject: health.machine, machines: [health.machine], ...found };
    });
}

export const findLostServerAddresses = inReports(({ hostname, address, lacksAddress }) => {
  if (lacksAddress !== true) return null;
  return {
    title: `The server ${hostname} no longer has the address ${address}`,
    why: 'Its etcd cannot run, and it takes no units.',
    remedy: lostAddressRemedy,
  };
});

export const findFullDatabases = inReports((health) => {
  const { hostname, member } = health;
  if (member === null || !isDatabaseFull(health)) return null;
  const { databaseBytes, usedBytes, quotaBytes } = member;
  const sizes = `It has ${formatBytes(databaseBytes)} of ${formatBytes(quotaBytes)}, and ${formatBytes(usedBytes)} are in use.`;
  return {
    title: `The database of ${hostname} is ${databaseBytes < quotaBytes ? 'nearly ' : ''}full`,
    why: `${sizes} When it is full, etcd takes no writes.`,
    remedy:
      'muster frees the unused part when that is half of the file, or the file is full. If most is in use, raise ETCD_QUOTA_BACKEND_BYTES in /var/lib/muster/etcd/etcd.env and restart muster-etcd, on one server at a time. Or destroy units that you no longer need.',
  };
});

/** People in a hurry delete the largest files, which are often those of a database. */
export const roomAdvice =
  'Do not delete the data of units. Old logs can go, at the price of their history: journalctl --vacuum-size=100M';

const diskRemedy = `Make room on the file system of /var/lib/muster there.\n${roomAdvice}`;

/** Adds the command that shows what uses the disk to the remedy of each problem. */
export function withDiskUsage(find: ProblemFinder): ProblemFinder {
  return (evidence) =>
    [find(evidence)].flat().map((finding) => {
      const machine = evidence.snapshot.machines.get(finding.machines?.[0] ?? '');
      if (machine === undefined) return finding;
      const command = `To see what uses the disk: musterctl disk ${machine.id}\nWith --free, it removes caches, unused images and old revisions.`;
      return { ...finding, remedy: `${finding.remedy}\n${command}` };
    });
}

const findLowServerDisks = inReports((health) => {
  const { hostname, member, freeBytes } = health;
  if (member === null || freeBytes === null || !isDiskLow(health)) return null;
  return {
    title: `The disk of the server ${hostname} has little room`,
    why: `It has ${freeBytes === 0 ? 'nothing' : formatBytes(freeBytes)} free, and a backup needs ${formatBytes(diskBytesForBackup(member.databaseBytes))}. Its etcd stops when the disk is full.`,
    remedy: diskRemedy,
  };
});

export const findLowDisks: ProblemFinder = (evidence) => {
  const servers = [findLowServerDisks(evidence)].flat();
  const others = [...evidence.snapshot.machines.values()].flatMap(({ id, isBelowDiskReserve }) => {
    if (!isBelowDiskReserve || servers.some(({ subject }) => subject === id)) return [];
    const title = `The disk of ${id} has little room`;
    const why = 'Less than machine.reserve.disk is free, so it takes no new uploads.';
    return { subject: id, title, why, remedy: diskRemedy, machines: [id] };
  });
  return [...servers, ...others].map((finding) => {
    const largest = evidence.snapshot.machines.get(finding.subject ?? '')?.largestDiskPart;
    return largest === undefined ? finding : { ...finding, why: `${finding.why}\n${largest}` };
  });
};

export const findFailingBackups = inReports(({ hostname, backup }) => {
  if (backup?.problem === undefined) return null;
  return {
    title: `The automatic backup of ${hostname} fails`,
    why: backup.problem,
    remedy: 'Remove the reason there. Until then, save one yourself: musterctl backup FILE',
  };
});

const nouns = { restart: 'restart', defragment: 'defragmentation' } as const;

/** Finds etcd maintenance that is stuck until an operator intervenes. */
export function findStuckEtcdMaintenance({ snapshot, survey }: ProblemEvidence): ProblemFinding[] {
  if (survey === undefined) return [];
  const { servers } = survey;
  const plan = planEtcdMaintenance({ snapshot, servers, leaving: new Map() }, false);
  return servers.flatMap(({ machine, name, health }): ProblemFinding[] => {
    if (machine === null) return [];
    const about = { subject: machine, machines: [machine] };
    if (plan.type === 'failed' && plan.machine === machine) {
      const title = `The ${nouns[plan.work]} of etcd on ${name} has failed, so no other server is maintained`;
      const remedy = `${stoppedMemberRemedy}\nThen try again: musterctl servers maintain`;
      return [{ ...about, title, why: plan.why, remedy }];
    }
    const unblock =
      'It goes on by itself when the reason is gone. See the servers: musterctl servers';
    if (plan.type === 'blocked' && snapshot.serverTurn?.machine === machine) {
      const title = `The ${nouns[plan.work]} of etcd on ${name} waits, so no other server is maintained or rebooted`;
      return [{ ...about, title, why: plan.why, remedy: unblock }];
    }
    if (health?.due === undefined) return [];
    const title = `The ${nouns[health.due.work]} of etcd on ${name} waits`;
    if (health.due.problem !== undefined)
      return [{ ...about, title, why: health.due.problem, remedy: unblock }];
    if (plan.type !== 'unconfirmed' || plan.machine !== machine) return [];
    const remedy =
      'Give the cluster three servers. Or, when stopping those units does no harm: musterctl servers maintain';
    return [{ ...about, title, why: plan.why, remedy }];
  });
}

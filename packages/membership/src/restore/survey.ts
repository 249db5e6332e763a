import { setTimeout as sleep } from 'node:timers/promises';
import { tlsPaths } from '@muster/host/config/membership';
import type { Membership } from '@muster/host/config/membership';
import { readApiTls } from '@muster/host/config/tls-files';
import { openEtcdAdmin } from '@muster/registry/members/etcd-admin';
import type { EtcdAdmin } from '@muster/registry/members/etcd-admin';
import { RestoredEtcdEditor } from '@muster/registry/members/restored-data';
import { isPermissionDenied } from '@muster/registry/store/store';
import { readEtcdOptions } from '@muster/servers/members/etcd-options';
import { fetchEtcdReports } from '@muster/servers/notices/ask-machines';
import { etcdLivenessWindowMs } from '@muster/servers/notices/store-watch';
import { interpretReport } from './evaluate-restore.ts';
import type { PreRestoreSurvey, SurveyedStoreReport } from './evaluate-restore.ts';

interface SurveyOptions {
  /** A state directory with the certificates of a server of the cluster. */
  readonly certificates: string;
  readonly prefix: string;
  /** The addresses to ask first. Their responses supply further addresses. */
  readonly servers: readonly string[];
  readonly others: readonly string[];
  /** This machine's state directory and membership. */
  readonly state: string;
  readonly membership: Membership | null;
}

const requestTimeoutMs = 3000;

/** Asks all machines that can be found for the state of their store. It changes nothing. */
export async function surveyCluster(options: SurveyOptions): Promise<PreRestoreSurvey> {
  const first = await surveyOnce(options);
  const hasMajority = first.majorities.length > 0 || first.ownStore !== null;
  const isClaimed = first.reports.values().some(({ isStoreWorking }) => isStoreWorking);
  if (hasMajority || !isClaimed) return first;
  // The servers may have just gone down. Wait until the machines have noticed, and ask again.
  await sleep(etcdLivenessWindowMs);
  const second = await surveyOnce(options);
  // If a machine does not respond the second time, its first report still counts.
  return { ...second, reports: new Map([...first.reports, ...second.reports]) };
}

async function surveyOnce(options: SurveyOptions): Promise<PreRestoreSurvey> {
  const { certificates, prefix, state, membership } = options;
  const ownAddress = membership?.role === 'server' ? membership.address : null;
  const tls = await readApiTls(tlsPaths(certificates, 'api'));
  const reports = new Map<string, SurveyedStoreReport>();
  const majorities: string[] = [];
  const asked = new Set<string>();
  const probed = new Set([ownAddress]);
  const ask = async (addresses: readonly string[]): Promise<void> => {
    for (const address of addresses) asked.add(address);
    const responses = await fetchEtcdReports({ addresses, tls, limitMs: requestTimeoutMs });
    for (const [address, report] of responses)
      if (report !== null) reports.set(address, interpretReport(report));
  };
  // Probe etcd directly too: it may have a quorum while musterd is stopped or too old to report.
  const probe = async (address: string): Promise<void> => {
    probed.add(address);
    const read = withEtcdAdmin({ state: certificates, prefix, address }, ({ roster }) =>
      roster.read(),
    );
    // A denial also proves a quorum, because etcd checks the user only after confirming the read.
    if (await read.then(() => true, isPermissionDenied)) majorities.push(address);
  };
  const round = (servers: readonly string[], others: readonly string[]): Promise<unknown> =>
    Promise.all([
      ask([...new Set([...servers, ...others])].filter((address) => !asked.has(address))),
      ...[...new Set(servers).difference(probed)].map(probe),
    ]);
  await round(options.servers, options.others);
  const answers = [...reports.values()];
  await round(
    answers.flatMap(({ servers }) => servers),
    answers.flatMap(({ machines }) => machines.map(({ address }) => address)),
  );
  if (ownAddress === null) return { reports, majorities, ownStore: null };
  const own = withEtcdAdmin({ state, prefix, address: ownAddress }, ({ store }) =>
    new RestoredEtcdEditor(store, prefix).read(),
  );
  return { reports, majorities, ownStore: await own.catch(() => null) };
}

/** Calls `use` with a connection to the etcd of one server. */
export async function withEtcdAdmin<T>(
  { state, prefix, address }: { state: string; prefix: string; address: string },
  use: (admin: EtcdAdmin) => Promise<T>,
): Promise<T> {
  const options = await readEtcdOptions({ prefix, servers: [address], etcd: null }, state);
  const admin = openEtcdAdmin({ ...options, prefix });
  try {
    return await use(admin);
  } finally {
    await admin.store.close();
  }
}

import { hasBackupStorage } from '../data/backup-job.ts';
import { currentFactsOf, currentFileOf, unitsTiedTo } from '../data/directories.ts';
import type { ClusterSnapshot } from '../interfaces/cluster-view.ts';
import type { checklistCodes } from '../model/cluster-settings.ts';
import { isPublicAddress } from '../model/firewall.ts';
import { isBackupTurnedOff } from '../options/backup.ts';
import { letsEncryptStaging } from '../options/routing.ts';
import { certificateFinder } from '../routes/proxy-credentials.ts';
import { findProxyUnit } from '../routes/proxy-unit.ts';
import { shortList } from '../text/first-few.ts';
import { updateGroupOf } from '../updates/reboot-facts.ts';

/** Something that a cluster in production should have, and this one lacks. It is no problem. */
interface MissingItem {
  readonly title: string;
  readonly remedy: string;
}

/** The way in which a cluster was made decides what it can have. */
interface ClusterKind {
  /** False if it was set up by hand, without `init`. */
  readonly hasAuthority: boolean;
  readonly managesEtcd: boolean;
}

type Check = (snapshot: ClusterSnapshot, now: number, kind: ClusterKind) => MissingItem | null;

const setup = 'musterctl setup HOSTS';

const checks = {
  certificates: missingCertificates,
  alerts: ({ notify }) =>
    notify?.hasWebhook || notify?.unit
      ? null
      : { title: 'alerts', remedy: 'musterctl notify set --webhook FILE' },
  backups: ({ backupStorage, units }, _, { managesEtcd }) =>
    // Earlier versions shipped an example project with this timer, which backs up the cluster too.
    !managesEtcd || backupStorage !== null || units.get('backup.timer')?.project?.name === 'backup'
      ? null
      : { title: 'off-site backups', remedy: `${setup} --backup restic.env` },
  updates: missingUpdates,
  firewall: ({ firewall }, _, { hasAuthority }) =>
    !hasAuthority || firewall?.isOn
      ? null
      : { title: 'the firewall', remedy: 'musterctl cluster set firewall=on' },
  'firewall-etcd': (snapshot, _, { managesEtcd }) => (managesEtcd ? openEtcdPort(snapshot) : null),
  encryption: (snapshot, _, { managesEtcd }) => (managesEtcd ? missingEncryption(snapshot) : null),
  data: (snapshot, _, kind) => missingDataBackups(snapshot, kind),
} satisfies Record<(typeof checklistCodes)[number], Check>;

/** Lists what is not set up, including the items that `cluster set dismiss=` hides. */
export function missingSetupOf(snapshot: ClusterSnapshot, now: number, kind: ClusterKind) {
  if (snapshot.restore?.isTrial) return [];
  const dismissed = snapshot.policy?.dismiss ?? [];
  return Object.entries(checks).flatMap(([code, check]) => {
    const item = check(snapshot, now, kind);
    const isDismissed = dismissed.includes(code) || dismissed.includes('all');
    return item === null ? [] : { code, ...item, isDismissed };
  });
}

function missingCertificates(snapshot: ClusterSnapshot, now: number): MissingItem | null {
  const { certificates } = findProxyUnit(snapshot) ?? {};
  if (certificates !== 'internal' && certificates !== letsEncryptStaging) return null;
  const servedFor = certificateFinder(snapshot.credentials, now);
  const hosts = [...snapshot.routes.values()].filter(({ paths }) => paths.length > 0);
  const needsCa = hosts.some(
    ({ host, paths }) =>
      paths.some(({ isPlain }) => !isPlain) && servedFor(host)?.certificate.source !== 'own',
  );
  if (hosts.length > 0 && !needsCa) return null;
  return { title: 'a trusted certificate', remedy: `${setup} --certificates letsencrypt` };
}

function openEtcdPort({ firewall, restore }: ClusterSnapshot): MissingItem | null {
  if (firewall?.isOn !== true || firewall.closesEtcd === true) return null;
  if (restore !== null && restore.hold !== 'over') return null;
  const remedy =
    'outside clients of etcd then need firewall-allow=. To close it: musterctl cluster set firewall-etcd=closed';
  return { title: "closing etcd's port 7451", remedy };
}

function missingEncryption({ encryption, machines }: ClusterSnapshot): MissingItem | null {
  if (encryption?.isOn || machines.size < 2) return null;
  const isExposed = [...machines.values()].some(
    ({ address }) => address !== null && isPublicAddress(address),
  );
  return isExposed
    ? { title: 'encryption between machines', remedy: `${setup} --encryption` }
    : null;
}

function missingUpdates(snapshot: ClusterSnapshot): MissingItem | null {
  const groups = [...snapshot.machines.values()]
    .filter(({ system }) => system?.hasApt)
    .map((machine) => updateGroupOf(snapshot, machine))
    .filter((group) => snapshot.packageUpdates.get(group)?.install === undefined);
  if (groups.length === 0) return null;
  const remedy = groups.includes('default')
    ? `${setup} --updates 02:00/4h`
    : `musterctl updates set ${groups[0]} install=all window=02:00/4h`;
  return { title: 'OS updates', remedy };
}

function missingDataBackups(snapshot: ClusterSnapshot, kind: ClusterKind): MissingItem | null {
  const factsOf = (unit: string) => currentFactsOf(snapshot, unit);
  const sticky = [...snapshot.pins.keys()].filter((unit) => factsOf(unit).isSticky).sort();
  const withOption = sticky.filter((unit) => factsOf(unit).backup !== null);
  const covered = new Set(withOption.flatMap((unit) => unitsTiedTo(snapshot, unit)));
  const textOf = (unit: string) => snapshot.files.get(snapshot.units.get(unit)?.hash ?? '') ?? '';
  const isCompose = (unit: string): boolean => textOf(unit).includes('[X-Compose]\n');
  const isInPreview = (unit: string): boolean =>
    snapshot.limits.get(snapshot.units.get(unit)?.project?.name ?? '')?.pool !== undefined;
  const declinesBackup = (unit: string): boolean =>
    isInPreview(unit) || isBackupTurnedOff(currentFileOf(snapshot, unit));
  // The target that keeps a project together is sticky only because its services are.
  const withoutOption = sticky.filter(
    (unit) =>
      !covered.has(unit) && !declinesBackup(unit) && !/-(?:compose|together)\.target$/.test(unit),
  );
  const withoutStorage = withOption.filter((unit) => !hasBackupStorage(snapshot, unit));
  if (withoutOption.length + withoutStorage.length === 0) return null;
  const options = withoutOption.every(isCompose)
    ? '"x-muster: { Backup: daily }" to the service'
    : 'Backup=daily to [X-Fleet]';
  const setStorage = kind.managesEtcd
    ? `${setup} --backup restic.env`
    : 'musterctl secret set PROJECT-backup.env restic.env';
  return {
    title: `a backup of ${shortList([...withoutOption, ...withoutStorage])}`,
    remedy: withoutOption.length > 0 ? `add ${options}, and run musterctl apply` : setStorage,
  };
}

import { isRestorePending } from '@muster/core/recovery/restore';
import type { ServerHealth } from '@muster/core/recovery/server-health';
import {
  unrestoredMachineAddresses,
  twoClustersRemedy,
} from '@muster/core/recovery/unrestored-machines';
import { isKeptCopyReleased, keptCopies } from '@muster/core/status/kept-copies';
import {
  keptCredentials,
  newerPinNotes,
  noteAgainstPin,
  unitsWithKeptCredential,
  adviceForKeptCredential,
} from '@muster/core/status/noted-records';
import { shortList } from '@muster/core/text/first-few';
import type { ProblemEvidence, ProblemFinder } from './finder.ts';

export const findPendingRestore: ProblemFinder = ({ snapshot: { restore, machines } }) => {
  if (restore === null || !isRestorePending(restore)) return [];
  const missing = restore.machines.filter(({ id }) => !machines.has(id));
  const names = shortList(missing.map(({ hostname }) => hostname));
  const found = {
    title: 'The cluster was restored, and no unit changes',
    machines: missing.map(({ id }) => id),
    since: restore.at,
  };
  if (restore.hold === 'accepted') {
    const why = 'The restore is accepted, but the leader has not ended the pause.';
    return [
      { ...found, why, remedy: 'If this lasts, see whether the servers are up: musterctl servers' },
    ];
  }
  const back = missing.length === 0 ? 'All machines are back.' : `Not back: ${names}.`;
  const why = `Units run on, but none is placed, started or stopped.\n${back}`;
  return [{ ...found, why, remedy: 'See what will happen, and confirm it: musterctl accept' }];
};

export const findKeptUnits: ProblemFinder = ({ snapshot }) => {
  if (isRestorePending(snapshot.restore)) return [];
  const copies = keptCopies(snapshot).filter((copy) => !isKeptCopyReleased(snapshot, copy));
  const units = [...new Set(copies.map(({ unit }) => unit))];
  if (units.length === 0) return [];
  const count = units.length === 1 ? '1 unit is' : `${units.length} units are`;
  return {
    title: `${count} unmanaged since the restore`,
    why: `The backup would stop or restart ${shortList(units)}.\nAn unmanaged unit has no failover, and ends with a reboot.`,
    remedy:
      'To go on with them, apply their project. Or save their files, and start those: musterctl accept --save DIR\nTo let the backup win, which stops them or returns them to their old files: musterctl accept --replace',
    units,
    machines: [...new Set(copies.map(({ machine }) => machine))],
  };
};

export const findKeptCredentials: ProblemFinder = ({ snapshot }) =>
  keptCredentials(snapshot).map((kept) => {
    const { name, machines, isInBackup } = kept;
    const users = shortList(unitsWithKeptCredential(snapshot, kept));
    return {
      subject: name,
      title: `The secret ${name} is newer on ${shortList(machines, 2)} than in the backup`,
      why: `${users && `It is used there by ${users}.\n`}Other machines get ${isInBackup ? 'the old value' : 'no value'}.`,
      remedy:
        adviceForKeptCredential(kept, false).join('\n') ||
        'Check that its hosts have a certificate: musterctl routes',
      machines,
    };
  });

export const findOldStickyData: ProblemFinder = ({ snapshot }) =>
  [...newerPinNotes(snapshot).keys()].sort().flatMap((unit) => {
    const [note, pin] = [noteAgainstPin(snapshot, unit), snapshot.pins.get(unit)?.machine];
    if (note === null || pin === undefined) return [];
    return {
      subject: unit,
      title: `${unit} has newer data on ${note.machine}`,
      why: `It had moved there since the backup, which has it on ${pin}.`,
      remedy: `Choose the machine whose data count, even if the unit is there. What only the other one has is left behind: musterctl move --without-data ${unit} MACHINE`,
      units: [unit],
      machines: [pin, note.machine],
    };
  });

const reportsIn = ({ survey }: ProblemEvidence): ServerHealth[] =>
  (survey?.servers ?? []).flatMap(({ health }) => health ?? []);

export const findDuplicateCluster: ProblemFinder = (evidence) => {
  const reports = reportsIn(evidence);
  const addresses = unrestoredMachineAddresses(reports, 'two-clusters');
  if (addresses.length === 0) return [];
  return {
    title: 'This cluster runs twice',
    why: `Since a restore, another copy of it works on ${shortList(addresses)}. Units may run in both.`,
    remedy: twoClustersRemedy(reports[0]?.address ?? 'ADDRESS'),
  };
};

const texts = {
  ahead: {
    why: 'They have acted on a later state of the cluster than the restored one.',
    remedy:
      'Restore again while they can be reached, which loses the changes since this restore: musterctl restore FILE --force',
  },
  older: {
    why: 'They take no notices. Their units keep running.',
    remedy: 'Upgrade muster there. If they do not follow then, run there: musterctl join ADDRESS',
  },
  unknown: {
    why: 'They have joined after the backup was made. Their units keep running.',
    remedy:
      'Create a token here, with the role worker or server: musterctl token create worker\nThen run there: musterctl join ADDRESS TOKEN',
  },
} as const;

export const findUnrestoredMachines: ProblemFinder = (evidence) =>
  (['ahead', 'older', 'unknown'] as const).flatMap((reason) => {
    const addresses = unrestoredMachineAddresses(reportsIn(evidence), reason);
    if (addresses.length === 0) return [];
    const title = `Machines cannot follow the cluster: ${shortList(addresses)}`;
    return { subject: reason, title, ...texts[reason] };
  });

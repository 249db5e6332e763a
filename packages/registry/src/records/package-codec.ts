import {
  installScopes,
  packageStates,
  soakFaultCauses,
  undoStages,
  undoStates,
} from '@muster/core/model/package-updates';
import type {
  Canary,
  FailedUpgrade,
  MachineUndo,
  PackageChange,
  PackageReport,
  PackageUpdates,
  ReleaseUpgradeReport,
  SoakFault,
  UndoReport,
} from '@muster/core/model/package-updates';
import * as field from './fields.ts';
import { namedCodec } from './table-codec.ts';

export const readPackageReport = field.object<PackageReport>({
  frozenAt: field.count,
  // A machine with a later version must not become unreadable, or count as done, for a new state.
  state: (f, name) => packageStates.find((word) => word === f.text(name)) ?? 'installing',
  plan: field.objects<PackageChange>({
    name: field.text,
    source: field.optional(field.text),
    from: field.optional(field.text),
    to: field.text,
    isSecurity: field.trueOrAbsent,
  }),
  keptBack: field.texts,
  versions: field.optional((f, name) => f.texts(name)),
  reverted: field.optional(field.texts),
  soakEndedAt: field.optional(field.count),
  sourceError: field.optional(field.text),
  grubNeedsDisk: field.trueOrAbsent,
  bootShortage: field.optional(field.text),
  isDiskFull: field.trueOrAbsent,
  lacksRoomForUndo: field.trueOrAbsent,
  error: field.optional(field.text),
  failingSince: field.optional(field.count),
  securitySince: field.optional(field.count),
  isUnattended: field.trueOrAbsent,
  undo: field.optional(
    field.object<UndoReport>({
      state: (f, name) => undoStates.find((word) => word === f.text(name)) ?? 'undoing',
      refusal: field.optional(field.text),
      cause: field.optional(field.text),
      hasLostNetwork: field.trueOrAbsent,
      bootsOnce: field.trueOrAbsent,
      warning: field.optional(field.text),
    }),
  ),
  upgrade: field.optional(
    field.object<ReleaseUpgradeReport>({
      from: field.text,
      to: field.text,
      removals: field.texts,
      vendorSources: field.texts,
      neededBytes: field.count,
      stickyUnits: field.optional(field.texts),
      refusal: field.optional(field.text),
    }),
  ),
});

const readCanary = field.object<Canary>({
  machine: field.text,
  packages: (f, name) => f.texts(name),
  sources: field.optional((f, name) => f.texts(name)),
  excused: field.texts,
  unitFiles: field.optional(field.texts),
  wasReachable: field.trueOrAbsent,
  soak: field.optional(
    field.object({
      bootId: field.text,
      forgiven: field.texts,
      since: field.count,
      elapsedMs: field.optional(field.count),
      unexercised: field.optional(field.texts),
      repeatedFor: field.optional(field.texts),
      faults: field.optional(
        field.objects<SoakFault>({
          unit: field.text,
          hash: field.text,
          why: field.text,
          since: field.count,
          cause: field.optional(field.oneOf(soakFaultCauses)),
        }),
      ),
      outages: field.optional(field.texts),
      minMs: field.optional(field.count),
      endedAt: field.optional(field.count),
    }),
  ),
  failure: field.optional(
    field.object({ why: field.text, at: field.count, retryAt: field.optional(field.count) }),
  ),
  isAbandoned: field.trueOrAbsent,
  isRepair: field.trueOrAbsent,
  release: field.optional(field.text),
  undos: field.optional(
    field.objects<MachineUndo>({
      machine: field.text,
      stage: field.oneOf(undoStages),
      why: field.optional(field.text),
    }),
  ),
});

const codec = namedCodec<PackageUpdates, 'group'>('group', {
  install: field.optional(field.oneOf(installScopes)),
  soakMs: field.count,
  rollback: (f, name) => f.isMarked(name) || f.isMarked('leavesBootLoader') || undefined,
  leavesBootLoader: field.trueOrAbsent,
  isRollbackOff: field.trueOrAbsent,
  release: field.optional(field.text),
  upgrade: field.optional(field.object({ isForced: field.trueOrAbsent })),
  failedUpgrade: field.optional(
    field.object<FailedUpgrade>({
      release: field.text,
      machines: field.texts,
      reasons: field.texts,
      at: field.count,
      isRefused: field.trueOrAbsent,
    }),
  ),
  skipped: field.optional(field.objects({ source: field.text, version: field.text })),
  needsFreeze: field.trueOrAbsent,
  usualCrashes: field.optional(
    field.objects({ service: field.text, afterMs: field.count, seenAt: field.count }),
  ),
  failedSoak: field.optional(
    field.object({ packages: (f, name) => f.texts(name), at: field.count }),
  ),
  frozenAt: field.count,
  machines: field.texts,
  pending: field.optional(field.texts),
  begun: field.texts,
  isInUse: field.trueOrAbsent,
  startedBy: field.optional(field.origin),
  soaked: (f, name) => f.texts(name),
  canary: field.optional(readCanary),
});

export const parsePackageUpdates = codec.parse;

/** `rollback=packages` is stored as `leavesBootLoader` alone, and the parser adds `rollback`. */
export function encodePackageUpdates(
  updates: Omit<PackageUpdates, 'group' | 'modRevision'> & Partial<PackageUpdates>,
  nonce: string,
): string {
  const { rollback: _rollback, ...rest } = updates;
  return codec.encode(updates.leavesBootLoader ? rest : updates, nonce);
}

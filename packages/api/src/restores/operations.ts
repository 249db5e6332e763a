import type { ClusterAuthServices } from '@muster/control/common/cluster-access';
import type { ControlContext, WriteContext } from '@muster/control/common/context';
import { RequestError } from '@muster/control/common/errors';
import { retryWithSnapshot } from '@muster/control/common/retry';
import { setCredential } from '@muster/control/credentials/write-credential';
import { previewRestoreAcceptance, startsAfterAcceptance } from '@muster/core/acceptance/preview';
import type { KeptUnitRelocation } from '@muster/core/acceptance/preview';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import { isRestorePending } from '@muster/core/recovery/restore';
import {
  unrestoredMachineAddresses,
  twoClustersRemedy,
} from '@muster/core/recovery/unrestored-machines';
import { isKeptCopyReleased, keptCopiesOf } from '@muster/core/status/kept-copies';
import {
  jobsWithForgottenRun,
  keptCredentials,
  newerPinNotes,
  noteAgainstPin,
} from '@muster/core/status/noted-records';
import { shortList } from '@muster/core/text/first-few';
import type {
  AcceptRestoreRequest,
  KeptCopiesReleasedBody,
  KeptUnitFilesBody,
  RestoreAcceptedBody,
  RestoreStatusBody,
} from '@muster/protocol/bodies';
import { pickDefined } from '@muster/protocol/schemas/transition';
import * as schemas from '@muster/protocol/schemas/restore-schemas';
import { addAuditFields, addAuditUnits } from '../http/audit.ts';
import type { HttpExchange } from '../http/exchange.ts';
import { proxyToPeer } from '../http/proxy-to-peer.ts';
import { writeContextOf } from '../http/write-context.ts';
import { sendSnapshotBody, snapshotRead } from '../lists/list-handlers.ts';
import { snapshotForRequest } from '../lists/list-snapshot.ts';
import { readValidJson } from '../v1/check-body.ts';
import { defineOperations } from '../v1/define-operations.ts';
import { machineIdInPath } from '../v1/read-request.ts';

export const restoreOperations = defineOperations({
  '/v1/restore': {
    GET: {
      ...snapshotRead,
      summary: 'Returns what accepting a restore will do, or which units are unmanaged after it.',
      handle: async (exchange, context) => {
        const isOpen = (await context.units.cluster()).snapshot().restore?.hold === 'held';
        const refusal = isOpen ? await restoreAcceptanceBlocker(context) : null;
        const withOldKeys = await machinesWithOldKeys(context.access);
        return sendSnapshotBody(exchange, context, {
          ...renderRestore(await snapshotForRequest(exchange, context), refusal),
          ...(withOldKeys.length === 0 ? {} : { withOldKeys }),
        });
      },
    },
  },
  '/v1/restore/accept': {
    POST: {
      summary: 'Accepts a restore, which ends the scheduling pause (202).',
      description:
        'Send what the operator has seen in `GET /v1/restore`. If more machines are missing or more units would start by now, the request fails with `stale-plan`. It can be repeated.',
      errors: ['conflict', 'not-now', 'stale-plan', 'store-full'],
      handle: async (exchange, context) => {
        const request = await readValidJson(exchange, schemas.acceptRestoreRequest);
        addAuditFields(exchange.req, { restore: request.restore, missing: request.missing.length });
        const refusal = await restoreAcceptanceBlocker(context);
        return acceptRestore(writeContextOf(exchange, context), request, refusal);
      },
    },
  },
  '/v1/kept/release': {
    POST: {
      summary: "Releases unmanaged instances, so that the cluster's records apply to them (202).",
      errors: ['conflict', 'restore-held', 'store-full'],
      handle: postRelease,
    },
  },
  '/v1/machines/{id}/kept-files': {
    GET: {
      summary: 'Fetches the unit files that a machine has kept since a restore.',
      errors: ['machine-absent', 'machine-unreachable'],
      handle: async (exchange, context) => {
        const machine = machineIdInPath(exchange);
        if (machine === context.self.machineId) return ownKeptFiles(context);
        return proxyToPeer(exchange, context, { machine, path: '/v1/local/kept-files' });
      },
    },
  },
  '/v1/local/kept-files': {
    GET: {
      roles: ['server'],
      summary: 'Returns the unit files that this machine has kept since a restore.',
      isLocal: true,
      handle: (_, context) => ownKeptFiles(context),
    },
  },
});

async function machinesWithOldKeys(access?: ClusterAuthServices): Promise<string[]> {
  const holders = (await access?.registry.follow())?.holders().values() ?? [];
  return [...holders].flatMap(({ name, hasOldKeys, revoked }) =>
    hasOldKeys === true && revoked === undefined ? name : [],
  );
}

async function postRelease(exchange: HttpExchange, context: ControlContext) {
  const request = await readValidJson(exchange, schemas.releaseKeptCopiesRequest);
  const { units, origin } = writeContextOf(exchange, context);
  const snapshot = (await units.cluster()).snapshot();
  const kept = request.copies.flatMap(({ unit, machine }) =>
    keptCopiesOf(snapshot, unit).filter((copy) => copy.machine === machine),
  );
  addAuditUnits(exchange.req, [...new Set(kept.map(({ unit }) => unit))]);
  const due = [...new Set(kept)].filter((copy) => !isKeptCopyReleased(snapshot, copy));
  await units.restores.releaseKept(due.map(({ unit, machine }) => ({ unit, machine, origin })));
  for (const { name } of keptCredentials(snapshot)) {
    const stored = request.credentials?.includes(name) ? await units.credentials.read(name) : null;
    if (stored === null) continue;
    addAuditFields(exchange.req, { credentials: request.credentials });
    const same = { name, value: stored.value, certificate: stored.credential.certificate };
    await setCredential(units, { ...same, origin, restartsUnits: true, keepsPrevious: true });
  }
  const copies = kept.map(({ unit, machine }) => ({ unit, machine }));
  return { copies } satisfies KeptCopiesReleasedBody;
}

async function ownKeptFiles({ keptFiles }: ControlContext): Promise<KeptUnitFilesBody> {
  const files = [...((await keptFiles?.load()) ?? [])];
  return { files: files.map(([unit, { hash, text }]) => ({ unit, hash, text })) };
}

/**
 * Records that the operator accepts the restore, so that the leader ends the hold. Idempotent.
 * @throws {RequestError} 409 when it is refused, or when more would happen than the operator has seen
 */
async function acceptRestore(
  writer: WriteContext,
  seen: AcceptRestoreRequest,
  refusal: string | null,
): Promise<RestoreAcceptedBody> {
  const { units, origin } = writer;
  const message = 'the restore is being changed by others, try again';
  return retryWithSnapshot(writer, message, async (snapshot) => {
    const { restore, revision } = snapshot;
    if (restore?.id !== seen.restore) throw stale('the cluster has another restore, or none');
    if (restore.hold !== 'held') return { revision };
    if (refusal !== null) throw new RequestError('not-now', refusal);
    assertNoWorse(renderRestore(snapshot, null), seen);
    const written = await units.restores.write({
      ...restore,
      hold: 'accepted',
      acceptedBy: origin,
    });
    return written.type === 'written' ? { revision: written.revision } : null;
  });
}

/** Refuses if more machines are missing, or more units would start, than the operator has seen. */
function assertNoWorse(
  { missing, copies, hostnames }: RestoreStatusBody,
  seen: AcceptRestoreRequest,
): void {
  const [lost, starting] = [new Set(seen.missing), new Set(seen.starting)];
  const gone = missing.filter((id) => !lost.has(id)).map((id) => hostnames[id] ?? id);
  if (gone.length > 0) throw stale(`more machines are missing by now: ${shortList(gone)}`);
  const more = copies.filter((copy) => startsAfterAcceptance(copy) && !starting.has(copy.unit));
  if (more.length > 0)
    throw stale(`more units would start by now: ${shortList(more.map(({ unit }) => unit))}`);
}

function stale(why: string): RequestError {
  return new RequestError('stale-plan', `the restore is not accepted, because ${why}`);
}

const surveyLimitMs = 5000;

/** @param refusal - why the restore cannot be accepted now, or null */
function renderRestore(snapshot: ClusterSnapshot, refusal: string | null): RestoreStatusBody {
  const { revision, restore, machines } = snapshot;
  const { missing, cordoned, rollouts, rolling, undone, ...preview } =
    previewRestoreAcceptance(snapshot);
  const copies = preview.copies.map((copy): RestoreStatusBody['copies'][number] => {
    const own = keptCopiesOf(snapshot, copy.unit).find(({ machine }) => machine === copy.machine);
    if (own === undefined) return copy;
    return { ...copy, kept: { hash: own.hash, desiredState: own.kept.desiredState } };
  });
  const known = [...(restore?.machines ?? []), ...machines.values()];
  const common = {
    revision,
    restore: restore && pickDefined(restore, ['id', 'savedAt', 'at', 'isTrial', 'hold']),
    hostnames: Object.fromEntries(known.map(({ id, hostname }) => [id, hostname])),
    credentials: keptCredentials(snapshot),
  };
  const underWay = {
    cordoned,
    rollouts,
    ...(rolling.length === 0 ? {} : { rolling }),
    ...(undone.length === 0 ? {} : { undone }),
    stickyData: renderStickyData(snapshot, preview.relocations),
    jobs: jobsWithForgottenRun(snapshot),
    ...(restore?.revocations && { revocations: restore.revocations }),
  };
  if (isRestorePending(restore)) return { ...common, copies, missing, ...underWay, refusal };
  const kept = copies.filter((copy) => copy.kept !== undefined);
  return { ...common, copies: kept, missing: [], cordoned: [], rollouts: [], refusal: null };
}

/** Lists the sticky units whose data are on another machine than the backup says. */
function renderStickyData(
  snapshot: ClusterSnapshot,
  relocations: readonly KeptUnitRelocation[],
): NonNullable<RestoreStatusBody['stickyData']> {
  const following = new Map(
    relocations.filter((each) => each.setsPin).map((each) => [each.unit, each]),
  );
  const units = new Set([...following.keys(), ...newerPinNotes(snapshot).keys()]);
  return [...units].sort().flatMap((unit) => {
    const machine = (following.get(unit) ?? noteAgainstPin(snapshot, unit))?.machine;
    const inBackup = snapshot.pins.get(unit)?.machine ?? null;
    return machine === undefined ? [] : { unit, machine, inBackup, follows: following.has(unit) };
  });
}

/** Returns a refusal if a second copy of the cluster is running, and otherwise null. */
async function restoreAcceptanceBlocker({
  servers,
  units,
}: ControlContext): Promise<string | null> {
  const survey = await servers?.recent(surveyLimitMs);
  const reports = (survey?.servers ?? []).flatMap(({ health }) => health ?? []);

  // The reports can be half a minute old. A machine that has registered here since is in no other copy.
  const machines = [...(await units.cluster()).snapshot().machines.values()];
  const addresses = unrestoredMachineAddresses(reports, 'two-clusters').filter(
    (each) => !machines.some(({ address, awaySince }) => address === each && awaySince === null),
  );
  if (addresses.length === 0) return null;
  const remedy = twoClustersRemedy(reports[0]?.address ?? 'ADDRESS');
  return `another copy of this cluster works on ${shortList(addresses)}, so units would run twice. ${remedy}`;
}

import { createHash } from 'node:crypto';
import { buffer } from 'node:stream/consumers';
import { AddressRecordWatcher } from '@muster/agent/act/own-addresses';
import { CredentialInstaller } from '@muster/agent/credentials/credential-controller';
import { createApiClient } from '@muster/client/client';
import { makeManifest } from '@muster/core/files/manifest';
import type { Clock } from '@muster/core/runtime/clock';
import type { Log } from '@muster/core/runtime/log';
import { MemoryBundleStore } from '@muster/files/store/memory-bundle-store';
import type { IssuedCertificates } from '@muster/protocol/bodies';
import type { RemoteBundleReader } from '@muster/provision/files/bundle-parts';
import { assignedBundles, bundleDigestsInText } from '@muster/provision/files/bundles-in-use';
import { LocalBundleManager } from '@muster/provision/files/machine-bundles';
import type { MemoryAssignmentStore } from '@muster/registry/fake-registry';
import type { Registry } from '@muster/registry/registry';
import { MemoryCredentialFiles } from '@muster/sim/in-memory/credential-files';
import { memoryUnitHost } from '@muster/sim/in-memory/unit-host';
import type { FakeSystemd } from '@muster/systemd/fake/fake';
import { serverName } from '@muster/trust/names';

/** A machine has this after `musterctl init` or `join`. */
export interface Member {
  readonly id: string;
  readonly address: string;
  readonly serverUrl: string;
  readonly key: string;
  readonly issued: IssuedCertificates;
}

export const architecture = 'x86-64';

/** The only file of `programBundle`. */
export const program = Buffer.alloc(100_000, 'program');

export const programBundle = makeManifest([
  { type: 'folder', path: '' },
  {
    type: 'file',
    path: 'program',
    size: program.length,
    sha256: createHash('sha256').update(program).digest('hex'),
    isExecutable: true,
  },
]);

export function etcdTlsOf({ id, key, issued }: Member): Record<'ca' | 'cert' | 'key', Buffer> {
  if (issued.etcd === undefined) throw new Error(`${id} has no certificate for etcd`);
  const { ca, cert } = issued.etcd;
  return { ca: Buffer.from(ca), cert: Buffer.from(cert), key: Buffer.from(key) };
}

/** A worker that holds the bundle gives it from memory, because simulated machines have no API. */
const otherWorker: RemoteBundleReader = {
  bundleManifest: async () => programBundle,
  async *readBundle(_, selection) {
    yield* MemoryBundleStore.stream(programBundle, selection).chunks;
  },
};

interface Parts {
  readonly registry: Registry;
  readonly systemd: FakeSystemd;
  readonly assignments: MemoryAssignmentStore;
  readonly store: MemoryBundleStore;
  readonly clock: Clock;
  readonly log: Log;
}

/** Returns the agent's parts for names, credentials and files. They ask the server over TLS. */
export function memberParts(
  { id, key, issued: { ca, cert }, serverUrl }: Member,
  { registry, systemd, assignments, store, clock, log }: Parts,
) {
  const target = { endpoint: serverUrl, tls: { ca, cert, key, servername: serverName } };
  const server = () => createApiClient({ ...target, isPeer: true });
  const peer: RemoteBundleReader = {
    bundleManifest: (...call) => server().bundleManifest(...call),
    async *readBundle(digest, selection, signal) {
      await buffer(server().readBundle(digest, selection, signal));
      // The store in memory has a stream of its own kind.
      yield* MemoryBundleStore.stream(programBundle, selection).chunks;
    },
  };
  const installed = async () => [...systemd.texts.values()].flatMap(bundleDigestsInText);
  const assigned = () => assignedBundles(registry.agent, assignments);
  return {
    addresses: new AddressRecordWatcher(id, registry.addresses, clock),
    proxies: registry.proxy,
    unitHost: memoryUnitHost(() => systemd),
    credentials: new CredentialInstaller({
      files: new MemoryCredentialFiles(),
      fetch: (name) => server().credentialValue(name),
      registry: registry.agent,
      watched: registry.credentials,
      store: registry.units.credentials,
      clock,
      log,
    }),
    bundles: new LocalBundleManager({
      machine: id,
      architecture,
      store,
      registry: registry.copies,
      peers: async (_, apiUrl) => (apiUrl === serverUrl ? peer : otherWorker),
      inUse: { assigned, installed, mounted: installed },
      notes: { load: async () => null, save: async () => undefined },
      roomBytes: async () => store.roomBytes(),
      onRoom: () => undefined,
      clock,
      log,
    }),
  };
}

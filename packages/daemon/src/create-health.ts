import { ReconcileLoop } from '@muster/core';
import { readApiTls, tlsPaths, urlOf } from '@muster/host';
import { hostOf } from '@muster/registry';
import type { EtcdAdmin, Registry } from '@muster/registry';
import {
  askMachines,
  HealthReporter,
  measureHealth,
  OwnHealth,
  peerVersion,
  ServerWatch,
  surveyMembers,
  surveyServers,
} from '@muster/servers';
import type { Admission, DirectCalls, Maintainer } from '@muster/servers';
import type { Metrics } from '@muster/telemetry';
import { createMaintainer } from './create-maintenance.ts';
import type { DaemonParts } from './daemon-parts.ts';

const checkEveryMs = 10_000;
const directLimitMs = 2000;

/** The part of musterd that knows how this server and the others are. */
export interface HealthPart {
  readonly own: OwnHealth;
  readonly watch: ServerWatch;
  /** The loops by which a server checks itself and the others. Other machines have none. */
  readonly loops: readonly Pick<ReconcileLoop, 'run'>[];
  /** Its loop is among `loops`. */
  readonly maintainer?: Maintainer;
}

interface HealthOptions {
  readonly registry: Registry;
  readonly admin: EtcdAdmin;
  readonly admission: Admission;
  readonly metrics: Metrics;
}

export function createHealth(parts: DaemonParts, options: HealthOptions): HealthPart {
  const { clock, log } = parts;
  const { membership, state } = parts.config;
  const { registry, admin, admission, metrics } = options;
  const own = new OwnHealth();
  const isManaged = membership?.etcd === null;
  const address = isManaged && membership.role === 'server' ? membership.address : null;
  const sources = {
    admin,
    knownVoters: () => admin.store.endpoints.map(hostOf),
    own: () => own.current(),
    direct: address === null ? null : directCalls(state),
  };
  const survey = () => (isManaged ? surveyServers(sources) : surveyMembers(admin));
  const watch = new ServerWatch({ survey, isManaged, clock });
  if (membership === undefined || address === null) return { own, watch, loops: [] };

  metrics.setSources({ servers: () => ({ own: own.current(), survey: watch.last }) });
  const server = { machine: membership.machine, address, state, maintenance: admin.maintenance };
  const reporter = new HealthReporter(admin);
  const repeat = (pass: () => Promise<unknown>): ReconcileLoop =>
    new ReconcileLoop({
      clock,
      pass: async () => void (await pass()),
      resyncMs: checkEveryMs,
      maxBackoffMs: checkEveryMs,
      // An outage of etcd is logged already.
      onFailure: (err) => log.debug({ err }, 'cannot follow the health of the servers'),
    });
  const measuring = repeat(async () => own.setMeasured(await measureHealth(server)));
  // An etcd that takes no writes must not delay the check, whose result other machines ask for.
  const reporting = repeat(async () => {
    const current = own.current();
    // A refused machine may be a clone, which would overwrite the report of its original.
    if (current === null || admission.refusal !== null) return;
    if (registry.revision() === null) throw new Error('the store is not read or not trusted');
    await reporter.report(current);
  });
  own.onChange(() => reporting.kick());
  const maintainer = createMaintainer(parts, { ...options, ...server, own, watch });
  const loops = [measuring, reporting, repeat(() => watch.look()), maintainer];
  return { own, watch, maintainer, loops };
}

function directCalls(state: string): DirectCalls {
  return {
    reports: async (addresses) => {
      const tls = await readApiTls(tlsPaths(state, 'api')).catch(() => null);
      const answers = tls && (await askMachines({ addresses, tls, limitMs: directLimitMs }));
      return [...(answers?.values() ?? [])].flatMap((answer) => answer?.health ?? []);
    },
    peerVersion: (address) =>
      readApiTls(tlsPaths(state, 'etcd')).then(
        (tls) => peerVersion(urlOf(address, 'peers'), tls, directLimitMs),
        () => null,
      ),
  };
}

import { aboutHandlers } from './about/handlers.ts';
import { accessHandlers } from './access/handlers.ts';
import { backupHandlers } from './backups/handlers.ts';
import type { BackupSource } from './backups/handlers.ts';
import { causeHandlers } from './causes/handlers.ts';
import { changeHandlers } from './changes/handlers.ts';
import { clusterHandlers } from './cluster/handlers.ts';
import { credentialHandlers } from './credentials/handlers.ts';
import { eventHandlers } from './events/handlers.ts';
import { fileHandlers } from './files/handlers.ts';
import { inspectHandlers } from './inspect/handlers.ts';
import { journalHandlers } from './journals/handlers.ts';
import { limitsHandlers } from './limits/handlers.ts';
import { localStoreHandlers } from './local/handlers.ts';
import type { LocalStore } from './local/handlers.ts';
import { machineHandlers } from './machines/handlers.ts';
import { nameHandlers } from './names/handlers.ts';
import { notifyHandlers } from './notify/handlers.ts';
import type { NotifyTest } from './notify/handlers.ts';
import { projectHandlers } from './projects/handlers.ts';
import { serverHandlers } from './servers/handlers.ts';
import { restoreHandlers } from './restores/handlers.ts';
import { routeHandlers } from './routes/handlers.ts';
import { runHandlers } from './runs/handlers.ts';
import { timerHandlers } from './timers/handlers.ts';
import { unitHandlers } from './units/handlers.ts';
import { updateHandlers } from './updates/handlers.ts';
import { usageHandlers } from './use/handlers.ts';
import type { ClusterAccess } from './access/cluster-access.ts';
import type { ApiContext } from './http/context.ts';
import type { HttpExchange } from './http/exchange.ts';
import type { HandlersOf, Route } from './http/router.ts';
import { operations } from './operations.ts';

export interface RoutesOptions extends ApiContext {
  /** Tokens, certificates and revocations. Absent if the cluster was set up by hand. */
  readonly access?: ClusterAccess;
  /** Serves `/v1/local/store`. Absent if the cluster was set up by hand. */
  readonly localStore?: LocalStore | undefined;
  /** Absent if muster does not run the etcd of this cluster. */
  readonly backups?: BackupSource;
  readonly testNotify?: NotifyTest;
  /** Renders `/metrics`. If absent, that path does not exist. */
  readonly metrics?: MetricsPage;
}

/** The metrics of this musterd, for Prometheus. */
export interface MetricsPage {
  readonly contentType: string;
  readonly render: () => Promise<string>;
}

/** Creates all routes under `/v1`, and `/metrics`. The first route that matches a path counts. */
export function createRoutes(options: RoutesOptions): readonly Route[] {
  const handlers: HandlersOf<typeof operations> = {
    ...aboutHandlers(options, operations),
    ...accessHandlers(options, options.access),
    ...clusterHandlers(options),
    ...causeHandlers(options),
    ...notifyHandlers(options, options.testNotify),
    ...machineHandlers(options, options.access),
    ...serverHandlers(options),
    ...unitHandlers(options),
    ...inspectHandlers(options),
    ...journalHandlers(options),
    ...localStoreHandlers(options.localStore),
    ...projectHandlers(options),
    ...limitsHandlers(options, options.access),
    ...changeHandlers(options),
    ...updateHandlers(options, options.access),
    ...usageHandlers(options),
    ...nameHandlers(options),
    ...timerHandlers(options),
    ...routeHandlers(options, options.access),
    ...runHandlers(options),
    ...credentialHandlers(options),
    ...fileHandlers(options),
    ...backupHandlers(options, options.backups),
    ...restoreHandlers(options),
    ...eventHandlers(options),
  };
  const routes = Object.entries(handlers).map(([path, methods]) => ({ path, methods }));
  return options.metrics === undefined ? routes : [...routes, metricsRoute(options.metrics)];
}

function metricsRoute({ contentType, render }: MetricsPage): Route {
  const answer = async ({ res }: HttpExchange): Promise<void> => {
    const text = Buffer.from(await render());
    res.writeHead(200, { 'Content-Type': contentType, 'Content-Length': text.length });
    res.end(text);
  };
  return { path: '/metrics', methods: { GET: answer } };
}

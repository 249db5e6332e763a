import { MachineCaches } from '@muster/provision';
import type { DaemonContext } from './daemon-context.ts';

export function createCaches({ config, clock, log }: DaemonContext): MachineCaches {
  const cache = config.agent.manager === 'system' ? '/var/cache' : null;
  const roots = { cache, state: config.state };
  return new MachineCaches({ roots, clock, log: log.child({ component: 'caches' }) });
}

import { withoutSurgePrefix } from '@muster/core/unit-file/surge-name';
import type { Random } from '../random.ts';

export const proxyUnit = 'proxy.service';
/** The hashes of these two names give the port of `web@1.service`. The second has no name in `.muster`. */
export const [apiUnit, blogUnit] = ['api3038.service', 'Blog_960.service'];
/** Each file of `web@.service` has this host. */
export const shopHost = 'shop.example.com';
/** The project `shop` and the blog, which is in no project, both want this host at times. */
export const contestedHost = 'www.example.com';

/** The two names of the shop's template, and of its workers. Only `rollouts` renames them. */
export const [webStems, workerStems] = [
  ['web', 'app'],
  ['work', 'job'],
];

/** Returns the part before the `@` of an instance or its surge copy. */
export function stemOf(unit: string): string {
  return withoutSurgePrefix(unit).replace(/@.*/, '');
}

/** Returns the units that name their ports. Every second seed has none. */
export function fixedPortsOf(seed: number): ReadonlyMap<string, number> {
  return new Map(Object.entries(seed % 2 === 0 ? {} : { [apiUnit]: 8081, [blogUnit]: 8082 }));
}

export const proxyText = `[Service]
ExecStart=/usr/sbin/haproxy
Restart=always
[X-Fleet]
Global=true
Ports=80 443
Proxy=haproxy
Certificates=https://ca.invalid/directory
Check=/.well-known/muster/alive
CheckRestartSec=10s
`;

/** Returns a file with these routes. Often it differs from an earlier one in nothing else. */
export function drawText(
  random: Random,
  routes: readonly string[],
  mayBeBad: boolean,
  port?: number,
): string {
  const health = ['good', 'good', 'after-2', ...(mayBeBad ? ['never', 'until-4'] : [])];
  return [
    '[Service]',
    'ExecStart=/bin/sleep infinity',
    `Environment=HEALTH=${random.pick(health)}`,
    '[X-Fleet]',
    `Ports=${port ?? 'auto'}`,
    ...routes.map((route) => `Route=${route}`),
    'Check=/up',
    'CheckStartSec=5s',
    'MinReadySec=1s',
    '',
  ].join('\n');
}

/** Gives a file the pace of `RouteOnly=yes`, which a `MinReadySec=` would override. */
export function withRouteOnly(text: string): string {
  return text.includes('\nRoute=') ? text.replace('MinReadySec=1s', 'RouteOnly=yes') : text;
}

/** Returns the routes of a file as `HOST/PATH`. */
export function routesIn(text: string): string[] {
  const lines = text.match(/(?<=^Route=).*/gm) ?? [];
  return lines.map((route) => (route.includes('/') ? route : `${route}/`));
}

export function projectOf(unit: string): string | null {
  return unit === blogUnit ? null : 'shop';
}

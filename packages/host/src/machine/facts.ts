import { hostname, machine, networkInterfaces } from 'node:os';
import type { Machine } from '@muster/core/model/machine';
import { quadletGeneratorPaths } from '@muster/core/quadlet/generator';
import { version } from '@muster/core/runtime/version';
import { podmanVersionReader } from '@muster/systemd/podman/generator';
import { readFileIfPresent } from '../state-files/atomic-file.ts';
import { FactsError, readBootId } from './boot-id.ts';
import { readHaproxyVersion } from './haproxy.ts';
import { readMissingSandboxFeatures } from './sandbox-features.ts';

/** The properties that musterd reads from the system, without configuration and metadata. */
export type DetectedMachineInfo = Pick<
  Machine,
  'id' | 'bootId' | 'hostname' | 'address' | 'version'
> & {
  readonly architecture: string;
};

/**
 * @param configuredAddress - has precedence over the address of the default route; null if not set
 * @throws {FactsError}
 */
export async function detectMachineInfo(
  configuredAddress: string | null,
): Promise<DetectedMachineInfo> {
  return {
    id: await readMachineId(),
    bootId: await readBootId(),
    hostname: hostname(),
    address: await readMachineAddress(configuredAddress),
    version,
    architecture: architectureName(),
  };
}

/** For each kind of systemd manager, a function that returns the installed version of podman. */
export const podmanVersionReaders = {
  system: podmanVersionReader(quadletGeneratorPaths('system')),
  user: podmanVersionReader(quadletGeneratorPaths('user')),
};

/** Reads which optional features this machine offers to units: podman, HAProxy and confinement. */
export async function readMachineFeatures(manager: 'system' | 'user') {
  return {
    podman: await podmanVersionReaders[manager](),
    haproxy: await readHaproxyVersion(),
    ...(await readMissingSandboxFeatures(manager)),
  };
}

/** @param configured - has precedence over the address of the default route; null if not set */
export async function readMachineAddress(configured: string | null): Promise<string | null> {
  if (configured !== null) return configured;
  const routes = await readFileIfPresent('/proc/net/route');
  const name = routes === null ? null : defaultRouteInterface(routes);
  if (name === null) return null;
  const address = networkInterfaces()[name]?.find(({ family }) => family === 'IPv4');
  return address?.address ?? null;
}

async function readMachineId(): Promise<string> {
  const path = '/etc/machine-id';
  const text = await readFileIfPresent(path);
  if (text !== null) return parseMachineId(text, path);
  throw new FactsError(`${path} does not exist; systemd-machine-id-setup makes one`);
}

/** @throws {FactsError} if the text is not valid according to machine-id(5) */
export function parseMachineId(text: string, path: string): string {
  const id = text.trim();
  if (/^[0-9a-f]{32}$/.test(id) && !/^0+$/.test(id)) return id;
  const what = id === '' ? 'is empty' : `has ${JSON.stringify(id.slice(0, 40))}`;
  const remedy = 'systemd-machine-id-setup makes a right one';
  throw new FactsError(`${path} ${what} where 32 hexadecimal digits belong; ${remedy}`);
}

/**
 * Returns the network interface of the IPv4 default route, or null if there is none. Of several
 * routes, the one with the lowest metric counts.
 * @param routes - the contents of /proc/net/route
 */
export function defaultRouteInterface(routes: string): string | null {
  const isUp = 1;
  let best: { readonly name: string; readonly metric: number } | null = null;
  for (const line of routes.split('\n').slice(1)) {
    const [name, destination, , flags, , , metric, mask] = line.trim().split(/\s+/);
    if (name === undefined || destination !== '00000000' || mask !== '00000000') continue;
    if ((Number.parseInt(flags ?? '', 16) & isUp) === 0) continue;
    const candidate = { name, metric: Number(metric) };
    if (best === null || candidate.metric < best.metric) best = candidate;
  }
  return best?.name ?? null;
}

const architectureNames: readonly (readonly [RegExp, string])[] = [
  [/^x86_64$/, 'x86-64'],
  [/^i[3-6]86$/, 'x86'],
  [/^aarch64$/, 'arm64'],
  [/^arm(v\d.*l)?$/, 'arm'],
  [/^ppc64le$/, 'ppc64-le'],
];

/**
 * Returns systemd's name for the architecture, as in `ConditionArchitecture=`.
 * @param kernel - what `uname -m` prints. Node's other architectures need no translation.
 */
export function architectureName(kernel: string = machine()): string {
  return architectureNames.find(([pattern]) => pattern.test(kernel))?.[1] ?? kernel;
}

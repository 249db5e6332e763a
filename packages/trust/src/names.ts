/** The port of the API in clusters that `musterctl init` has made. */
export const apiPort = 7450;

/** These DNS names exist only in certificates. Nobody looks them up. */
export const internalDnsSuffix = 'muster.internal';
export const serverName = 'server.muster.internal';
export const sharedMachineTlsName = 'machine.muster.internal';

export function machineDnsName(id: string): string {
  return `${id}.${internalDnsSuffix}`;
}

export function serverUrl(address: string, port = apiPort): string {
  return `https://${address.includes(':') ? `[${address}]` : address}:${port}`;
}

/**
 * Returns a machine's etcd user, the `CN` of its certificate. etcd ignores revocations, so without
 * the generation a stolen certificate would work again once its machine has rejoined.
 */
export function etcdUserOf(holder: { readonly name: string; readonly generation: number }): string {
  return `${holder.name}.${holder.generation}`;
}

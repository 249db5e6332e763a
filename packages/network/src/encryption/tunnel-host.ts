import { createPrivateKey, createPublicKey, randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { isIP, isIPv6, SocketAddress } from 'node:net';
import { join } from 'node:path';
import type { TunnelPeer, TunnelStage } from '@muster/core/model/encryption';
import { messageOf, MusterError } from '@muster/core/runtime/errors';
import type { Config } from '@muster/host/config/config-model';
import { isOwnAddress } from '@muster/host/config/own-address';
import { readFileIfPresent, writeFileAtomically } from '@muster/host/state-files/atomic-file';
import { runProgram } from '@muster/systemd/programs/run-program';
import script from './tunnel.sh' with { type: 'text' };

export class TunnelError extends MusterError {
  readonly code = 'tunnel';
}

interface TunnelConfig {
  readonly stage: TunnelStage;
  readonly address: string;
  /** The other machines. */
  readonly peers: readonly TunnelPeer[];
  readonly hasContainers: boolean;
}

/** The parts of this machine that the tunnel reads and changes. */
export interface TunnelHost {
  /** Returns why this machine cannot have a tunnel, or null. It changes nothing. */
  check(): Promise<string | null>;
  /** Returns the public key, after creating the private one if it is missing or damaged. */
  ensureKey(): Promise<string>;
  /** Returns the result of `describe` after the change. */
  apply(config: TunnelConfig): Promise<string>;
  /** Returns a text that changes when somebody alters the interface, its routes or its rules. */
  describe(): Promise<string>;
  /** Removes the tunnel and the private key. Without a tunnel, it runs no program. */
  remove(): Promise<void>;
}

type Step = 'check' | 'apply' | 'describe' | 'remove';

/** wg refuses a whole configuration for one key that is not the canonical base64 of 32 bytes. */
const keyPattern = /^[A-Za-z\d+/]{42}[AEIMQUYcgkosw048]=$/;
/** These bytes turn a raw X25519 key into PKCS #8 (RFC 8410). */
const pkcs8Prefix = Buffer.from('302e020100300506032b656e04220420', 'hex');

/** Workers report their own keys and addresses, which end up in scripts for ip, nft and wg. */
export function isWellFormedPeer({ address, publicKey }: TunnelPeer): boolean {
  return isIP(address) !== 0 && !address.includes('%') && keyPattern.test(publicKey);
}

export function openTunnelHost(config: Pick<Config, 'state' | 'membership'>): TunnelHost {
  const keyFile = join(config.state, 'tunnel.key');
  return {
    check: () => runStep('check').then(() => null, messageOf),
    ensureKey: async () => {
      const saved = (await readFileIfPresent(keyFile))?.trim() ?? '';
      if (keyPattern.test(saved)) return publicKeyOf(saved);
      const created = randomBytes(32).toString('base64');
      await writeFileAtomically(keyFile, `${created}\n`, 0o600);
      return publicKeyOf(created);
    },
    apply: async ({ stage, address, peers, hasContainers }) => {
      // Such an etcd could be behind the tunnel, and a broken tunnel could then not be turned off.
      if (config.membership?.etcd)
        throw new TunnelError('encryption does not work with an external etcd');
      if (!(await isOwnAddress(address)))
        throw new TunnelError(`none of its interfaces has its address ${address}`);
      const containers = hasContainers ? 'containers' : 'no-containers';
      const lines = peers
        .filter(isWellFormedPeer)
        .map((peer) => `${canonical(peer.address)} ${peer.publicKey}\n`);
      return runStep('apply', [stage, canonical(address), keyFile, containers], lines);
    },
    describe: () => runStep('describe'),
    remove: async () => {
      if (!existsSync(keyFile) && !existsSync(join(config.state, 'tunnel.json'))) return;
      await runStep('remove');
      await rm(keyFile, { force: true });
    },
  };
}

function publicKeyOf(privateKey: string): string {
  const key = Buffer.concat([pkcs8Prefix, Buffer.from(privateKey, 'base64')]);
  const publicKey = createPublicKey(createPrivateKey({ key, format: 'der', type: 'pkcs8' }));
  return publicKey.export({ format: 'der', type: 'spki' }).subarray(-32).toString('base64');
}

/** The script compares addresses with those that ip prints. */
function canonical(address: string): string {
  return isIPv6(address) ? new SocketAddress({ address, family: 'ipv6' }).address : address;
}

async function runStep(step: Step, args: readonly string[] = [], input?: readonly string[]) {
  // Without --norc, bash reads ~/.bashrc if its input is a socket, as Node's pipes are.
  const command = ['bash', '--norc', '-c', script, 'tunnel', step, ...args];
  const { status, stdout, errorText } = await runProgram(command, { timeoutMs: 60_000, input });
  if (status === 0) return stdout;
  const [reason] = errorText.trim().split('\n');
  throw new TunnelError(reason?.slice(0, 200) || `the tunnel's step "${step}" has failed`);
}

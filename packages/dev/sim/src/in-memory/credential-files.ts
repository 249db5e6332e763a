import type { CredentialDiskStore } from '@muster/agent/credentials/local-credentials';

/** The credentials of a machine in memory. Values are texts. */
export class MemoryCredentialFiles implements CredentialDiskStore {
  /** /run/credstore, which a reboot has to clear. */
  readonly installed = new Map<string, string>();
  readonly kept = new Map<string, { text: string; revision: number }>();
  /** The names in /etc/credstore. */
  readonly ofHost = new Set<string>();
  /** The secrets of podman. `link`: musterd has made it. */
  readonly secrets = new Map<string, 'link' | 'other'>();
  /** The file system that is full, if any. */
  full: '/run' | '/var' | null = null;

  async list(): Promise<ReadonlyMap<string, number>> {
    const names = [...this.installed.keys(), ...this.kept.keys()];
    return new Map(names.map((name) => [name, this.kept.get(name)?.revision ?? 0]));
  }

  async install(name: string, value: Uint8Array): Promise<boolean> {
    if (this.full === '/run') throw new Error('no space left on device');
    this.installed.set(name, Buffer.from(value).toString());
    return true;
  }

  async keep(name: string, value: Uint8Array, revision: number): Promise<void> {
    if (this.full === '/var') throw new Error('no space left on device');
    this.kept.set(name, { text: Buffer.from(value).toString(), revision });
  }

  async restore(name: string): Promise<boolean> {
    const text = this.installed.get(name) ?? this.kept.get(name)?.text;
    if (text !== undefined) this.installed.set(name, text);
    return text !== undefined;
  }

  async hostHas(name: string): Promise<boolean> {
    return this.ofHost.has(name);
  }

  async podmanHas(name: string): Promise<boolean> {
    return this.secrets.get(name) === 'other';
  }

  async linkSecret(name: string): Promise<void> {
    if (!this.secrets.has(name)) this.secrets.set(name, 'link');
  }

  async remove(name: string): Promise<void> {
    if (this.secrets.get(name) === 'link') this.secrets.delete(name);
    this.installed.delete(name);
    this.kept.delete(name);
  }
}

import { isServing } from '@muster/core/status/condition';
import { createExplainer } from '../explain/explainer.ts';
import { MovingCluster } from './moving-cluster.ts';
import { PlannedCluster } from './planned-cluster.ts';

/** A service with a check and the credential `key`. The version `bad` fails its check. */
export function checked(version: string, fleet = '', service = ''): string {
  return `[Service]\nExecStart=/bin/${version}\nLoadCredential=key\n${service}\n[X-Fleet]\nCheck=tcp:80\n${fleet}\n`;
}

export function instancesOf(count: number): string[] {
  return Array.from({ length: count }, (_, i) => `web@${i + 1}.service`);
}

/** A cluster for tests of units with `Check=`. */
export class CheckedCluster extends MovingCluster {
  /** Units and machines whose copies are unhealthy, and the versions with which they are. */
  readonly sick = new Set(['bad']);

  constructor(machines = 3) {
    super(new PlannedCluster());
    for (let i = 1; i <= machines; i += 1) this.cluster.machine(`m${i}`);
    this.setKey();
    this.isUnhealthy = ({ unit, machine, credentialRevision }, text) =>
      [unit, machine, versionIn(text), `key ${credentialRevision}`].some((w) => this.sick.has(w));
  }

  run(names: readonly string[], text: string): this {
    for (const name of names) this.cluster.file(name, text);
    this.finish();
    this.started.length = 0;
    return this;
  }

  roll(names: readonly string[], text?: string, id = 'a'): this {
    for (const name of names) this.cluster.roll(name, text, id);
    return this;
  }

  /** Sets the credential anew. @returns the word for `sick` that makes this value a wrong one */
  setKey(): string {
    const modRevision = this.cluster.revision++;
    const key = { name: 'key', size: 1, origin: { by: 'kim' }, restartRevision: modRevision };
    this.cluster.credentials.set('key', { ...key, modRevision });
    return `key ${modRevision}`;
  }

  /** The number of copies that pass their check. */
  serving(): number {
    return [...this.cluster.states.values()].flatMap((of) => [...of.values()].filter(isServing))
      .length;
  }

  /** Like `finish`. @returns the fewest copies that have passed their check at a time */
  fewestServing(): number {
    let fewest = this.serving();
    this.finish(() => (fewest = Math.min(fewest, this.serving())));
    return fewest;
  }

  /** The version of each assignment, sorted. */
  versions(): string[] {
    const { assignments, files } = this.cluster;
    const copies = [...assignments.values()].flatMap((of) => [...of.values()]);
    return copies.map(({ hash }) => versionIn(files.get(hash) ?? '')).sort();
  }

  waiting(name: string): { readonly reason: string; readonly isStuck: boolean } | undefined {
    return createExplainer().waiting(this.cluster.snapshot(), [name]).get(name);
  }
}

function versionIn(text: string): string {
  return /ExecStart=\/bin\/(\S+)/.exec(text)?.[1] ?? '';
}

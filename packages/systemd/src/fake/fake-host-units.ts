import { HostUnitError } from '@muster/core/runtime/errors';
import { templateOf } from '@muster/core/unit-file/unit-name';

/** The units of the host, which muster must not touch. */
export class FakeHostUnits extends Map<string, 'fragment' | 'mask'> {
  /** Returns a sentence that says why muster cannot use this name. null: it can. */
  reason(name: string): string | null {
    const kind = this.get(name);
    if (kind === 'mask') return `${name} is masked on this machine by /etc/${name}`;
    if (kind === 'fragment') return `this machine has a unit ${name} of its own: /usr/${name}`;
    const template = templateOf(name);
    if (template === null || !this.has(template)) return null;
    return `this machine has the template of ${name} of its own: /usr/${template}`;
  }

  /** @throws {HostUnitError} */
  refuse(name: string): void {
    const template = templateOf(name);
    const isHosts = [name, template].some((n) => n !== null && this.has(n));
    if (isHosts)
      throw new HostUnitError(`this machine has a unit ${name} of its own: /usr/${name}`);
  }
}

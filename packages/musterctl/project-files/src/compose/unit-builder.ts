import { scryptSync } from 'node:crypto';
import { composeSecretName, maxCredentialBytes } from '@muster/core/model/credential';
import { optionValues } from '@muster/core/unit-file/parser';
import type { UnitFile } from '@muster/core/unit-file/parser';
import type { OptionWithLocation } from '../directory/merge-options.ts';
import type { ComposeProject } from './load-project.ts';
import { refuse, composeValueAtPath } from './values.ts';
import type { ComposeValue } from './values.ts';

/** Collects the options of one generated file, and the secrets that they name. */
export class UnitBuilder {
  readonly options: OptionWithLocation[] = [];
  readonly secrets = new Map<string, Uint8Array>();
  readonly project: ComposeProject;
  /** The name in the Compose file. */
  readonly name: string;
  readonly definition: ComposeValue;
  readonly #lines = new Set<string>();
  readonly #secretWords: string[] = [];

  constructor(project: ComposeProject, name: string, definition: ComposeValue) {
    this.project = project;
    this.name = name;
    this.definition = definition;
  }

  /** The stored file of this service, unless the service is new. */
  get deployed(): UnitFile | undefined {
    const { name, cluster } = this.project;
    const stem = `${name}-${this.name}`;
    return cluster.deployed?.get(`${stem}.service`) ?? cluster.deployed?.get(`${stem}@.service`);
  }

  /** A unit that 0.4.0 has stored lacks `Defaults=`. It keeps the old defaults, or it would restart. */
  get hasNewDefaults(): boolean {
    const { deployed } = this;
    // A job's runs outlast its unit, and a new line would repeat it.
    if (this.get('x-muster', 'Once')) return false;
    return !deployed || optionValues(deployed, 'X-Compose', 'Defaults').length > 0;
  }

  get(...keys: string[]): ComposeValue | undefined {
    return composeValueAtPath(this.definition, ...keys);
  }

  /** Every option passes through here, so that no value can begin or swallow another line. */
  add(source: ComposeValue, section: string, options: Record<string, string | number>): void {
    for (const [name, written] of Object.entries(options)) {
      const value = String(written).trim();
      if (/[\p{Cc}\u2028\u2029]|\\$/u.test(value))
        refuse(source, 'remove the line break, control character or final backslash of this value');
      // Merged files may repeat an item of a list, which podman would refuse.
      const key = `${section} ${name}=${value}`;
      if (this.#lines.has(key)) continue;
      this.#lines.add(key);
      this.options.push({ section, name, value, path: source.path, line: source.line });
    }
  }

  /** Adds an option of `[X-Fleet]`, unless the service's `x-muster` has it. */
  addDefault(source: ComposeValue, name: string, value: string | number): void {
    if (this.get('x-muster', name) === undefined) this.add(source, 'X-Fleet', { [name]: value });
  }

  addFlag(source: ComposeValue, flag: string, value: string): void {
    this.add(source, 'Container', { PodmanArgs: quoteWord(`--${flag}=${value}`) });
  }

  /**
   * Adds a secret and returns its name. The name depends on the value, so a new value is a change
   * of the unit. The hash is slow, because readers see the name and could try out passwords.
   */
  addSecret(source: ComposeValue, content: string | Uint8Array): string {
    const [owner, value] = [`${this.project.name}-${this.name}`, Buffer.from(content)];
    if (value.length > maxCredentialBytes) refuse(source, 'a secret can have 1 MiB: divide it');
    // scrypt pads a short input with zeros, so the salt has the length.
    const hash = scryptSync(value, `${owner} ${value.length}`, 6).toString('hex');
    const name = composeSecretName(owner, hash);
    this.secrets.set(name, value);
    return name;
  }

  /** Returns a variable that systemd replaces with this text when it starts podman. */
  hide(text: string): string {
    const name = `COMPOSE_ARGUMENT_${this.#secretWords.length + 1}`;
    this.#secretWords.push(`${name}="${text.replace(/["\\$`]/g, '\\$&')}"\n`);
    return `\${${name}}`;
  }

  /** Adds the secret with the texts of `hide`. */
  addHiddenTexts(): void {
    if (this.#secretWords.length === 0) return;
    const secret = this.addSecret(this.definition, this.#secretWords.join(''));
    this.add(this.definition, 'Service', { EnvironmentFile: `/run/credstore/${secret}` });
  }
}

/** Keeps systemd from expanding specifiers and variables in a command. */
export function escapeExpansions(text: string): string {
  return text.replace(/[%$]/g, '$&$&');
}

/** Like `JSON.stringify`, but it leaves no control character or line separator. */
export function oneLineJson(value: unknown): string {
  return JSON.stringify(value).replace(
    /[\p{Cc}\u2028\u2029]/gu,
    (sign) => `\\u${sign.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
}

/** Quotes one word of a command. JSON's escapes are a subset of those of systemd and Quadlet. */
export function quoteWord(text: string): string {
  return /^[\w@+=:,./-]+$/.test(text) ? text : escapeExpansions(oneLineJson(text));
}

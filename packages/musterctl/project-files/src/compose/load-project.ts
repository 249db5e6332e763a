import { isAbsolute, join } from 'node:path';
import { tryOrNull } from '@muster/core/runtime/errors';
import { encryptionToolOf } from '@muster/core/unit-file/encrypted-variables';
import type { UnitFile } from '@muster/core/unit-file/parser';
import type { FileSystemReader } from '../directory/file-tree.ts';
import { readTextOrReport } from '../directory/read-text.ts';
import { maxFileBytes } from '../disk/read-file.ts';
import type { ComposeLayer } from './find-layers.ts';
import { ComposeFileLoader } from './load-file.ts';
import { mergeValues } from './merge-values.ts';
import {
  ComposeFindings,
  entriesOf,
  itemsOf,
  nameOf,
  textOf,
  composeValueAtPath,
} from './values.ts';
import type { ComposeValue } from './values.ts';
import { parseEnvFile, reportUnsetVariables } from './variables.ts';

/** The facts about a project that only the cluster has. Without them, the project counts as new. */
export interface ComposeClusterFacts {
  /** The stored files of the project's units, by their names without an environment's prefix. */
  readonly deployed?: ReadonlyMap<string, UnitFile>;
  /** The paths that the image of each service declares as `VOLUME`, by the service's name. */
  readonly imageVolumes?: ReadonlyMap<string, readonly string[]>;
  /** Whether the deployed units have all of the project's values already. */
  readonly hasSameSecrets?: boolean;
}

export interface ComposeInputs extends ComposeClusterFacts {
  readonly tree: FileSystemReader;
  readonly environment: Readonly<Record<string, string | undefined>>;
  readonly force?: boolean;
  readonly profile?: readonly string[];
}

const maxServices = 200;

/** The Compose files of all layers, with their variables replaced, merged into one. */
export class ComposeProject {
  readonly findings = new ComposeFindings();
  readonly name: string;
  readonly tree: FileSystemReader;
  readonly cluster: ComposeClusterFacts;
  /** The folder of the first layer, where the relative paths of all files begin. */
  readonly folder: string;
  readonly top: ComposeValue;
  /** The services of the active profiles. */
  readonly services = new Map<string, ComposeValue>();
  /** The active profiles, with those that `*` stands for. */
  readonly profiles = new Set<string>();
  /** Whether each variable and optional env file that was asked for exists. */
  readonly inputs = new Map<string, boolean>();
  /** All variables that were looked up, also by `.env` itself. */
  readonly variableNames = new Set<string>();
  readonly #environment: ReadonlyMap<string, string | undefined>;
  readonly #acceptsEncrypted: boolean;
  readonly #dotEnv = new Map<string, ComposeValue>();

  constructor(name: string, layers: readonly ComposeLayer[], inputs: ComposeInputs) {
    this.name = name;
    this.tree = inputs.tree;
    this.cluster = inputs;
    this.#acceptsEncrypted = inputs.force === true || inputs.hasSameSecrets === true;
    this.folder = layers[0]?.folder ?? '.';
    this.#environment = new Map(
      Object.entries({ ...inputs.environment, COMPOSE_PROJECT_NAME: name }),
    );
    for (const path of new Set(layers.flatMap(({ dotEnv }) => dotEnv ?? []))) {
      // `sops exec-env` and `dotenvx run` override the file with the decrypted values.
      const file = this.readEnvFile(path, (each) => !this.#environment.has(each));
      const values = parseEnvFile(file, (each) => this.#variable(each), this.findings);
      for (const [key, value] of values) this.#dotEnv.set(key, value);
    }
    const files = layers.flatMap((layer) => layer.files);
    let top: ComposeValue = { path: files[0] ?? this.folder, line: 1, entries: new Map() };
    const loader = new ComposeFileLoader(this);
    this.findings.each(files, (path) => {
      top = mergeValues(top, loader.load(path), '');
    });
    this.top = top;
    this.findings.attempt(() => this.#selectServices(inputs.profile ?? []));
    const definitions = ['volumes', 'networks', 'secrets', 'configs'].flatMap(
      (key) => composeValueAtPath(top, key) ?? [],
    );
    for (const value of [...this.services.values(), ...definitions])
      reportUnsetVariables(value, this.findings);
  }

  readonly lookup = (name: string): string | undefined => {
    const value = this.#variable(name);
    // CI services pass a missing secret as an empty variable.
    this.inputs.set(name, Boolean(value));
    return value;
  };

  read(path: string): { path: string; text: string } {
    const text = readTextOrReport(this.tree, path, this.findings.report) ?? '';
    return { path, text: text.replace(/\r\n?/g, '\n') };
  }

  /** Like `read`, but reports a file that is still encrypted. */
  readEnvFile(path: string, isUsed?: (name: string) => boolean): { path: string; text: string } {
    const tool = tryOrNull(() => encryptionToolOf(this.tree.read(path, maxFileBytes), isUsed));
    if (tool !== null) {
      const place = { path, line: 1 };
      const problem = `it is still encrypted with ${tool}: decrypt it`;
      if (this.#acceptsEncrypted) this.findings.warn(place, problem);
      else this.findings.refuse(place, `${problem}, or apply it with --force`);
    }
    return this.read(path);
  }

  resolve(path: string): string {
    return isAbsolute(path) ? path : join(this.folder, path);
  }

  exists(path: string): boolean {
    const folder = join(path, '..');
    const entries = tryOrNull(() => this.tree.list(folder)) ?? [];
    return entries.some(({ name }) => join(folder, name) === path);
  }

  #variable(name: string): string | undefined {
    this.variableNames.add(name);
    return this.#environment.get(name) ?? this.#dotEnv.get(name)?.text;
  }

  #selectServices(given: readonly string[]): void {
    const { findings, top } = this;
    const keys = ['services', 'name', 'version', 'volumes', 'networks', 'secrets', 'configs'];
    const all = entriesOf(findings.fields(top, keys)['services']);
    if (all.size > maxServices)
      return findings.refuse(top, `it has more than ${maxServices} services: divide it`);
    const named = given.length > 0 ? given : (this.lookup('COMPOSE_PROFILES')?.split(',') ?? []);
    const active = named.map((each) => each.trim()).filter((each) => each !== '');
    for (const each of active) if (each !== '*') this.profiles.add(each);
    findings.each(all, ([name, service]) => {
      const own = itemsOf(composeValueAtPath(service, 'profiles')).map(textOf);
      if (active.includes('*')) for (const each of own) this.profiles.add(each);
      if (own.length === 0 || own.some((each) => this.profiles.has(each)))
        this.services.set(nameOf(service, name), service);
    });
    if (this.services.size === 0 && findings.problems.size === 0)
      findings.refuse(top, 'it has no service: add one under "services", or say --profile NAME');
  }
}

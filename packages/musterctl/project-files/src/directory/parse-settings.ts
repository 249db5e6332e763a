import type * as Yaml from 'yaml';
import { maxProjectUnits, projectNamePattern } from '@muster/core/model/project';
import { desiredStates } from '@muster/core/model/unit';
import type { DesiredState } from '@muster/core/model/unit';
import { yamlAliasTargets, yamlLimitProblem } from '@muster/core/text/yaml-limits';
import { parseSystemdBoolean } from '@muster/core/unit-file/parser';
import { maxUnitsPerRequest } from '@muster/core/unit-file/size-limits';
import { checkUnitName, parseUnitName } from '@muster/core/unit-file/unit-name';
import { loadYaml } from './load-yaml.cjs';
import { readBuildSettings, readImageSettings } from './build-settings.ts';
import type { BuildSettings, ImageSettings, YamlValue } from './build-settings.ts';
import { fullUnitName } from './file-names.ts';
import { DirectorySizeError } from './problems.ts';
import type { FileLocation, ProblemCallback } from './problems.ts';

/** The settings of one muster.yaml. */
export interface ProjectSettings {
  readonly project: string | null;
  readonly environment?: string;
  readonly build?: BuildSettings;
  readonly images?: ImageSettings | 'local';
  readonly together?: { readonly isOn: boolean; readonly path: string };
  readonly units: ReadonlyMap<string, MusterYamlUnitEntry>;
}

/** The entry of one unit in muster.yaml. It sets either a desired state or instances. */
export interface MusterYamlUnitEntry {
  readonly place: FileLocation;
  readonly desiredState?: DesiredState;
  /** The full names of a template's instances. */
  readonly instances?: readonly string[];
}

/** Without dashes, the prefixes of two environments cannot give the same name. */
export const environmentNamePattern = /^[a-z][a-z0-9]{0,19}$/;
export const environmentNameRule = 'up to 20 of a-z and 0-9, beginning with a letter';

const nameRules = {
  project: [projectNamePattern, 'a project has 1 to 63 of the characters a-z, 0-9 and -'],
  environment: [environmentNamePattern, `an environment has ${environmentNameRule}`],
} as const;

/** Limits the size of muster.yaml. An entry such as `web@: 3` counts as three words. */
const maxWords = 150_000;

/** Parses a muster.yaml. Invalid entries are reported and skipped. @throws {DirectorySizeError} */
export function parseProjectSettings(
  path: string,
  text: string,
  report: ProblemCallback,
): ProjectSettings {
  const yaml = loadYaml();
  const unified = text.replace(/\r\n?/g, '\n');
  const excess = yamlLimitProblem(yaml, unified, maxWords);
  if (excess !== null) throw new DirectorySizeError(path, excess);
  return new SettingsParser(yaml, { path, text: unified }, report).parse();
}

class SettingsParser {
  readonly #yaml: ReturnType<typeof loadYaml>;
  readonly #path: string;
  readonly #report: ProblemCallback;
  readonly #lines: Yaml.LineCounter;
  readonly #document: Yaml.Document;
  readonly #aliases: ReadonlyMap<unknown, Yaml.Node>;
  #instanceCount = 0;

  constructor(
    yaml: ReturnType<typeof loadYaml>,
    file: { path: string; text: string },
    report: ProblemCallback,
  ) {
    this.#yaml = yaml;
    this.#path = file.path;
    this.#report = report;
    this.#lines = new yaml.LineCounter();
    this.#document = yaml.parseDocument(file.text, {
      // All values stay text, so that the instances 01 and 1.10 keep their names.
      schema: 'failsafe',
      // The library's duplicate check is quadratic, and misses that `web` equals `web.service`.
      uniqueKeys: false,
      prettyErrors: false,
      lineCounter: this.#lines,
    });
    this.#aliases = yamlAliasTargets<Yaml.Document, Yaml.Node>(yaml, this.#document);
  }

  parse(): ProjectSettings {
    let project: string | null = null;
    let environment: string | null = null;
    let build: BuildSettings | null = null;
    let images: ImageSettings | 'local' | null = null;
    let together: boolean | null = null;
    let units = new Map<string, MusterYamlUnitEntry>();
    const [error] = this.#document.errors;
    if (error !== undefined) {
      const reason = error.code === 'MULTIPLE_DOCS' ? 'a second document begins' : error.message;
      this.#refuse(this.#placeAt(error.pos[0]), `it is not valid YAML: ${reason}`);
      return { project, units };
    }
    for (const { key, value, place } of this.#pairs(this.#document.contents, 'project: shop')) {
      if (key === 'project') project = this.#name(value, place, key);
      else if (key === 'environment') environment = this.#name(value, place, key);
      else if (key === 'units') units = this.#units(value);
      else if (key === 'build') build = this.#build(value, place);
      else if (key === 'images') images = this.#images(value, place);
      else if (key === 'together') together = this.#together(value, place);
      else
        this.#refuse(
          place,
          `the key "${key}" is unknown: there are only project, environment, units, build, images and together`,
        );
    }
    return {
      project,
      units,
      ...(environment !== null && { environment }),
      ...(build && { build }),
      ...(images && { images }),
      ...(together !== null && { together: { isOn: together, path: this.#path } }),
    };
  }

  #together(node: unknown, place: FileLocation): boolean | null {
    const value = parseSystemdBoolean(this.#text(node) ?? '');
    return value ?? this.#refuse(place, 'together can be yes or no');
  }

  #build(node: unknown, place: FileLocation): BuildSettings | null {
    const values = this.#values(node) ?? new Map([['command', this.#value(node, place)]]);
    return readBuildSettings(values, place, this.#report);
  }

  #images(node: unknown, place: FileLocation): ImageSettings | 'local' | null {
    if (this.#text(node) === 'local') return 'local';
    const values = this.#text(node) === 'cluster' ? new Map() : this.#values(node);
    if (values !== null) return readImageSettings(values, place, this.#report);
    return this.#refuse(
      place,
      'images says where Image=build: is built: write cluster, local, or keys such as "variables: [NPM_TOKEN]" below it',
    );
  }

  /** Returns null if the node is no mapping. */
  #values(node: unknown): Map<string, YamlValue> | null {
    if (!this.#yaml.isMap(node)) return null;
    const pairs = [...this.#pairs(node, 'memory: 1G')];
    return new Map(pairs.map(({ key, value, place }) => [key, this.#value(value, place)]));
  }

  #value(node: unknown, place: FileLocation): YamlValue {
    if (!this.#yaml.isSeq(node)) return { place, text: this.#text(node) };
    const items = node.items.map((item) => ({
      place: this.#placeOf(item),
      text: this.#text(this.#resolve(item)),
    }));
    return { place, text: null, items };
  }

  #name(value: unknown, place: FileLocation, key: keyof typeof nameRules): string | null {
    const [pattern, rule] = nameRules[key];
    const name = this.#text(value) ?? '';
    return pattern.test(name) ? name : this.#refuse(place, `the name of ${rule}`);
  }

  #units(node: unknown): Map<string, MusterYamlUnitEntry> {
    const units = new Map<string, MusterYamlUnitEntry>();
    for (const { key, value, place } of this.#pairs(node, 'web@: 3', fullUnitName)) {
      const setting = this.#unit(key, value, place);
      if (setting !== null) units.set(key, setting);
    }
    return units;
  }

  #unit(name: string, value: unknown, place: FileLocation): MusterYamlUnitEntry | null {
    const nameProblem = checkUnitName(name);
    if (nameProblem !== null) return this.#refuse(place, `${name}: ${nameProblem}`);
    const text = this.#text(value) ?? '';
    const desiredState = desiredStates.find((state) => state === text);
    const { isTemplate, prefix, type } = parseUnitName(name);
    if (!isTemplate) {
      if (desiredState !== undefined) return { place, desiredState };
      const isCount = /^\d+$/.test(text) || this.#yaml.isSeq(value);
      const hint = isCount ? `: only a template such as ${prefix}@.${type} has instances` : '';
      return this.#refuse(place, `${name} can be launched, loaded or inactive${hint}`);
    }
    if (desiredState !== undefined && desiredState !== 'launched') return { place, desiredState };
    const nameOf = (instance: string | number): string => `${prefix}@${instance}.${type}`;
    if (this.#yaml.isSeq(value)) return { place, instances: this.#instances(value.items, nameOf) };
    if (!/^\d+$/.test(text) || Number(text) > maxProjectUnits) {
      return this.#refuse(
        place,
        `the template ${name} takes a number of instances from 0 to ${maxProjectUnits}, a list such as [blue, green], loaded or inactive`,
      );
    }
    this.#countInstances(Number(text));
    return { place, instances: Array.from({ length: Number(text) }, (_, i) => nameOf(i + 1)) };
  }

  #countInstances(more: number): void {
    this.#instanceCount += more;
    if (this.#instanceCount <= maxUnitsPerRequest) return;
    throw new DirectorySizeError(
      this.#path,
      `it asks for more than ${maxUnitsPerRequest} instances`,
    );
  }

  #instances(items: readonly unknown[], nameOf: (instance: string) => string): string[] {
    this.#countInstances(items.length);
    const names = new Set<string>();
    for (const item of items) {
      const instance = this.#text(this.#resolve(item)) ?? '';
      const name = nameOf(instance);
      const problem = names.has(name) ? 'it is in the list twice' : checkUnitName(name);
      if (instance === '')
        this.#refuse(this.#placeOf(item), 'an instance needs a name, such as blue');
      else if (problem !== null) this.#refuse(this.#placeOf(item), `${name}: ${problem}`);
      else names.add(name);
    }
    return [...names];
  }

  /** Yields the entries of a mapping, each key once. */
  *#pairs(
    node: unknown,
    example: string,
    normalize = (key: string) => key,
  ): Generator<{ key: string; value: unknown; place: FileLocation }> {
    if (node === null || ['', '~', 'null'].some((nothing) => nothing === this.#text(node))) return;
    if (!this.#yaml.isMap(node)) {
      this.#refuse(this.#placeOf(node), `lines such as "${example}" are expected here`);
      return;
    }
    const seen = new Map<string, FileLocation>();
    for (const pair of node.items) {
      const key = normalize(this.#text(pair.key) ?? '');
      const place = this.#placeOf(pair.key);
      const before = seen.get(key);
      seen.set(key, place);
      if (before === undefined) yield { key, value: this.#resolve(pair.value), place };
      else this.#refuse(place, `${key} is in line ${before.line} already`);
    }
  }

  #resolve(node: unknown): unknown {
    return this.#aliases.get(node) ?? node;
  }

  #text(node: unknown): string | null {
    return this.#yaml.isScalar(node) && typeof node.value === 'string' ? node.value : null;
  }

  #placeOf(node: unknown): FileLocation {
    return this.#placeAt(this.#yaml.isNode(node) ? (node.range?.[0] ?? 0) : 0);
  }

  #placeAt(offset: number): FileLocation {
    return { path: this.#path, line: this.#lines.linePos(offset).line };
  }

  #refuse(place: FileLocation, message: string): null {
    this.#report({ kind: 'invalid', ...place, message });
    return null;
  }
}

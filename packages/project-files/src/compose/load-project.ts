import { isAbsolute, join } from 'node:path';
import { tryOrNull } from '@muster/core';
import type { FileSystemReader } from '../directory/file-tree.ts';
import { readTextOrReport } from '../directory/read-text.ts';
import type { ComposeLayer } from './find-layers.ts';
import { parseComposeYaml } from './parse-yaml.ts';
import {
  ComposeFindings,
  entriesOf,
  isNull,
  itemsOf,
  nameOf,
  textOf,
  composeValueAtPath,
} from './values.ts';
import type { ComposeValue } from './values.ts';
import { interpolate, parseEnvFile } from './variables.ts';

export interface ComposeInputs {
  readonly tree: FileSystemReader;
  readonly environment: Readonly<Record<string, string | undefined>>;
  readonly profile?: readonly string[];
}

const maxServices = 200;

/** The Compose files of all layers, with their variables replaced, merged into one. */
export class ComposeProject {
  readonly findings = new ComposeFindings();
  readonly name: string;
  readonly tree: FileSystemReader;
  /** The folder of the first layer, where the relative paths of all files begin. */
  readonly folder: string;
  readonly top: ComposeValue;
  /** The services of the active profiles. */
  readonly services = new Map<string, ComposeValue>();
  /** Whether each variable and optional env file that was asked for exists. */
  readonly inputs = new Map<string, boolean>();
  readonly #environment: ReadonlyMap<string, string | undefined>;
  readonly #dotEnv = new Map<string, ComposeValue>();

  constructor(name: string, layers: readonly ComposeLayer[], inputs: ComposeInputs) {
    this.name = name;
    this.tree = inputs.tree;
    this.folder = layers[0]?.folder ?? '.';
    this.#environment = new Map(
      Object.entries({ ...inputs.environment, COMPOSE_PROJECT_NAME: name }),
    );
    for (const path of new Set(layers.flatMap(({ dotEnv }) => dotEnv ?? []))) {
      const values = parseEnvFile(this.read(path), (each) => this.#variable(each), this.findings);
      for (const [key, value] of values) this.#dotEnv.set(key, value);
    }
    const files = layers.flatMap((layer) => layer.files);
    let top: ComposeValue = { path: files[0] ?? this.folder, line: 1, entries: new Map() };
    this.findings.each(files, (path) => {
      const parsed = parseComposeYaml(this.read(path), (text) => interpolate(text, this.lookup));
      top = merge(top, { ...parsed, entries: entriesOf(parsed) }, '');
    });
    this.top = top;
    this.findings.attempt(() => this.#selectServices(inputs.profile ?? []));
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

  resolve(path: string): string {
    return isAbsolute(path) ? path : join(this.folder, path);
  }

  exists(path: string): boolean {
    const folder = join(path, '..');
    const entries = tryOrNull(() => this.tree.list(folder)) ?? [];
    return entries.some(({ name }) => join(folder, name) === path);
  }

  #variable(name: string): string | undefined {
    return this.#environment.get(name) ?? this.#dotEnv.get(name)?.text;
  }

  #selectServices(given: readonly string[]): void {
    const { findings, top } = this;
    const keys = ['services', 'name', 'version', 'volumes', 'networks', 'secrets', 'configs'];
    const all = entriesOf(findings.fields(top, keys)['services']);
    if (all.size > maxServices)
      return findings.refuse(top, `it has more than ${maxServices} services: divide it`);
    const active = given.length > 0 ? given : (this.lookup('COMPOSE_PROFILES')?.split(',') ?? []);
    findings.each(all, ([name, service]) => {
      const own = itemsOf(composeValueAtPath(service, 'profiles')).map(textOf);
      if (own.length === 0 || active.some((each) => each === '*' || own.includes(each.trim())))
        this.services.set(nameOf(service, name), service);
    });
    if (this.services.size === 0 && findings.problems.size === 0)
      findings.refuse(top, 'it has no service: add one under "services", or say --profile NAME');
  }
}

const assignmentList =
  /^\/services\/[^/]+\/(?:environment|(?:build\/)?labels|sysctls|build\/args)$/;
const nameList = /^\/services\/[^/]+\/(?:depends_on|networks)$/;
const scalarOrList = /^\/services\/[^/]+\/(?:env_file|dns|dns_search|tmpfs)$/;
const replacedList = /^\/services\/[^/]+\/(?:command|entrypoint|healthcheck\/test|x-muster\/.*)$/;

/** Gives a value that has several spellings the one in which it can be merged. */
function normalize(value: ComposeValue, where: string): ComposeValue {
  const { path, line, items, text } = value;
  if (text !== undefined && scalarOrList.test(where)) return { path, line, items: [value] };
  if (text !== undefined && /^\/services\/[^/]+\/build$/.test(where))
    return { path, line, entries: new Map([['context', value]]) };
  if (items === undefined || !(assignmentList.test(where) || nameList.test(where))) return value;
  const entries = items.map((item): [string, ComposeValue] => {
    const [, key = '', rest] = /^([^=]*)(?:=(.*))?$/s.exec(item.text ?? textOf(item)) ?? [];
    const place = { path: item.path, line: item.line };
    return [key, (rest ?? item.problem) === undefined ? place : { ...item, text: rest ?? '' }];
  });
  return { path, line, entries: new Map(entries) };
}

/** Merges the value of a later file into that of the earlier ones. */
function merge(earlier: ComposeValue | undefined, written: ComposeValue, where: string) {
  const base = written.tag === '!override' || replacedList.test(where) ? undefined : earlier;
  const later = normalize(written, where);
  if (isNull(later)) return base !== undefined && base.text === undefined ? base : later;
  if (later.items !== undefined)
    return { ...later, items: [...(base?.items ?? []), ...later.items] };
  if (later.entries === undefined) return later;
  const entries = new Map<string, ComposeValue>(base?.entries);
  for (const [key, value] of later.entries) {
    if (value.tag === '!reset') entries.delete(key);
    else entries.set(key, merge(entries.get(key), value, `${where}/${key}`));
  }
  const { path, line } = base ?? later;
  return { path, line, entries };
}

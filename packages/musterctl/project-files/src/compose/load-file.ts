import { dirname, isAbsolute, join, relative } from 'node:path';
import { mergeValues } from './merge-values.ts';
import { parseComposeYaml } from './parse-yaml.ts';
import { composeValueAtPath, entriesOf, itemsOf, refuse, textOf } from './values.ts';
import type { ComposeFindings, ComposeValue } from './values.ts';
import { interpolate, parseEnvFile } from './variables.ts';
import type { Lookup } from './variables.ts';

/** The folder in which a file's relative paths begin, and the source of its variables. */
interface Scope {
  readonly folder: string;
  readonly lookup: Lookup;
}

interface ProjectFiles extends Scope {
  readonly findings: ComposeFindings;
  readonly inputs: Map<string, boolean>;
  read(path: string): { path: string; text: string };
  readEnvFile(path: string): { path: string; text: string };
  exists(path: string): boolean;
}

const maxDepth = 20;
const maxIncludes = 200;
const includedKinds = ['services', 'volumes', 'networks', 'secrets', 'configs'];

/** Parses Compose files, and resolves `extends` and `include`. Paths then begin at the project's folder. */
export class ComposeFileLoader {
  readonly #project: ProjectFiles;
  #includes = 0;

  constructor(project: ProjectFiles) {
    this.#project = project;
  }

  /** @throws {ComposeError} */
  load(path: string, scope: Scope = this.#project): ComposeValue {
    const top = this.#parse(path, scope);
    const entries = new Map(entriesOf(top));
    const services = composeValueAtPath(top, 'services');
    if (services) {
      const extended = mapEntries(services, (service) => this.#extend(service, top, scope, 0));
      entries.set('services', extended);
    }
    entries.delete('include');
    for (const item of itemsOf(composeValueAtPath(top, 'include')))
      addIncluded(entries, this.#include(item, scope));
    return { ...top, entries };
  }

  #parse(path: string, { folder, lookup }: Scope): ComposeValue {
    const top = parseComposeYaml(this.#project.read(path), (text) => interpolate(text, lookup));
    const prefix = relative(this.#project.folder, folder);
    return prefix === '' ? top : withPathsBelow(prefix, top, '');
  }

  #extend(service: ComposeValue, top: ComposeValue, scope: Scope, depth: number): ComposeValue {
    const link = composeValueAtPath(service, 'extends');
    if (!link) return service;
    if (depth > maxDepth) refuse(link, 'these services extend each other: remove one "extends"');
    const long = link.entries && this.#project.findings.fields(link, ['service', 'file']);
    if (long && !long.service) refuse(link, '"extends" needs "service"');
    const name = textOf(long?.service ?? link);
    const path = long?.file && this.#existingPath(long.file, scope);
    const baseScope = path ? { folder: dirname(path), lookup: scope.lookup } : scope;
    const baseTop = path ? this.#parse(path, baseScope) : top;
    const base = composeValueAtPath(baseTop, 'services', name);
    if (!base) refuse(link, `${baseTop.path} has no service ${name}: correct the name`);
    const where = '/services/extended';
    const inherited = mergeValues(
      undefined,
      this.#extend(base, baseTop, baseScope, depth + 1),
      where,
    );
    const entries = new Map(mergeValues(inherited, service, where).entries);
    entries.delete('extends');
    return { ...service, entries };
  }

  #include(item: ComposeValue, outer: Scope): ComposeValue {
    const project = this.#project;
    this.#includes += 1;
    if (this.#includes > maxIncludes)
      refuse(
        item,
        `files include each other, or more than ${maxIncludes} others: remove this line`,
      );
    const long =
      item.entries && project.findings.fields(item, ['path', 'project_directory', 'env_file']);
    const pathsIn = (list: ComposeValue | undefined): string[] =>
      itemsOf(list).map((each) => this.#existingPath(each, outer));
    const paths = pathsIn(long ? long.path : item);
    if (paths[0] === undefined) refuse(item, '"include" needs "path"');
    const folder = long?.project_directory
      ? pathIn(outer, long.project_directory)
      : dirname(paths[0]);
    const envFiles = long?.env_file
      ? pathsIn(long.env_file)
      : [join(folder, '.env')].filter((path) => project.exists(path));
    const defaults = new Map(
      envFiles.flatMap((path) => [
        ...parseEnvFile(project.readEnvFile(path), outer.lookup, project.findings),
      ]),
    );
    const lookup: Lookup = (name) => {
      const value = outer.lookup(name) ?? defaults.get(name)?.text;
      project.inputs.set(`${name} for ${relative(project.folder, paths[0] ?? '')}`, Boolean(value));
      return value;
    };
    let top: ComposeValue = { path: paths[0], line: 1 };
    for (const path of paths) top = mergeValues(top, this.load(path, { folder, lookup }), '');
    return withInheritedVariables(top, lookup, '');
  }

  #existingPath(value: ComposeValue, scope: Scope): string {
    const path = pathIn(scope, value);
    if (!this.#project.exists(path)) refuse(value, `${path} does not exist: name a local file`);
    return path;
  }
}

function pathIn({ folder }: Scope, value: ComposeValue): string {
  const path = textOf(value);
  return isAbsolute(path) ? path : join(folder, path);
}

function mapEntries(
  value: ComposeValue,
  map: (entry: ComposeValue, key: string) => ComposeValue,
): ComposeValue {
  const entries = [...entriesOf(value)].map(([key, entry]) => [key, map(entry, key)] as const);
  return { ...value, entries: new Map(entries) };
}

/** Several files may declare the same volume or network, but only with the same settings. */
function addIncluded(top: Map<string, ComposeValue>, included: ComposeValue): void {
  for (const kind of includedKinds) {
    const added = composeValueAtPath(included, kind);
    if (!added) continue;
    const entries = new Map(entriesOf(top.get(kind)));
    for (const [name, value] of entriesOf(added)) {
      const first = entries.getOrInsertComputed(name, () => value);
      if (JSON.stringify(contentOf(first)) !== JSON.stringify(contentOf(value)))
        refuse(value, `${first.path} also defines ${name}: rename one, or use an override file`);
    }
    top.set(kind, { ...added, entries });
  }
}

function contentOf({ text, items, entries = new Map() }: ComposeValue): unknown {
  return text ?? items?.map(contentOf) ?? [...entries].map(([key, each]) => [key, contentOf(each)]);
}

/** Fills in the variables that `environment` only names, since the project's own files may lack them. */
function withInheritedVariables(value: ComposeValue, lookup: Lookup, where: string): ComposeValue {
  if (value.entries)
    return mapEntries(value, (entry, key) =>
      withInheritedVariables(entry, lookup, `${where}/${key}`),
    );
  const name = /^\/services\/[^/]+\/(?:environment|build\/args)\/(.+)/.exec(where)?.[1];
  const text = name !== undefined && value.text === undefined ? lookup(name) : undefined;
  return text === undefined ? value : { ...value, text, isSecret: true };
}

const pathKey =
  /^\/(?:services\/[^/]+\/(?:build(?:\/context)?|env_file(?:\/path)?|volumes\/bind\/source)|(?:secrets|configs)\/[^/]+\/file)$/;

/** Puts a folder before the relative paths of a file. `where` has the keys that lead to the value. */
function withPathsBelow(folder: string, value: ComposeValue, where: string): ComposeValue {
  const { text = '', items, entries } = value;
  const isMount = /^\/services\/[^/]+\/volumes$/.test(where);
  if (items) return { ...value, items: items.map((item) => withPathsBelow(folder, item, where)) };
  if (entries) {
    const inner = isMount ? `${where}/${entries.get('type')?.text}` : where;
    const all = new Map(entries);
    if (/^\/services\/[^/]+\/build$/.test(where) && !all.has('context'))
      all.set('context', { path: value.path, line: value.line, text: '.' });
    return mapEntries({ ...value, entries: all }, (entry, key) =>
      withPathsBelow(folder, entry, `${inner}/${key}`),
    );
  }
  const isRelative = isMount
    ? text.startsWith('.')
    : pathKey.test(where) && /^(?![/~]|\w+:\/\/|git@)./.test(text);
  return isRelative ? { ...value, text: `./${folder}/${text}` } : value;
}

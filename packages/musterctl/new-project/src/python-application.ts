import { existsSync, readdirSync } from 'node:fs';
import { posix } from 'node:path';
import { readIfPresent } from './application-files.ts';
import { fieldOf, readToml, stringsOf } from './parse-files.ts';
import type { SourceFile } from './source-files.ts';

/** The object that a server of WSGI or ASGI runs. */
export interface PythonApplication {
  readonly module: string;
  readonly name: string;
  readonly isFactory: boolean;
  /** The folder from which the module is imported. */
  readonly root: string;
}

const usualNames = ['wsgi', 'asgi', 'main', 'app', 'application', 'server', 'run', 'api'];

/** Finds the object or the factory of a class such as `Flask`, without running any code. */
export function findPythonApplication(
  applicationClass: string,
  sources: readonly SourceFile[],
): PythonApplication | undefined {
  const [module, name] = configuredApplication();
  const files = sources.filter(({ path }) => /^[\w/-]+\.py$/.test(path)).sort(byLikelihood);
  const creation = String.raw`(?:\w+\.)?${applicationClass}\(`;
  const factories = files.flatMap((file) =>
    file.text.split(/^(?=\S)(?!\))/m).flatMap((block) => {
      const [, factory, parameters = ''] = /^def (\w+)\(([^)]*)\)/.exec(block) ?? [];
      if (factory === undefined || !new RegExp(`(?:=|return)\\s*${creation}`).test(block))
        return [];
      const isCallable = parameters.split(',').every((each) => /[=*]|^\s*$/.test(each));
      return { file, name: factory, isCallable };
    }),
  );
  const calls = [creation, ...factories.map((each) => String.raw`(?:\w+\.)*${each.name}\(`)];
  const assignment = new RegExp(
    String.raw`^(\w+)(?:\s*:[^=\n]+)?\s*=\s*(?:${calls.join('|')})`,
    'gm',
  );
  const objects = files.flatMap((file) =>
    [...file.text.matchAll(assignment)]
      .map(([, variable = '']) => ({ file, name: variable, isFactory: false }))
      .sort((a, b) => Number(b.name === 'app') - Number(a.name === 'app')),
  );
  const found = [
    ...objects,
    ...factories.filter((each) => each.isCallable).map((each) => ({ ...each, isFactory: true })),
  ].map((each) => ({ ...locate(each.file, sources), name: each.name, isFactory: each.isFactory }));
  if (module === undefined) return found[0];

  const own = found.find((each) => each.module === module && (name ?? each.name) === each.name);
  const file = sources.find((each) => locate(each, sources).module === module);
  const root = file ? locate(file, sources).root : '.';
  return (
    own ?? { module, name: name ?? 'app', isFactory: /^(?:create|make)_/.test(name ?? ''), root }
  );
}

function configuredApplication(): (string | undefined)[] {
  const fastApi = fieldOf(readToml('pyproject.toml'), 'tool', 'fastapi', 'entrypoint');
  const [, path, name] =
    /^([\w.]+):(\w+)/.exec(stringsOf(fastApi)[0] ?? '') ??
    /^(?:export )?FLASK_APP\s*=\s*["']?([\w./-]+)(?::(\w+))?/m.exec(
      readIfPresent('.flaskenv') ?? '',
    ) ??
    [];
  return [path && moduleOf(path.replace(/^(?:\.\/)?(?:src\/)?/, '')), name];
}

function byLikelihood(a: SourceFile, b: SourceFile): number {
  const rank = ({ path }: SourceFile): number => {
    const index = usualNames.indexOf(posix.basename(path, '.py'));
    return path.split('/').length * 100 + (index === -1 ? 99 : index);
  };
  return rank(a) - rank(b);
}

function moduleOf(path: string): string {
  return path.replace(/(?:\/__init__)?\.py$/, '').replaceAll('/', '.');
}

/** A folder is a part of the module's name, unless the code is written to run from inside it. */
function locate(
  file: SourceFile,
  sources: readonly SourceFile[],
): { module: string; root: string } {
  const [top = '', ...rest] = file.path.split('/');
  const imports = (name: string, { text }: SourceFile): boolean =>
    [...text.matchAll(/^\s*(?:from|import) (\w+)/gm)].some(([, first]) => first === name);
  const neighbours = sources
    .filter(({ path }) => path.startsWith(`${top}/`))
    .map(({ path }) => moduleOf(path).split('.')[1] ?? '');
  const isPackage =
    sources.some((each) => imports(top, each)) ||
    (rest.length === 1 && /^from \./m.test(file.text));
  const isRoot =
    rest.length > 0 &&
    rest[0] !== '__init__.py' &&
    !isPackage &&
    (top === 'src' || neighbours.some((name) => imports(name, file)));
  return isRoot
    ? { module: moduleOf(rest.join('/')), root: top }
    : { module: moduleOf(file.path), root: '.' };
}

/** Returns a path that should answer with 200 to a visitor who has not logged in. */
export function findCheckPath(sources: readonly SourceFile[]): string | undefined {
  // A router or blueprint can have a prefix, and a second decorator often demands a login.
  const route = /^[ \t]*@app\.(?:get|route)\(\s*["'](\/[\w/-]*)["'](.*)\s+(?:async )?def /gm;
  const paths = sources
    .flatMap(({ text }) => [...text.matchAll(route)])
    .filter(([, , options = '']) => !options.includes('methods') || options.includes('GET'))
    .map(([, path = '']) => path);
  const health = paths.find((path) => /\/(?:health\w*|up|ping)\/?$/.test(path));
  const has = (pattern: RegExp): boolean => sources.some(({ text }) => pattern.test(text));
  const hasSchema = has(/\bFastAPI\(/) && !has(/openapi_url|FastAPI\(\s*\*\*/);
  if (health !== undefined || hasSchema) return health ?? '/openapi.json';
  if (paths.includes('/')) return '/';

  const flask = sources.find(({ text }) => /\bFlask\(__name__(?![^)]*static)/.test(text));
  return (flask && staticFilePath(posix.dirname(flask.path))) ?? paths[0];
}

function staticFilePath(folder: string): string | undefined {
  if (!existsSync(`${folder}/static/`)) return undefined;
  const name = readdirSync(`${folder}/static`).find((each) => /^\w[\w.-]*\.\w+$/.test(each));
  return name && `/static/${name}`;
}

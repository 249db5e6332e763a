const fs = require('node:fs');
const { createRequire, isBuiltin } = require('node:module');
const path = require('node:path');
const { compileFunction } = require('node:vm');
const { compile, getCacheKey } = require('./transform.cjs');

const packages = path.resolve(__dirname, '../../packages');
const parameters = ['exports', 'require', 'module', '__filename', '__dirname'];

/**
 * These ES modules are compiled to run in the context of the tests. Outside it, `Date`, `Array` and
 * `Error` are other classes, so `instanceof` and strict comparisons would fail.
 */
const compiledLibraries = /\/node_modules\/(?:@peculiar|asn1js|fast-check)\//;

function directoryOf(packageName) {
  return ['dev', 'musterctl', '.']
    .map((group) => path.join(packages, group, packageName))
    .find((directory) => fs.existsSync(path.join(directory, 'package.json')));
}

/** Returns the TypeScript file that an import names, or null if it names a library. */
function sourceFileOf(specifier, importer) {
  if (specifier.endsWith('.ts')) return path.resolve(path.dirname(importer), specifier);
  const [, name, subpath] = /^@muster\/([^/]+)\/(.+)$/.exec(specifier) ?? [];
  return name === undefined ? null : path.join(directoryOf(name), 'src', `${subpath}.ts`);
}

/** Returns the path of the file's JavaScript. It has the source map, which stack traces use. */
function compiledFileOf(file, cacheDirectory) {
  const source = fs.readFileSync(file, 'utf8');
  const compiled = path.join(cacheDirectory, `${getCacheKey(source, file)}.js`);
  if (!fs.existsSync(compiled)) {
    // Another worker may read the file as soon as it has its name.
    const draft = `${compiled}.${process.pid}`;
    fs.writeFileSync(draft, compile(source, file, { sourcemap: 'inline' }).code);
    fs.renameSync(draft, compiled);
  }
  return compiled;
}

/**
 * Loads each module once into `context`. jest would load up to a thousand modules again for each
 * test file, and V8 would have to optimize them again.
 * @returns a function that creates the `require` of a file
 */
module.exports = function createLoader(context, cacheDirectory) {
  const modules = new Map();
  fs.mkdirSync(cacheDirectory, { recursive: true });

  /** Returns null for what only Node can load: JSON, native code and ES modules. */
  function functionOf(file) {
    if (!/\.(ts|c?js)$/.test(file)) return null;
    const isSource = file.endsWith('.ts') || compiledLibraries.test(file);
    const filename = isSource ? compiledFileOf(file, cacheDirectory) : file;
    const options = { filename, parsingContext: context };
    try {
      return compileFunction(fs.readFileSync(filename, 'utf8'), parameters, options);
    } catch (error) {
      if (isSource) throw error;
      return null;
    }
  }

  function load(file) {
    if (/\.(sh|pl)$/.test(file)) return fs.readFileSync(file, 'utf8');
    if (modules.has(file)) return modules.get(file).exports;
    const run = functionOf(file);
    const module = { exports: run === null ? require(file) : new context.Object() };
    const { exports } = module;
    modules.set(file, module);
    try {
      run?.call(exports, exports, requireFrom(file), module, file, path.dirname(file));
    } catch (error) {
      modules.delete(file);
      throw error;
    }
    return module.exports;
  }

  function requireFrom(importer) {
    const { resolve } = createRequire(importer);
    const requireAny = (specifier) =>
      isBuiltin(specifier)
        ? require(specifier)
        : load(sourceFileOf(specifier, importer) ?? resolve(specifier));
    return Object.assign(requireAny, { resolve });
  }

  return requireFrom;
};

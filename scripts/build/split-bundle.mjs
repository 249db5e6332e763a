// Builds musterctl as one file whose parts are compiled only when they are imported.
//
// V8 parses all code of a file before it runs any, and a short command needs little of it.
// So esbuild splits the program at each import(), and each chunk is stored as a comment inside an
// empty function. V8 skips comments quickly, and `loadChunks` gets the text from the function.
import { createHash } from 'node:crypto';
import { mkdir, readFile, rename, writeFile } from 'node:fs/promises';
import { isBuiltin } from 'node:module';
import path from 'node:path';
import { build } from 'esbuild';
import { createCodeCache, openCodeCache, uncachedMark } from './code-cache.mjs';

/** This code serves commands that take seconds or are rare, so its cache would only enlarge the packages. */
const slowCode = [
  /cli\/src\/(?:backups|data-\w+|runs|servers|updates|web)\//,
  /cli\/src\/commands\/(?:access|machines|projects|servers)\/(?!list-)/,
  /cli\/src\/help\/show-topic/,
  /setup\/src\//,
  /deploy\/src\/(?:sync\/|projects\/(?:apply|plan|wait)-)/,
  /artifacts\/src\/(?:compose|environments|file-changes)\//,
  /artifacts\/src\/files\/(?:read-bundle|upload-bundles)/,
  /project-files\/src\/(?:compose|directory)\/(?!file-names)/,
  /core\/src\/confinement\/(?:allow-list|confine-unit)/,
  /\/(?:tar|ignore)\//,
];
const isSlowCode = (file) => slowCode.some((pattern) => pattern.test(file));

/** Like esbuild's `build` with one entry point, an `outfile` and an external source map. */
export async function buildSplit({ outfile, banner, entryPoints, plugins, ...options }) {
  const { outputFiles, metafile } = await build({
    ...options,
    entryPoints: { main: entryPoints[0] },
    outdir: path.dirname(outfile),
    chunkNames: '[hash]',
    format: 'esm',
    splitting: true,
    supported: {},
    legalComments: 'inline',
    write: false,
    plugins: [...plugins, lateBuiltins],
  });
  const texts = new Map(outputFiles.map((file) => [`./${path.basename(file.path)}`, file.text]));
  const names = ['./main.js', ...texts.keys()].filter((name) => name.endsWith('.js'));
  const chunks = [...new Set(names)];
  await refuseChangingExports(metafile.inputs);
  const sources = chunks.map((name) => {
    const replaced = [];
    const source = asFunction(texts.get(name), (other) => {
      replaced.push(other);
      return chunks.indexOf(other);
    });
    // esbuild's keys have forward slashes, also on Windows.
    const output = path.relative('.', path.resolve(outfile, '..', name)).replaceAll(path.sep, '/');
    compareImports(name, replaced, metafile.outputs[output].imports);
    const isSlow = Object.keys(metafile.outputs[output].inputs).some(isSlowCode);
    return isSlow ? source + uncachedMark : source;
  });
  const lines = `${banner.js}
const buildId = '${createHash('sha256').update(sources.join('')).digest('hex')}';
${openCodeCache.toString()}
${loadChunks.toString()}
loadChunks(openCodeCache(buildId, typeof codeCache === 'object' ? codeCache : undefined), [`.split(
    '\n',
  );
  const sections = [];
  for (const [number, source] of sources.entries()) {
    const map = JSON.parse(texts.get(`${chunks[number]}.map`));
    sections.push({ offset: { line: lines.length + 2, column: 0 }, map });
    lines.push(`[${lines.length},()=>{`, ...source.split('\n').map((line) => `//${line}`), '}],');
  }
  const program = `${lines.join('\n')}\n]);\n`;
  // A running musterctl keeps the old cache open, so that is replaced and not overwritten.
  const temporary = `${outfile}.cache.${process.pid}`;
  await mkdir(path.dirname(outfile), { recursive: true });
  await writeFile(temporary, createCodeCache(program), { mode: 0o644 });
  await rename(temporary, `${outfile}.cache`);
  await writeFile(outfile, program);
  await writeFile(`${outfile}.map`, JSON.stringify({ version: 3, sections }));
  return { metafile };
}

/** Throws unless the imports that were found in the text are those that esbuild reports. */
function compareImports(chunk, replaced, imports) {
  const reported = imports
    .filter(({ kind }) => kind !== 'require-call')
    .map((each) => `./${path.basename(each.path)}`);
  const [found, expected] = [replaced, reported].map((all) =>
    [...new Set(all)].toSorted((a, b) => a.localeCompare(b)).join(' '),
  );
  if (found !== expected)
    throw new Error(`${chunk} imports [${expected}], but asFunction has found [${found}]`);
}

/** Chunks copy their imports, so they would not see a later assignment. */
async function refuseChangingExports(inputs) {
  for (const [file, { imports }] of Object.entries(inputs)) {
    const isOwn = file.endsWith('.ts');
    if (isOwn && /^export (?:let|var) /m.test(await readFile(file, 'utf8')))
      throw new Error(`${file} exports a variable; export a constant or a function`);
    // esbuild assigns the exports of such a module only when it is required.
    const late = imports.find(
      (each) => each.kind === 'require-call' && inputs[each.path]?.format === 'esm',
    );
    if (late !== undefined)
      throw new Error(`${file} requires the ES module ${late.path}; import it`);
  }
}

/** The text of this function becomes part of the program. Chunk 0 is the entry point. */
function loadChunks(cacheOf, chunks) {
  const { Script } = require('node:vm');
  const exported = new Map();
  const loadLater = async (number) => load(number);
  const load = (number) => {
    if (!exported.has(number)) {
      const [lineOffset, holder] = chunks[number];
      const source = String(holder).slice('()=>{'.length, -1).replaceAll('\n//', '\n');
      const options = { filename: 'musterctl.cjs', lineOffset, cachedData: cacheOf?.(number) };
      exported.set(
        number,
        new Script(source, options).runInThisContext()(require, load, loadLater),
      );
    }
    return exported.get(number);
  };
  load(0);
}

/**
 * Turns the imports at the beginning of a minified chunk into calls, and the export at its end into
 * a `return`. Replacements are padded, so that the source map stays right. Any other form of export
 * fails the build, when the cache is compiled.
 */
function asFunction(chunk, numberOf) {
  const imports = /import(?:(\{[^}]*\})from)?"([^"]+)";/gy;
  const body = chunk
    .trimEnd()
    .replace(imports, (all, names, file) => {
      const target = names === undefined ? '' : `var${names.replaceAll(' as ', ':')}=`;
      return `${target}$load(${numberOf(file)});`.padEnd(all.length);
    })
    .replace(/\bimport\("(\.\/\w+\.js)"\)/g, (all, file) =>
      `$later(${numberOf(file)})`.padEnd(all.length),
    )
    .replace(/\bexport(\{[^}]*\});$/, (_, names) => {
      return `return${names.replace(/([\w$]+) as ([\w$]+)/g, '$2:$1')}`;
    })
    .replace(/\bexport default ([\w$]+\(\));$/, 'return $1')
    // esbuild leaves such characters in regular expressions. One would double the size in memory.
    .replace(/[\u0080-\uffff]/g, (c) => `\\u${c.charCodeAt(0).toString(16).padStart(4, '0')}`);
  return `(function(require,$load,$later){'use strict';\n${body}\n})`;
}

/** Node's own modules are loaded at their first use. Some take 2 ms, and most verbs need few. */
const lateBuiltins = {
  name: 'late-builtins',
  setup(bundle) {
    bundle.onResolve({ filter: /^(?:node:|[a-z_]+$)/ }, ({ path: name, kind }) => {
      // Libraries import some of them without `node:`.
      if (!isBuiltin(name)) return null;
      // commander requires child_process for a feature that musterctl does not use.
      const isLate = kind !== 'require-call' || name === 'node:child_process';
      return isLate ? { path: name, namespace: 'late', sideEffects: false } : null;
    });
    // The proxy is the prototype, because esbuild keeps that when it copies a CommonJS module.
    bundle.onLoad({ filter: /^/, namespace: 'late' }, ({ path: name }) => ({
      contents: `module.exports = Object.create(new Proxy({}, {
        get: (_, key) => key === '__esModule' ? false : process.getBuiltinModule('${name}')[key],
      }));`,
    }));
  },
};

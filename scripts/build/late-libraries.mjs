import { brotliCompressSync } from 'node:zlib';
import { build } from 'esbuild';

const libraries = /^(?:age-encryption|@peculiar\/x509|reflect-metadata)$/;

/**
 * An esbuild plugin. The libraries that create certificates and encrypt backups are large and seldom
 * needed. As compressed strings they are compiled only then, and take a third of the memory.
 * @param options - those of the build
 * @param inputs - the paths of the libraries' files are added to this array
 */
export function lateLibraries(options, inputs = []) {
  const load = async ({ path: name, pluginData: resolveDir }) => {
    const { outputFiles, metafile } = await build({
      ...options,
      banner: {},
      stdin: { contents: `export * from '${name}';`, resolveDir },
      // esbuild can leave out the unused parts only of ES modules.
      mainFields: ['module', 'main'],
      write: false,
      metafile: true,
    });
    inputs.push(...Object.keys(metafile.inputs));
    const packed = brotliCompressSync(outputFiles[0].contents).toString('base64');
    const text = `require('node:zlib').brotliDecompressSync(Buffer.from('${packed}', 'base64')).toString()`;
    return {
      contents: `new Function('module', 'exports', 'require', ${text})(module, exports, require);`,
    };
  };
  return {
    name: 'late-libraries',
    setup(bundle) {
      // In the library's own package, esbuild could take the replacement for an ES module.
      bundle.onResolve({ filter: libraries }, ({ path, resolveDir }) => ({
        path,
        namespace: 'packed',
        pluginData: resolveDir,
      }));
      bundle.onLoad({ filter: /^/, namespace: 'packed' }, load);
    },
  };
}

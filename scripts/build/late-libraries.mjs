import { fileURLToPath } from 'node:url';
import { brotliCompressSync } from 'node:zlib';
import { build } from 'esbuild';

/**
 * An esbuild plugin. The libraries that create certificates and encrypt backups are large and seldom
 * needed. As compressed strings they are compiled only then, and take a third of the memory.
 * @param options - those of the build
 * @param inputs - the paths of the libraries' files are added to this array
 */
export function lateLibraries(options, inputs = []) {
  const load = async ({ path }) => {
    const own = { banner: {}, entryPoints: [path], write: false, metafile: true };
    const { outputFiles, metafile } = await build({ ...options, ...own });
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
      bundle.onLoad({ filter: /[\\/]x509\.cjs\.js$/ }, load);
      // In its own package, esbuild would take the replacement for an ES module.
      bundle.onResolve({ filter: /^age-encryption$/ }, ({ path }) => ({
        path,
        namespace: 'packed',
      }));
      bundle.onLoad({ filter: /^/, namespace: 'packed' }, ({ path }) =>
        load({ path: fileURLToPath(import.meta.resolve(path)) }),
      );
    },
  };
}

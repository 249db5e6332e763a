import { gzipSync } from 'node:zlib';
import { build } from 'esbuild';

/**
 * An esbuild plugin. The library that creates certificates has 350 KB and is needed a few times a
 * year. As a compressed string it is compiled only then, and takes a third of the memory.
 * @param options - those of the build
 * @param inputs - the paths of the library's files are added to this array
 */
export function lateX509(options, inputs = []) {
  const load = async ({ path }) => {
    const own = { banner: {}, entryPoints: [path], write: false, metafile: true };
    const { outputFiles, metafile } = await build({ ...options, ...own });
    inputs.push(...Object.keys(metafile.inputs));
    const packed = gzipSync(outputFiles[0].contents, { level: 9 }).toString('base64');
    const text = `require('node:zlib').gunzipSync(Buffer.from('${packed}', 'base64')).toString()`;
    return {
      contents: `new Function('module', 'exports', 'require', ${text})(module, exports, require);`,
    };
  };
  return {
    name: 'late-x509',
    setup: (bundle) => bundle.onLoad({ filter: /[\\/]x509\.cjs\.js$/ }, load),
  };
}

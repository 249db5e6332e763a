// tsc compiles the import of a shell script to require('./NAME.sh'), and leaves the script behind.
// This writes its text to NAME.sh.js in the package's dist, where Node finds it under that name.
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';

const packages = path.resolve(import.meta.dirname, '../../packages');

for (const name of readdirSync(packages)) {
  const src = path.join(packages, name, 'src');
  if (!existsSync(src)) continue;
  const scripts = readdirSync(src, { recursive: true }).filter((file) => /\.(sh|pl)$/.test(file));
  for (const script of scripts) {
    const text = readFileSync(path.join(src, script), 'utf8');
    const target = path.join(packages, name, 'dist', `${script}.js`);
    mkdirSync(path.dirname(target), { recursive: true });
    writeFileSync(target, `module.exports = ${JSON.stringify(text)};\n`);
  }
}

// tsc compiles the import of a shell script to require('./NAME.sh'), and leaves the script behind.
// This writes its text to NAME.sh.js in the package's dist, where Node finds it under that name.
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';

const packages = path.resolve(import.meta.dirname, '../../packages');

const directories = ['.', 'musterctl', 'dev']
  .map((group) => path.join(packages, group))
  .flatMap((parent) => readdirSync(parent).map((name) => path.join(parent, name)));

for (const directory of directories) {
  const src = path.join(directory, 'src');
  if (!existsSync(src)) continue;
  const scripts = readdirSync(src, { recursive: true }).filter((file) => /\.(sh|pl)$/.test(file));
  for (const script of scripts) {
    const text = readFileSync(path.join(src, script), 'utf8');
    const target = path.join(directory, 'dist', `${script}.js`);
    mkdirSync(path.dirname(target), { recursive: true });
    writeFileSync(target, `module.exports = ${JSON.stringify(text)};\n`);
  }
}

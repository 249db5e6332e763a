import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { repository } from '@muster/lab/packages';

const dependencies = { next: '16.5.3', react: '19.2.0', 'react-dom': '19.2.0' };
const manifest = JSON.stringify({
  name: 'shop',
  private: true,
  scripts: { build: 'next build', start: 'next start' },
  dependencies,
});
const layout = `export default function Layout({ children }) {
  return <html lang="en"><body>{children}</body></html>;
}
`;

/** Returns the application's lock file, which later runs find in `test-results/bench`. */
function lockFile(): string {
  const cwd = `${repository}/test-results/bench/next-${Object.values(dependencies).join('-')}`;
  const env = { ...process.env, NODE_EXTRA_CA_CERTS: process.env['BENCH_CA_CERTS'] };
  const npm = (...args: string[]): string =>
    execFileSync('npm', [...args, '--prefix', cwd], { cwd, env, encoding: 'utf8' }).trim();

  if (!existsSync(`${cwd}/package-lock.json`)) {
    mkdirSync(cwd, { recursive: true });
    writeFileSync(`${cwd}/package.json`, manifest);
    npm('install', '--package-lock-only', '--ignore-scripts', '--no-audit');
  }
  const registry = npm('config', 'get', 'registry').replace(/\/?$/, '/');
  const text = readFileSync(`${cwd}/package-lock.json`, 'utf8');
  return text.replaceAll(registry, 'https://registry.npmjs.org/');
}

export function writeApplication(folder: string, heading: string): void {
  mkdirSync(`${folder}/app`, { recursive: true });
  writeFileSync(`${folder}/package.json`, manifest);
  writeFileSync(`${folder}/package-lock.json`, lockFile());
  writeFileSync(`${folder}/app/layout.js`, layout);
  writePage(folder, heading);
}

export function writePage(folder: string, heading: string): void {
  const page = `export default function Page() {\n  return <h1>${heading}</h1>;\n}\n`;
  writeFileSync(`${folder}/app/page.js`, page);
}

/** Makes the build script that `musterctl new` has written print its own duration. */
export function timeBuildScript(folder: string): void {
  const path = `${folder}/units/scripts/build-nextjs.sh`;
  const began = 'bench_began=$(date +%s%3N)';
  const ended = `trap 'echo "bench: built in $(($(date +%s%3N) - bench_began)) ms"' EXIT`;
  const lines = readFileSync(path, 'utf8').split('\n');
  writeFileSync(path, lines.toSpliced(1, 0, began, ended).join('\n'));
}

/** Returns the duration of the build in the output of `apply`; null: nothing was built. */
export function readBuildMs(output: string): number | null {
  const ms = /bench: built in (\d+) ms/.exec(output)?.[1];
  return ms === undefined ? null : Number(ms);
}

// npm's `prepare` script. It builds the programs for `npm pack` and for `npm install -g`, also from
// a git URL. For `npm ci` and `npm install` in a checkout it does nothing.
import { spawnSync } from 'node:child_process';
import {
  existsSync,
  mkdirSync,
  readFileSync,
  realpathSync,
  statSync,
  unlinkSync,
  utimesSync,
} from 'node:fs';
import path from 'node:path';

const root = path.resolve(import.meta.dirname, '../..');
const { env } = process;
const isGlobal = env.npm_config_global === 'true' || env.npm_config_location === 'global';
// For a git URL, npm starts a second npm in a temporary clone, and marks it with this variable.
const isTemporaryClone = env._PACOTE_NO_PREPARE_ !== undefined;

/** Runs Node.js. Its output goes to standard error, because scripts read that of `npm pack`. */
function node(...args) {
  const { npm_config_prefix: _, ...rest } = env;
  const { status } = spawnSync(process.execPath, args, { cwd: root, env: rest, stdio: [0, 2, 2] });
  if (status !== 0) process.exit(1);
}

/**
 * The second npm inherits `-g`, so it has installed the temporary clone as a link. The first npm
 * would unpack the package through this link, and then delete it with the clone.
 */
function replaceLinkToClone() {
  const installed = path.join(env.npm_config_global_prefix, 'lib/node_modules/muster');
  if (!existsSync(installed) || realpathSync(installed) !== realpathSync(root)) return;
  unlinkSync(installed);
  mkdirSync(installed);
}

/**
 * Installs the dependencies if they are missing, or older than the lock file, as after a `git pull`.
 * This takes the versions of the lock file, like `npm ci`. It also works with a registry that lacks
 * the packages for other platforms.
 */
function installDependencies() {
  const installed = path.join(root, 'node_modules/.package-lock.json');
  const changedAt = (file) => statSync(file, { throwIfNoEntry: false })?.mtimeMs ?? 0;
  const isCurrent = changedAt(installed) >= changedAt(path.join(root, 'package-lock.json'));
  if (isCurrent && existsSync(path.join(root, 'node_modules/esbuild'))) return;
  const here = ['--global=false', '--location=project', '--dry-run=false', '--package-lock'];
  node(env.npm_execpath, 'install', '--no-save', '--ignore-scripts', '--include=dev', ...here);
  utimesSync(installed, new Date(), new Date());
}

/** npm only warns, and would replace a working musterctl with one that cannot start. */
function refuseOldNode() {
  const { engines } = JSON.parse(readFileSync(path.join(root, 'package.json'), 'utf8'));
  const needed = Number(engines.node.replace('>=', ''));
  if (parseInt(process.versions.node) >= needed) return;
  console.error(
    `error: muster needs Node.js ${needed} or later, but ${process.execPath} is ${process.version}: get a newer one from nodejs.org`,
  );
  process.exit(1);
}

if (isGlobal || isTemporaryClone || ['pack', 'publish'].includes(env.npm_command)) {
  refuseOldNode();
  installDependencies();
  node('scripts/build/bundle.mjs');
  if (isTemporaryClone) replaceLinkToClone();
}

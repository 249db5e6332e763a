#!/bin/bash
# Installs the dependencies with the project's package manager, and runs the script "build" of
# package.json if there is one. "musterctl apply" runs this on a machine, in a copy of the sources.
#   --member PATH  builds this package of a workspace, after the packages that it needs
#   --ship NAME    lets the units call pnpm, yarn or bun
#   --omit-dev     removes the devDependencies afterwards
set -euo pipefail
shopt -s inherit_errexit

export NODE_HOME=/srv/my-app-node
export NPM_HOME=/srv/my-app-npm
TOOLS=$BUILD_CACHE/tools
INSTALLED=$BUILD_CACHE/installed

export PATH=$TOOLS/bin:$NODE_HOME/bin:$PATH
# Addons compile against the headers of this Node.js, which node-gyp would otherwise download.
export npm_package_config_node_gyp_nodedir=$NODE_HOME
export npm_config_audit=false npm_config_fund=false npm_config_update_notifier=false
# The sources have no .git for hooks, and with CI some tools fail for mere warnings.
export HUSKY=0 LEFTHOOK=0
unset CI
# These options can load a package, so they have to wait until it is installed.
BUILD_NODE_OPTIONS=${NODE_OPTIONS:-}
unset NODE_OPTIONS

# project FUNCTION ARGUMENT...: prints the result of a function below, one line for each item.
project() {
  node - "$@" <<'JS'
const { spawnSync } = require('child_process');
const crypto = require('crypto');
const fs = require('fs');
const path = require('path');
const semver = require(`${process.env.NPM_HOME}/node_modules/semver`);

const lockFiles = {
  npm: ['npm-shrinkwrap.json', 'package-lock.json'],
  pnpm: ['pnpm-lock.yaml'],
  yarn: ['yarn.lock'],
  bun: ['bun.lock', 'bun.lockb'],
};
const managers = Object.keys(lockFiles);
const otherLockFiles = ['deno.lock', 'vlt-lock.json', 'aube-lock.yaml', 'shrinkwrap.yaml'];

// These installation scripts neither read the sources nor write outside of their own package.
const selfContainedPackages = [
  '@nestjs/core', '@parcel/watcher', '@swc/core', '@tailwindcss/oxide', 'argon2', 'core-js',
  'core-js-pure', 'es5-ext', 'esbuild', 'protobufjs', 'sharp', 'unrs-resolver',
];
const selfContainedCommand = /^(?:husky|node-gyp|node-gyp-build|node-pre-gyp|prebuild-install)(?: [\w =-]*)?$/;

function fail(message) {
  console.error(message);
  process.exit(1);
}

function read(file) {
  return file && fs.existsSync(file) ? fs.readFileSync(file, 'utf8').replace(/^\uFEFF/, '') : '';
}

function manifestOf(folder) {
  try {
    return JSON.parse(read(`${folder}/package.json`) || '{}');
  } catch (error) {
    // A subfolder may have a template or a test's input of that name.
    return folder === '.' ? fail(`package.json is not valid JSON: ${error.message}`) : {};
  }
}

function dependenciesOf(folder, withDev) {
  const own = manifestOf(folder);
  const dev = withDev ? own.devDependencies : {};
  return { ...own.peerDependencies, ...dev, ...own.optionalDependencies, ...own.dependencies };
}

// Returns the folders of the sources that have a package.json.
function ownPackages(folder = '.') {
  const below = fs
    .readdirSync(folder, { withFileTypes: true })
    .filter((entry) => entry.isDirectory() && entry.name !== 'node_modules')
    .flatMap((entry) => ownPackages(path.join(folder, entry.name)));
  return fs.existsSync(`${folder}/package.json`) ? [folder, ...below] : below;
}

// The pinned npm brings a minimatch that runs on the project's Node.js, however old that is.
function matches(folder, pattern) {
  const { Minimatch } = require(`${process.env.NPM_HOME}/node_modules/minimatch`);
  const manifestIn = (each) => path.join('.', each, 'package.json');
  const options = { windowsPathsNoEscape: true, nonegate: true, nocomment: true };
  return new Minimatch(manifestIn(pattern.replace(/^!/, '')), options).match(manifestIn(folder));
}

// Returns absolute paths. npm has no parser of YAML, so pnpm itself reads its file.
function membersOfPnpm() {
  if (!fs.existsSync('pnpm-workspace.yaml')) return [];
  const options = ['list', '--recursive', '--depth=-1', '--parseable', '--no-long'];
  const { status, stdout, stderr, error } = spawnSync('pnpm', options, { encoding: 'utf8' });
  if (status !== 0)
    fail(`${error ?? stdout + stderr}\npnpm cannot list the members of the workspace. Correct pnpm-workspace.yaml, or what pnpm names above.`);
  return stdout.split('\n');
}

function members(manager) {
  const { workspaces } = manifestOf('.');
  const isExclusion = (pattern) => pattern.startsWith('!');
  const declared = [workspaces?.packages ?? workspaces].flat().filter((each) => typeof each === 'string');
  // For npm, an exclusion is void if it matches a later pattern, as "!old/*" does "old/api".
  const patterns = declared.filter(
    (pattern, index) => !isExclusion(pattern) || !declared.slice(index).some((later) => !isExclusion(later) && matches(later, pattern)),
  );
  const ofPnpm = manager === 'pnpm' ? membersOfPnpm() : [];
  return ownPackages().filter((folder) => {
    const matching = patterns.filter((pattern) => matches(folder, pattern));
    const isDeclared = matching.length > 0 && !matching.some(isExclusion);
    return folder !== '.' && (isDeclared || ofPnpm.includes(path.resolve(folder)));
  });
}

function lockFileOf(name) {
  return lockFiles[name].find((file) => fs.existsSync(file));
}

// Returns the package managers that a package.json declares, each as [name, range].
function declaredManagers(folder) {
  const { packageManager, devEngines } = manifestOf(folder);
  const [name, version] = String(packageManager ?? '').split('+')[0].split('@');
  const all = [{ name, version }, devEngines?.packageManager ?? []].flat();
  return all.filter((each) => each.name).map((each) => [each.name, each.version?.split('+')[0]]);
}

// Returns the versions that the project names for a package manager, the most binding one first.
function namedRanges(name, member) {
  const ranges = ['.', member].flatMap((folder) => {
    const { volta, engines } = manifestOf(folder);
    const mise = ['mise.toml', '.mise.toml'].map((file) => read(`${folder}/${file}`)).join('\n');
    return [
      declaredManagers(folder).find((each) => each[0] === name)?.[1],
      volta?.[name],
      new RegExp(`^${name}[ \\t]+(\\S+)`, 'm').exec(read(`${folder}/.tool-versions`))?.[1],
      new RegExp(`^["']?(?:npm:)?${name}["']? *=[^"'\\n]*["']([^"']+)`, 'm').exec(mise)?.[1],
      engines?.[name],
    ];
  });
  return ranges.filter((range) => range && semver.validRange(range));
}

function chooseManager(member) {
  const declared = ['.', member].flatMap(declaredManagers).map(([name]) => name);
  const known = declared.filter((name) => managers.includes(name));
  const named = managers.filter((name) => namedRanges(name, member).length > 0);
  const hinted = fs.existsSync('pnpm-workspace.yaml') ? ['pnpm'] : [];
  const preferred = [...known, ...hinted, ...named, ...managers];
  const locked = preferred.find(lockFileOf);
  const other = otherLockFiles.find((file) => fs.existsSync(file));

  if (locked === undefined && other !== undefined)
    fail(`The build cannot read ${other}. Commit a lock file of npm, pnpm, Yarn or Bun.`);
  if (declared.length > 0 && known.length === 0)
    fail(`package.json asks for ${declared[0]}, but the build knows only npm, pnpm, Yarn and Bun.`);
  if (locked !== undefined && known.length > 0 && !known.includes(locked))
    console.error(`package.json asks for ${known[0]}, but the lock file is that of ${locked}.`);
  return locked ?? preferred[0];
}

// Returns the major versions that read the lock file, the preferred one first.
function majorsForLockFile(name) {
  const lock = read(lockFileOf(name));
  const format = /^(?:\s*"?lockfileVersion"?|__metadata:\s+version): *['"]?(\d+)/m.exec(lock)?.[1];
  if (name === 'bun') return [1];
  if (name === 'npm') return Number(format ?? 1) <= 3 ? ['pinned'] : { 4: [12] }[format];
  if (name === 'yarn' && format === undefined) return lock || !read('.yarnrc.yml') ? [1] : [4];
  if (name === 'yarn') return { 4: [2], 5: [3], 6: [3] }[format] ?? [4];
  if (format !== undefined && format !== '9') return { 5: [7], 6: [8] }[format];

  // Versions 9 to 12 give their lock files one number. From 10 on, an addon needs an approval.
  if (/^---|^patchedDependencies:\s+\S+: \w+\s*$/m.test(lock)) return [11, 12];
  const isOf10 = /^(?:pnpmfile|packageExtensions)Checksum: sha256-|^ +hash: \w{64}/m.test(lock);
  return isOf10 || fs.existsSync('pnpm-workspace.yaml') ? [10, 11, 12, 9] : [9, 10, 11, 12];
}

// Returns a version or a range, or "pinned" for the npm of muster.yaml.
function chooseVersion(name, member) {
  const [range] = namedRanges(name, member);
  const majors = majorsForLockFile(name);
  if (semver.valid(range) && name !== 'npm') return semver.valid(range);
  if (majors === undefined && range === undefined)
    fail(`The build does not know the lockfileVersion of ${lockFileOf(name)}. Name the version of ${name} that wrote it in "packageManager" of package.json.`);
  if (majors === undefined) return range;

  if (majors[0] === 'pinned')
    return semver.satisfies(manifestOf(process.env.NPM_HOME).version, range ?? '*') ? 'pinned' : range;
  const recorded = /packageManagerDependencies:[^]*?\n +pnpm:\s+specifier:.*\s+version: (\S+)/;
  const version = recorded.exec(read(lockFileOf(name)))?.[1];
  if (semver.satisfies(version, range ?? '*')) return version;

  const major = majors.find((each) => semver.intersects(`${each}`, range ?? '*'));
  if (major === undefined || semver.subset(range ?? '*', `${major}`)) return range;
  if (semver.subset(`${major}`, range ?? '*')) return major;
  return semver.validRange(range).split('||').map((each) => `${each} ${major}`).join(' || ');
}

// A package manager looks in the registry for a member that is missing or has another version.
// A stranger may own the name there.
function checkSiblings(manager) {
  const lock = read(lockFileOf(manager));
  // With a lock file, pnpm resolves nothing, and an override may have replaced the range.
  if (manager === 'pnpm' && lock !== '') return;
  const folders = members(manager);
  const siblings = new Map(folders.map(manifestOf).map((each) => [each.name, each.version]));
  // A lock file may say that the published package is meant.
  const isPublished = (name) => new RegExp(`[/"' ]${name}(?:/-/|@(?:npm:)?\\d)`).test(lock);

  for (const folder of ['.', ...folders]) {
    for (const [name, range] of Object.entries(dependenciesOf(folder, true))) {
      if (!siblings.has(name) || /[:/]/.test(range) || isPublished(name)) continue;
      if (manager === 'pnpm')
        fail(`pnpm would look for ${name} in the registry. Write "workspace:*" as its version in ${folder}/package.json, or commit pnpm-lock.yaml.`);
      const version = siblings.get(name);
      if (semver.satisfies(version, range) || (range === '*' && manager === 'npm')) continue;
      fail(`${folder}/package.json asks for ${name}@${range}, but the workspace has ${version ?? 'no version of it'}, so it would come from the registry. Make the two agree.`);
    }
  }
  for (const [, folder] of lock.matchAll(/"resolved": "([^"]+)",\s+"link": true/g)) {
    const isMissing = !fs.existsSync(`${folder}/package.json`);
    const name = JSON.parse(lock).packages[folder]?.name ?? path.basename(folder);
    if (isMissing && ['.', ...folders].some((each) => name in dependenciesOf(each, true)))
      fail(`The sources lack ${folder}, which the lock file names. See that neither git nor .musterignore ignores it.`);
  }
}

// npm and Bun would take the contents that the lock file names from their cache, and never read the archive.
function checkLocalArchives(manager) {
  const entry = {
    npm: /"(?:resolved|version)": "file:([^"]+)",\s+"integrity": "(sha\d+)-([^" ]+)/g,
    bun: /\["@?[^"@]+@([^"]+)", \{.*\}, "(sha\d+)-([^"]+)"\]/g,
  }[manager];
  const lockFile = lockFileOf(manager);
  for (const [, file, algorithm, sum] of entry ? read(lockFile).matchAll(entry) : []) {
    if (!fs.existsSync(file)) continue;
    if (crypto.createHash(algorithm).update(fs.readFileSync(file)).digest('base64') === sum) continue;
    fail(`${file} has changed since ${lockFile} was written. Run "${manager} install ./${path.normalize(file)}", and commit the lock file.`);
  }
}

// Returns the folders in which to run the script "build", each after those that it needs.
function buildOrder(manager, member) {
  const hasBuild = (folder) => Boolean(manifestOf(folder).scripts?.build);
  if (member === '.' && hasBuild('.')) return ['.'];

  const folders = new Map(members(manager).map((folder) => [manifestOf(folder).name ?? folder, folder]));
  const seen = new Set();
  const visit = (folder) => {
    if (folder === undefined || seen.has(folder)) return [];
    seen.add(folder);
    const needed = Object.keys(dependenciesOf(folder, true));
    return [...needed.flatMap((name) => visit(folders.get(name))), folder];
  };
  return (member === '.' ? [...folders.values()] : [member]).flatMap(visit).filter(hasBuild);
}

// Returns the installed packages that the sources need, found as Node.js finds them.
function installedPackages(withDev) {
  const top = process.cwd();
  const own = ownPackages().map((folder) => path.resolve(folder));
  const found = new Set(own);
  for (const folder of found) {
    for (const name of Object.keys(dependenciesOf(folder, withDev && own.includes(folder)))) {
      for (let above = folder; above.startsWith(top); above = path.dirname(above)) {
        const candidate = path.join(above, 'node_modules', name);
        if (!fs.existsSync(candidate)) continue;
        found.add(fs.realpathSync(candidate));
        break;
      }
    }
  }
  return [...found].filter((folder) => folder.startsWith(`${top}/`) && /\/node_modules\//.test(folder.slice(top.length)));
}

// Unlike the package managers, this needs no network, and keeps what scripts have generated.
function removeDevDependencies() {
  const needed = new Set(installedPackages(false));
  for (const folder of installedPackages(true))
    if (!needed.has(folder)) fs.rmSync(folder, { recursive: true, force: true });
}

// Returns a package whose installation may read the sources, or write outside of node_modules.
function findInstallScript() {
  const hasScript = (folder, events) =>
    events
      .flatMap((event) => manifestOf(folder).scripts?.[event]?.split('||') ?? [])
      .some((command) => !selfContainedCommand.test(command.trim()));
  const events = ['preinstall', 'install', 'postinstall'];
  const ownEvents = [...events, 'prepublish', 'preprepare', 'prepare', 'postprepare', 'dependencies'];

  const own = ownPackages().find(
    (folder) => hasScript(folder, ownEvents) || fs.existsSync(`${folder}/binding.gyp`),
  );
  if (own !== undefined) return path.join(own, 'package.json');
  return installedPackages(true)
    .filter((folder) => hasScript(folder, events))
    .map((folder) => manifestOf(folder).name ?? folder)
    .find((name) => !selfContainedPackages.includes(name));
}

// Returns a package that has a path such as "./tool" in place of a version, which means "file:./tool".
function findPathDependency() {
  return ownPackages().find((folder) => {
    const { overrides, resolutions } = manifestOf(folder);
    return /:"(?:\.|[^":]*\/)/.test(JSON.stringify([dependenciesOf(folder, true), overrides, resolutions]));
  });
}

const functions = {
  buildOrder, checkLocalArchives, checkSiblings, chooseManager, chooseVersion, findInstallScript,
  findPathDependency, lockFileOf, removeDevDependencies,
};
const [name, ...values] = process.argv.slice(2);
for (const line of [functions[name](...values) ?? []].flat()) console.log(String(line));
JS
}

any_manifest_has() {
  grep -rqE --include=package.json --exclude-dir=node_modules "$1" .
}

provide_pinned_npm() {
  mkdir -p "$TOOLS/bin"
  ln -sf "$NPM_HOME/bin/npm-cli.js" "$TOOLS/bin/npm"
  ln -sf "$NPM_HOME/bin/npx-cli.js" "$TOOLS/bin/npx"
  ln -sf "$NPM_HOME/node_modules/node-gyp/bin/node-gyp.js" "$TOOLS/bin/node-gyp"
}

# Installs the package manager $1 unless it is cached, and puts it into PATH, `prefixes` and `versions`.
provide_manager() {
  local name=$1 range package prefix
  range=$(project chooseVersion "$name" "$member")
  if [[ $range == pinned ]]; then
    versions[npm]=$(npm --version)
    return
  fi

  package=$name@$range
  if [[ $name == yarn && ! $range =~ ^[^0-9]*[01]([^0-9]|$) ]]; then package=@yarnpkg/cli-dist@$range; fi
  prefix=$TOOLS/$name-$(sha256sum <<<"$range" | head -c 16)
  if [[ ! -e $prefix/complete ]]; then
    echo "Downloading $package"
    rm -rf "${TOOLS:?}/$name"-*
    (cd "$TOOLS" && bin/npm install --global --loglevel=error --ignore-scripts=false --prefix "$prefix" "$package")
    if [[ $name == bun ]]; then keep_only_bun "$prefix"; fi
    touch "$prefix/complete"
  fi
  PATH=$prefix/bin:$PATH
  prefixes[$name]=$prefix
  versions[$name]=$(node -p 'require(process.argv[1]).version' "$prefix/lib/node_modules/${package%@*}/package.json")
}

# Bun's package has several copies of its large program.
keep_only_bun() {
  local program
  program=$(realpath "$1/bin/bun")
  mv "$program" "$1/bin/bun"
  ln -sf bun "$1/bin/bunx"
  rm -rf "$1"/lib/node_modules/bun/{bin,node_modules}
}

# Prints the variables that keep the package manager $1 from replacing itself, or installing before a script.
settings_of() {
  case $1@${versions[$1]} in
    pnpm@[0-9].* | pnpm@10.*)
      echo npm_config_{manage_package_manager_versions,package_manager_strict,verify_deps_before_run,update_notifier}=false
      ;;
    pnpm@*) echo pnpm_config_pm_on_fail=ignore pnpm_config_{verify_deps_before_run,update_notifier}=false ;;
    yarn@[01].*) echo YARN_DISABLE_SELF_UPDATE_CHECK=true SKIP_YARN_COREPACK_CHECK=1 ;;
    # "node" alone cannot load the packages of Plug'n'Play.
    yarn@*) echo YARN_NODE_LINKER=node-modules YARN_INSTALL_STATE_PATH=node_modules/.yarn-install-state.gz YARN_ENABLE_TELEMETRY=0 ;;
    bun@*) echo DO_NOT_TRACK=1 ;;
    *) echo npm_config_update_notifier=false ;;
  esac
}

is_modern_yarn() {
  [[ $manager == yarn && ${versions[yarn]} != [01].* ]]
}

configure_manager() {
  local settings
  read -ra settings <<<"$(settings_of "$manager")"
  export "${settings[@]}"
  # The node-gyp of older package managers knows only this name, of which npm 11 warns.
  if [[ ${#prefixes[@]} != 0 ]] || ! grep -qs npm_package_config_node_gyp "$NPM_HOME/node_modules/node-gyp/lib/node-gyp.js"; then
    export npm_config_nodedir=$NODE_HOME
  fi
  if is_modern_yarn; then
    export YARN_INSTALL_STATE_PATH=$PWD/$YARN_INSTALL_STATE_PATH
    if [[ ! -d .yarn/cache ]]; then export YARN_ENABLE_GLOBAL_CACHE=true; fi
  fi
  if [[ -n ${NPM_CONFIG_REGISTRY:-} ]]; then
    export pnpm_config_registry=$NPM_CONFIG_REGISTRY YARN_NPM_REGISTRY_SERVER=$NPM_CONFIG_REGISTRY
  fi
}

# Prints a checksum of everything that decides what gets installed.
dependencies_key() {
  local inputs=(
    -name package.json -o -name package-lock.json -o -name npm-shrinkwrap.json -o -name 'pnpm-*.yaml'
    -o -name yarn.lock -o -name 'bun.lock*' -o -name bunfig.toml -o -name .npmrc -o -name '.yarnrc*'
    -o -name '.pnpmfile.*' -o -name '*.patch' -o -name '*.tgz' -o -name '*.tar.gz' -o -name '*.tar' -o -path './.yarn/*'
  )
  # Any file may belong to a local package, of which the installation can have a copy.
  if any_manifest_has '": *"file:|"injected"' || [[ -n $(project findPathDependency) ]] ||
    grep -qsiE '[ @]file:|inject-?workspace' pnpm-*.yaml yarn.lock bun.lock .npmrc; then
    inputs=(-true)
  fi

  {
    node -p 'process.version + process.arch'
    echo "$manager ${versions[$manager]}"
    env | grep '^NPM_CONFIG_' | LC_ALL=C sort || true
    cat /etc/os-release "$0"
    find . -name node_modules -prune -o -type f \( "${inputs[@]}" \) -print0 | LC_ALL=C sort -z | xargs -0 sha256sum
  } | sha256sum
}

# Before version 4, Yarn caches a local archive by its path, and would install the old contents.
clean_yarn_cache_if_archives_changed() {
  local record=$BUILD_CACHE/archives sums
  [[ ${versions[yarn]} == [0-3].* ]] || return 0
  sums=$(find . -name node_modules -prune -o -type f \( -name '*.tgz' -o -name '*.tar.gz' -o -name '*.tar' \) -print0 |
    LC_ALL=C sort -z | xargs -0 -r sha256sum)
  [[ $sums != "$(cat "$record" 2>/dev/null)" ]] || return 0
  # The variable protects a .yarn/cache that belongs to the sources.
  YARN_ENABLE_GLOBAL_CACHE=true yarn cache clean
  echo "$sums" >"$record"
}

# run_install LOCK_FILE: each manager copies from its cache, so that no script can change that.
run_install() {
  local options
  case $manager in
    pnpm)
      options=(--no-frozen-lockfile)
      if [[ -n $1 ]]; then options=(--frozen-lockfile); fi
      # With its cache of side effects, pnpm would skip the scripts of dependencies.
      pnpm install --prod=false "${options[@]}" --config.side-effects-cache=false --config.package-import-method=clone-or-copy
      ;;
    yarn)
      clean_yarn_cache_if_archives_changed
      if is_modern_yarn; then
        yarn install ${1:+--immutable}
      else
        yarn install --frozen-lockfile --non-interactive --production=false
      fi
      ;;
    bun) bun install ${1:+--frozen-lockfile} --backend=copyfile ;;
    npm)
      if [[ -n $1 ]]; then npm ci --include=dev --prefer-offline; else npm install --include=dev --no-save --prefer-offline; fi
      ;;
  esac
}

# Installs afresh, and keeps the result under the key $1 if no script could make the next one differ.
install_dependencies() {
  local lock_file script
  lock_file=$(project lockFileOf "$manager")
  project checkSiblings "$manager"
  project checkLocalArchives "$manager"
  if [[ -z $lock_file ]]; then
    echo 'There is no lock file, so the newest versions are installed. Commit one to get those that you have tested.'
  fi
  echo "Installing the dependencies with $manager ${versions[$manager]} for Node.js $(node --version)"
  rm -rf "$INSTALLED"
  run_install "$lock_file"

  script=$(project findInstallScript)
  if [[ -n $script ]]; then
    echo "The next build installs again, because $script has an installation script."
    return
  fi
  # Each member can have a node_modules of its own. The key comes last, and marks a complete copy.
  mkdir -p "$INSTALLED/files"
  find . -name node_modules -prune -print0 | xargs -0 -r cp -a --parents -t "$INSTALLED/files"
  if [[ -z $lock_file ]]; then lock_file=$(project lockFileOf "$manager"); fi
  if [[ -n $lock_file ]]; then cp "$lock_file" "$INSTALLED/files"; fi
  echo "$1" >"$INSTALLED/key"
}

reuse_dependencies() {
  echo 'The dependencies are unchanged, so they are not installed again.'
  # Hard links are faster, but a script that changed a file would change the kept one too.
  local how=--link
  if any_manifest_has '"build" *:'; then how=--reflink=auto; fi
  cp -a --remove-destination "$how" "$INSTALLED/files/." .
}

run_builds() {
  local order folders folder
  order=$(project buildOrder "$manager" "$member")
  mapfile -t folders < <(printf %s "$order")
  for folder in "${folders[@]}"; do
    if [[ $folder != . ]]; then echo "Building $folder"; fi
    # The script may install the packages of a subfolder, and then needs their devDependencies too.
    (cd "$folder" && NODE_ENV=production NODE_OPTIONS=$BUILD_NODE_OPTIONS npm_config_include=dev "$manager" run build)
  done
}

remove_dev_dependencies() {
  if is_modern_yarn && [[ " ${shipped[*]} " == *' yarn '* ]]; then
    echo 'The devDependencies stay, because Yarn runs no script without them.'
    return
  fi
  project removeDevDependencies
  find . -path '*/node_modules/*' -xtype l -delete
}

# Lets the units call the package manager $1 through node_modules/.bin, which is in their PATH.
ship_manager() {
  local folder=node_modules/.package-managers/$1 settings program name
  settings=$(settings_of "$1")
  mkdir -p "$folder" node_modules/.bin
  cp -a "${prefixes[$1]}/." "$folder"
  for program in "$folder"/bin/*; do
    name=${program##*/}
    rm -f "node_modules/.bin/$name"
    cat >"node_modules/.bin/$name" <<TEXT
#!/bin/sh
top=\$(cd "\$(dirname "\$0")/../.." && pwd)
export ${settings//=node_modules/=\"\$top\"/node_modules}
exec "\$top/$program" "\$@"
TEXT
    chmod +x "node_modules/.bin/$name"
  done
}

link_pinned_npm() {
  local name
  mkdir -p node_modules/.bin
  for name in npm npx; do
    if [[ ! -e node_modules/.bin/$name ]]; then ln -s "$NPM_HOME/bin/$name-cli.js" "node_modules/.bin/$name"; fi
  done
}

member=.
shipped=()
omit_dev=false
declare -A prefixes=() versions=()
while (($# > 0)); do
  case $1:${2:-} in
    --member:?*) member=$(realpath -ms --relative-to=. "./$2") && shift ;;
    --ship:pnpm | --ship:yarn | --ship:bun) shipped+=("$2") && shift ;;
    --omit-dev:*) omit_dev=true ;;
    *)
      echo "Cannot use \"$*\". The options in muster.yaml are --member PATH, --ship pnpm|yarn|bun and --omit-dev." >&2
      exit 2
      ;;
  esac
  shift
done

if [[ $member != . && ! -f $member/package.json ]]; then
  echo "The sources have no $member/package.json. Correct --member or source: in muster.yaml." >&2
  exit 1
fi

provide_pinned_npm
manager=$(project chooseManager "$member")
for name in "$manager" "${shipped[@]}"; do provide_manager "$name"; done
configure_manager

if [[ -f $member/package.json ]]; then
  key=$(dependencies_key)
  if [[ -f $INSTALLED/key && $(<"$INSTALLED/key") == "$key" ]]; then reuse_dependencies; else install_dependencies "$key"; fi
  run_builds
  if $omit_dev; then remove_dev_dependencies; fi
else
  echo 'There is no package.json, so nothing is installed.'
fi

# The pinned npm would refuse to run scripts if "devEngines" asks for another.
if [[ -v prefixes[npm] ]]; then shipped+=(npm); fi
for name in "${shipped[@]}"; do ship_manager "$name"; done
link_pinned_npm

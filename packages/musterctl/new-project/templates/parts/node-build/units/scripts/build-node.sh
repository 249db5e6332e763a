#!/bin/bash
# Installs the dependencies, and runs the script "build" of package.json if there is one.
# "musterctl apply" runs this on a machine, in a copy of the sources. $BUILD_CACHE survives between
# builds, and keeps the installed packages until the files that describe them change.
# With --omit-dev, npm removes the devDependencies afterwards.
set -euo pipefail
shopt -s inherit_errexit

NODE_HOME=/srv/my-app-node
NPM_HOME=/srv/my-app-npm
TOOLS=$BUILD_CACHE/tools
INSTALLED=$BUILD_CACHE/installed

export PATH=$TOOLS/bin:$NODE_HOME/bin:$PATH
# Addons compile against the headers of this Node.js, which node-gyp would otherwise download.
export npm_package_config_node_gyp_nodedir=$NODE_HOME
export npm_config_audit=false npm_config_fund=false npm_config_update_notifier=false
# The sources have no .git for hooks, and with CI some tools fail for mere warnings.
export HUSKY=0 LEFTHOOK=0
unset CI

# Prints the value of a JavaScript expression about package.json, which it knows as `manifest`.
read_manifest() {
  node -p "const manifest = require('./package.json'); $1 ?? ''"
}

# find_sources TEST...: prints the matching paths outside of node_modules, each ended by NUL.
find_sources() {
  find . -name node_modules -prune -o \( "$@" \) -print0 | LC_ALL=C sort -z
}

any_manifest_has() {
  grep -rqE --include=package.json --exclude-dir=node_modules "$1" .
}

# Prints the project's package manager as NAME or NAME@VERSION. npm is always the pinned one.
choose_manager() {
  local declared
  declared=$(read_manifest 'manifest.packageManager?.split("+")[0]')

  if [[ $declared == pnpm@* || $declared == yarn@* ]]; then
    echo "$declared"
  elif [[ -f package-lock.json || -f npm-shrinkwrap.json ]]; then
    echo npm
  elif grep -qsE "^lockfileVersion: '?5" pnpm-lock.yaml; then
    echo pnpm@7
  elif grep -qsE "^lockfileVersion: '?6" pnpm-lock.yaml; then
    echo pnpm@8
  elif [[ -f pnpm-workspace.yaml ]]; then
    echo pnpm@10
  elif [[ -f pnpm-lock.yaml ]]; then
    # Version 10 has the same lock file, but compiles no addon that has not been approved.
    echo pnpm@9
  elif grep -qs '^__metadata:' yarn.lock; then
    echo yarn@4
  elif [[ -f yarn.lock ]]; then
    echo yarn@1
  else
    echo npm
  fi
}

# Puts npm, node-gyp and the package manager $1 into PATH.
provide_tools() {
  local package=$1
  mkdir -p "$TOOLS/bin"
  ln -sf "$NPM_HOME/bin/npm-cli.js" "$TOOLS/bin/npm"
  ln -sf "$NPM_HOME/bin/npx-cli.js" "$TOOLS/bin/npx"
  ln -sf "$NPM_HOME/node_modules/node-gyp/bin/node-gyp.js" "$TOOLS/bin/node-gyp"
  # The node-gyp of older package managers knows only this name, of which npm 11 warns.
  if [[ $package != npm ]] || ! grep -qs npm_package_config_node_gyp "$NPM_HOME/node_modules/node-gyp/lib/node-gyp.js"; then
    export npm_config_nodedir=$NODE_HOME
  fi
  if [[ $package == npm ]]; then return; fi

  local prefix=$TOOLS/$package
  if [[ $package == yarn@[2-9]* ]]; then package=@yarnpkg/cli-dist@${package#yarn@}; fi
  if [[ ! -e $prefix/complete ]]; then
    npm install --global --loglevel=error --prefix "$prefix" "$package"
    touch "$prefix/complete"
  fi
  PATH=$prefix/bin:$PATH

  # "node" alone cannot load the packages of Yarn's Plug'n'Play.
  if [[ $package == @yarnpkg/* ]]; then
    export YARN_NODE_LINKER=node-modules YARN_INSTALL_STATE_PATH=$PWD/node_modules/.yarn-install-state.gz
    export YARN_ENABLE_TELEMETRY=0
  fi
  if [[ -n ${NPM_CONFIG_REGISTRY:-} ]]; then
    export pnpm_config_registry=$NPM_CONFIG_REGISTRY YARN_NPM_REGISTRY_SERVER=$NPM_CONFIG_REGISTRY
  fi
}

# Prints a checksum of everything that decides what gets installed.
dependencies_key() {
  local inputs=(
    -name package.json -o -name package-lock.json -o -name npm-shrinkwrap.json -o -name 'pnpm-*.yaml'
    -o -name yarn.lock -o -name .npmrc -o -name '.yarnrc*' -o -name '.pnpmfile.*' -o -name '*.patch'
    # The installation of Prisma generates its client from the schema.
    -o -name '*.prisma'
  )
  # Any file may belong to a local package, of which the installation can have a copy.
  if any_manifest_has '": *"file:'; then inputs=(-true); fi

  {
    node -p 'process.version + process.arch'
    cat /etc/os-release "$NPM_HOME/package.json" "$0"
    find_sources -type f \( "${inputs[@]}" \) | xargs -0 sha256sum
  } | sha256sum
}

# Runs the package manager $1. If node_modules is complete, that only runs the project's own scripts.
run_install() {
  case $1 in
    pnpm@*) pnpm install --frozen-lockfile --prod=false --config.optimistic-repeat-install=false ;;
    yarn@1*) yarn install --frozen-lockfile --non-interactive --production=false ;;
    yarn@*) yarn install --immutable ;;
    *)
      if [[ ! -d node_modules && (-f package-lock.json || -f npm-shrinkwrap.json) ]]; then
        npm ci --include=dev
      else
        npm install --include=dev --no-save --prefer-offline
      fi
      ;;
  esac
}

# Installs afresh with the package manager $1, and keeps the result under the key $2.
install_dependencies() {
  if [[ $1 == npm && ! -f package-lock.json && ! -f npm-shrinkwrap.json ]]; then
    echo 'There is no lock file of npm, pnpm or Yarn, so the newest versions are installed. Commit one to get those that you have tested.'
  fi
  echo "Installing the dependencies with $1 for Node.js $(node --version)"
  rm -rf "$INSTALLED"
  run_install "$1"

  # Each workspace can have a node_modules of its own. The key comes last, and marks a complete copy.
  mkdir -p "$INSTALLED/files"
  find . -name node_modules -prune -print0 | xargs -0 -r cp -a --parents -t "$INSTALLED/files"
  echo "$2" >"$INSTALLED/key"
}

reuse_dependencies() {
  echo 'The dependencies are unchanged, so they are not installed again.'

  # Hard links are faster, but a script that changed a file would change the kept one too.
  local how=--link
  if any_manifest_has '"(build|(pre|post)?install|prepare)" *:'; then how=--reflink=auto; fi
  cp -a "$how" "$INSTALLED/files/." .

  # These scripts can generate files from the sources, which have changed.
  if ! any_manifest_has '"((pre|post)?install|prepare)" *:'; then return; fi
  if [[ $1 == yarn@[2-9]* ]]; then run_postinstall_of_workspaces; else run_install "$1"; fi
}

# From version 2 on, Yarn remembers that it has run these scripts.
run_postinstall_of_workspaces() {
  local folders folder
  folders=$(yarn workspaces list --json | sed -E 's/.*"location":"([^"]*)".*/\1/')
  while read -r folder; do
    if grep -q '"postinstall" *:' "$folder/package.json"; then (cd "$folder" && yarn run postinstall </dev/null); fi
  done <<<"$folders"
}

remove_dev_dependencies() {
  # npm would write into this file, which may be a hard link to the kept one.
  if [[ -f node_modules/.package-lock.json ]]; then
    cp node_modules/.package-lock.json node_modules/.package-lock.new
    mv node_modules/.package-lock.new node_modules/.package-lock.json
  fi
  npm prune --omit=dev --no-save --ignore-scripts --prefer-offline
}

# Lets the units call npm and npx through node_modules/.bin, which is in their PATH.
link_npm() {
  local name
  mkdir -p node_modules/.bin
  for name in npm npx; do
    if [[ ! -e node_modules/.bin/$name ]]; then ln -s "$NPM_HOME/bin/$name-cli.js" "node_modules/.bin/$name"; fi
  done
}

if [[ ! -f package.json ]]; then
  echo 'There is no package.json, so nothing is installed.'
  link_npm
  exit
fi

manager=$(choose_manager)
provide_tools "$manager"

key=$(dependencies_key)
# An addon among the sources is compiled outside of node_modules, so the kept copy lacks it.
own_addon=$(find . -name binding.gyp -print -quit)
if [[ -z $own_addon && -f $INSTALLED/key && $(<"$INSTALLED/key") == "$key" ]]; then
  reuse_dependencies "$manager"
else
  install_dependencies "$manager" "$key"
fi

build_script=$(read_manifest 'manifest.scripts?.build')
if [[ -n $build_script ]]; then
  # The script may install the packages of a subfolder, and then needs their devDependencies too.
  NODE_ENV=production npm_config_include=dev "${manager%@*}" run build
fi

if [[ ${1:-} == --omit-dev && $manager == npm ]]; then remove_dev_dependencies; fi
link_npm

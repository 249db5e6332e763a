# shellcheck shell=bash
# Builds one image with podman, and saves it as an OCI folder. builder.sh runs it as root, in a copy
# of the context, and in mount and PID namespaces of its own, so that nothing outlives it.
#
# Arguments: the image's tag, the folder for the output, the text of the Dockerfile, the names of the
# variables that it gets as secrets, and the flags for `podman build`.
set -euo pipefail

readonly tag=$1 output=$2 dockerfile=$3 secrets=$4
shift 4

# The project has a store of its own, so that removing the folder removes all that builds have left.
# Without the flags for cgroups, each RUN step gets a scope outside of the builder and its limits.
store() {
  podman --root "$BUILD_CACHE/storage" --runroot /dev/shm/run --tmpdir /dev/shm/tmp \
    --events-backend none --cgroup-manager cgroupfs --runtime crun \
    --runtime-flag cgroup-manager=disabled --runtime-flag root=/dev/shm/crun "$@"
}

# As in Docker, a short name is one of Docker Hub, even if the system has an alias for it. The
# machine's mirrors still apply.
use_docker_hub() {
  local folder=$HOME/.config/containers/registries.conf.d
  mkdir -p "$folder"
  {
    echo 'unqualified-search-registries = ["docker.io"]'
    echo '[aliases]'
    { cat /etc/containers/registries.conf.d/*shortnames.conf 2>/dev/null || true; } |
      sed -n 's/^ *\("[^"]*"\) *=.*/\1 = ""/p' | sort -u
  } >"$folder/docker-hub.conf"
}

# Without REGISTRY_AUTH_FILE, the login is root's, as it is for units.
use_login_of_root() {
  ln -sfn /root/.docker "$HOME/.docker"
  ln -sfn /root/.config/containers/auth.json "$HOME/.config/containers/auth.json"
}

# podman keeps `RUN --mount=type=cache` in TMPDIR, which each build empties.
keep_cache_mounts() {
  mkdir -p "$BUILD_CACHE/mounts"
  ln -s "$BUILD_CACHE/mounts" "$TMPDIR/buildah-cache-0"
}

# An interrupted build leaves its working containers, which keep their images.
remove_containers() {
  store ps --all --external --quiet | while read -r id; do store rm --force "$id" >/dev/null; done
}

# podman would reuse a step that has run with another value of a secret. `--no-cache` is not enough,
# because the next build could find that step again.
forget_layers_of_old_secrets() {
  local record=$BUILD_CACHE/secrets-${tag##*:} name sum
  sum=$(for name in $secrets; do printf '%s=%s\0' "$name" "${!name}"; done | sha256sum)
  if [[ -f $record && $(<"$record") != "$sum" ]]; then
    echo 'A secret has changed, so the cached layers are not used.'
    store rmi --all --force >/dev/null
  fi
  echo "$sum" >"$record"
}

# Prints the Dockerfile with a digest of each argument's value in the name that musterctl has put
# before its ARG, so that podman reuses no step that has had another value.
print_dockerfile() {
  local text=$dockerfile flag argument name sum
  for flag in "$@"; do
    [[ $flag == --build-arg=* ]] || continue
    argument=${flag#*=}
    name=${argument%%=*}
    [[ $argument == *=* ]] || argument+="=${!name}"
    sum=$(printf %s "$argument" | sha256sum)
    text=${text//"MUSTER_ARG_${name}__"/MUSTER_ARG_${name}__${sum:0:12}}
  done
  printf %s "$text"
}

if ! command -v crun >/dev/null; then
  echo "Building an image needs crun: run \"musterctl setup $HOSTNAME --install crun\"."
  exit 127
fi
use_docker_hub
use_login_of_root
keep_cache_mounts
remove_containers
forget_layers_of_old_secrets

print_dockerfile "$@" >"$TMPDIR/Dockerfile"
# musterctl has applied .dockerignore already. If the registry does not answer, `newer` takes the
# base image of the last build.
store build --format docker --network host --pull=newer --ignorefile /dev/null \
  --tag "$tag" --file "$TMPDIR/Dockerfile" "$@" .
rm -rf -- "$output"
store save --quiet --format oci-dir --output "$output" "$tag"
# Earlier stages have no tag either, so a prune without an age would empty the cache.
store image prune --force --filter until=168h >/dev/null || true

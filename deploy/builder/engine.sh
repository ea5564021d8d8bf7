# shellcheck shell=bash
# The part of deploy/quickstart.sh that talks to podman or docker. Uses that script's as_root, fail and proxy_variables.
# See docs/decisions/048-quickstart-in-a-container.md.

builder_image=localhost/cairn-builder
builder_base=${CAIRN_BUILD_BASE:-docker.io/library/debian:12-slim}
builder_micromamba=${CAIRN_MICROMAMBA:-docker.io/mambaorg/micromamba:2}
engine=()  # the command, set by choose_engine

installed_engines() {
  local name
  for name in ${CAIRN_ENGINE:-podman docker}; do
    if command -v "$name" >/dev/null; then echo "$name"; fi
  done
}

ask_engine() {
  "${engine[0]}" timeout --foreground --kill-after=5 60 "${engine[@]:1}" info >/dev/null && return
  [ $? != 124 ] || echo "no answer within a minute"
  return 1
}

# choose_engine as_user|as_root: finds an engine that responds, or ends the script.
choose_engine() {
  local as_owner=$1 name error errors=
  for name in $(installed_engines); do
    engine=("$as_owner" "$name")
    if error=$(ask_engine 2>&1); then return; fi
    # Only root and the group docker can open Docker's socket. sudo would drop the variable, and reach another engine.
    if [[ $name == docker && ${error,,} == *"permission denied"* ]]; then
      engine=(as_root env ${DOCKER_HOST:+"DOCKER_HOST=$DOCKER_HOST"} docker)
      echo "Docker refuses this user; trying it as root."
      if error+=$'\n'$(ask_engine 2>&1); then return; fi
    fi
    errors+="
  $name is installed, but '$name info' fails:
    ${error//$'\n'/$'\n'    }"
  done
  [ -z "$errors" ] || fail "on this system, Cairn is built in a container, but no container engine responds.$errors
  Start Docker's engine ('sudo systemctl start docker'), or install or repair podman. Then run this script again."
  fail "on this system, Cairn is built in a container, which needs ${CAIRN_ENGINE:-podman or docker}.
  Install it, for example with 'sudo apt-get install podman' or 'sudo dnf install podman', and run this script again.
  Or use a release that 'deploy/build-packages.sh --portable' has built on another machine: see docs/install.md."
}

# prepare_image CLONE: needs the network only if the image is missing or outdated.
prepare_image() {
  local deploy=$1/deploy inputs proxies=()
  inputs=$(cat - "$deploy/builder/Containerfile" "$deploy"/install-{deps,toolchain}.sh <<<"$builder_base" | sha256sum | cut -c1-16)
  if [[ $("${engine[@]}" image inspect "$builder_image" 2>/dev/null) == *"$inputs"* ]]; then
    echo "The image $builder_image is up to date."
    return
  fi
  # podman passes them unasked. Docker takes the values from its environment, and keeps them out of the image.
  if [ "${engine[-1]}" = docker ]; then proxies=("${proxy_variables[@]/#/--build-arg=}"); fi
  # The host's network needs no further program, and reaches the same proxies and name servers as the user.
  "${engine[@]}" build --no-cache --force-rm --network host "${proxies[@]}" --build-arg "BASE=$builder_base" \
    --build-arg "MICROMAMBA=$builder_micromamba" \
    --label "cairn.inputs=$inputs" --tag "$builder_image" --file "$deploy/builder/Containerfile" "$deploy" ||
    fail "${engine[-1]} could not build the image, which needs $builder_base, $builder_micromamba, and packages of Debian and conda-forge.
  See 'Quick start in a container' in docs/local.md."
}

# build_in_container as_user|as_root CLONE: writes CLONE/build/release/{bin,lib}.
build_in_container() {
  local as_owner=$1 clone=$2 run_options=()
  "$as_owner" mkdir -p "$clone/build/container" "$clone/build/release"
  if [ -t 0 ] && [ -t 1 ]; then run_options+=(--interactive --tty); fi
  if [ -n "${CMAKE_BUILD_PARALLEL_LEVEL:-}" ]; then run_options+=(--env "CMAKE_BUILD_PARALLEL_LEVEL=$CMAKE_BUILD_PARALLEL_LEVEL"); fi
  # label=disable: SELinux lets the container use the clone, whose labels stay unchanged.
  # --userns host: overrides a configuration that would leave the clone's owner without an id in the container.
  "${engine[@]}" run --rm "${run_options[@]}" --network none --security-opt label=disable --userns host \
    --volume "$clone:/source:ro" --volume "$clone/build/container:/source/build" --volume "$clone/build/release:/out" \
    "$builder_image" /source/deploy/builder/inside.sh "$clone/build/release" ||
    fail "the build in ${engine[-1]} has ended with status $?. If memory ran out (137), set CMAKE_BUILD_PARALLEL_LEVEL=1.
  If the container did not start (125 to 127), repair ${engine[-1]}, or choose another engine with CAIRN_ENGINE."
}

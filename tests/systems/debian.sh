#!/usr/bin/env bash
# Follows the README on a fresh Debian, as an ordinary user with sudo. Needs root and debootstrap.
#
#   tests/systems/debian.sh RELEASE STEP...      such as: testing fresh try test package container
#
# fresh      makes a minimal system in build/systems/RELEASE, clones HEAD into the user's home, and
#            installs CMake as the manual says; on Debian 12 and 13 also GCC, with this machine's
#            micromamba
# try        runs tools/try, and uses its six nodes
# test       runs tools/test
# package    runs tools/package; then installs the package on another minimal system, and queries it
# container  builds tools/install/Containerfile with buildah on the minimal system, and queries it
# shell      runs standard input as the user, in the clone
# remove     deletes the systems
#
# DEBIAN_MIRROR names another mirror than debootstrap's default. APT_SETTINGS is added to apt's
# configuration in the new system: a mirror that is a snapshot needs
# 'Acquire::Check-Valid-Until "false";'.
set -euo pipefail
cd "$(dirname "$0")/../.."

if [ $# -lt 2 ]; then
    sed -n '2,/^set /{/^set /d;s/^# \{0,1\}//;p}' "$0" >&2
    exit 2
fi
release=$1
home=$PWD/build/systems/$release
base=$home/base # the minimal system, which is only ever copied
root=$home/root

# inside ROOT COMMAND...: runs the command as root in that system. No process or mount outlives it.
# Unlike chroot, pivot_root lets programs make user namespaces, which browsers and tests do.
inside()
{
    # shellcheck disable=SC2016
    unshare --mount --pid --fork --kill-child bash -ec '
        mount --bind "$1" "$1" && cd "$1"
        mount -t proc proc proc && mount --rbind /sys sys && mount --rbind /dev dev
        mount -t tmpfs shm dev/shm
        pivot_root . mnt && umount -l /mnt
        env -i PATH=/usr/sbin:/usr/bin "${@:2}"
        exit # this shell stays the first process, which reaps orphans' inside "$@"
}

# as_user: runs standard input with the PATH and the rights of an ordinary user.
as_user()
{
    inside "$root" su --login user --command "cd helenus && set -euxo pipefail && $(cat)"
}

# The system reaches the network as this machine does.
share_network()
{
    local file
    for file in /etc/resolv.conf /etc/hosts /etc/pip.conf /etc/apt/apt.conf.d/*proxy* \
        /usr/local/share/ca-certificates/*; do
        [ ! -e "$file" ] || cp --dereference --recursive --parents "$file" "$base"
    done
    echo "${APT_SETTINGS-}" >"$base/etc/apt/apt.conf.d/99test"
    inside "$base" update-ca-certificates
}

step_remove()
{
    rm -rf --one-file-system "$home"
}

step_fresh()
{
    step_remove
    mkdir -p "$home"
    debootstrap --variant=minbase --include=ca-certificates "$release" "$base" ${DEBIAN_MIRROR-}
    share_network
    rm -f "$base"/var/cache/apt/archives/*.deb
    cp -a "$base" "$root"
    inside "$root" sh -ec 'apt-get update -q
        DEBIAN_FRONTEND=noninteractive apt-get install -qy --no-install-recommends sudo git pipx
        useradd --create-home --shell /bin/bash user
        echo "user ALL=(ALL) NOPASSWD: ALL" >/etc/sudoers.d/user'
    git bundle create -q "$root/tmp/helenus.bundle" HEAD
    inside "$root" su --login user --command 'git clone -q /tmp/helenus.bundle helenus'
    as_user <<<'pipx install cmake && pipx ensurepath'
    if [[ $(<"$root/etc/debian_version") =~ ^1[23]\. ]]; then
        cp "$(type -P micromamba)" "$root/usr/local/bin"
        as_user <<<'tools/compilers && echo "PATH=$PWD/build/compilers/bin:\$PATH" >>~/.profile'
    fi
}

step_try()
{
    as_user <<'END'
tools/try --no-shell
tools/try -e "CREATE KEYSPACE shop WITH replication =
        {'class': 'NetworkTopologyStrategy', 'us-east': 3, 'eu-west': 3};
    CREATE TABLE shop.items (id int PRIMARY KEY, name text);
    CONSISTENCY EACH_QUORUM;
    INSERT INTO shop.items (id, name) VALUES (1, 'kettle');"
[ "$(build/release/bin/nodetool -h 127.0.1.1 status | grep -c '^UN ')" = 6 ]
build/release/bin/nodetool -h 127.0.1.1 repair shop
tools/try -e 'CONSISTENCY ALL; SELECT name FROM shop.items' | grep kettle
tools/try --clean
tools/setup --tier try --check
END
}

step_test()
{
    as_user <<<'tools/test && tools/setup --check'
}

# A script that waits for the node that was just started, and writes and reads a row.
query='for second in $(seq 60); do nodetool statusbinary | grep -qx running && break; sleep 1; done
    cqlsh -e "CREATE KEYSPACE shop WITH replication = {'\''class'\'': '\''SimpleStrategy'\'',
            '\''replication_factor'\'': 1};
        CREATE TABLE shop.items (id int PRIMARY KEY);
        INSERT INTO shop.items (id) VALUES (4711);
        SELECT id FROM shop.items" | grep 4711'

# offline COMMAND...: in a network of its own, where the usual ports are free.
offline()
{
    export -f inside
    unshare --net bash -ec 'ip link set lo up; "$@"' offline "$@"
}

# The second system has no compiler or header, so it shows that the package names all that it needs.
step_package()
{
    local server=$home/server
    as_user <<<tools/package
    rm -rf --one-file-system "$server"
    cp -a "$base" "$server"
    cp "$root"/home/user/helenus/build/release/helenus_*.deb "$server/tmp"
    inside "$server" sh -ec 'apt-get update -q
        DEBIAN_FRONTEND=noninteractive apt-get install -qy /tmp/helenus_*.deb'
    # No systemd runs there: the server is started with the unit's command and user.
    offline inside "$server" sh -exc "setpriv --reuid helenus --regid helenus --clear-groups \
        $(sed -n 's/^ExecStart=//p' "$server/lib/systemd/system/helenus.service") &
        $query"
}

step_container()
{
    local buildah=(buildah --root "$home/images" --runroot "$home/run" --storage-driver vfs) name
    rm -rf --one-file-system "$home/images" "$home/run"
    name=$("${buildah[@]}" from scratch)
    "${buildah[@]}" add --quiet "$name" "$base" /
    "${buildah[@]}" commit --quiet --rm "$name" localhost/base
    "${buildah[@]}" build --isolation chroot --pull-never --build-arg BASE=localhost/base \
        --file tools/install/Containerfile --tag localhost/helenus "$root/home/user/helenus"
    name=$("${buildah[@]}" from --pull-never localhost/helenus)
    offline "${buildah[@]}" run --isolation chroot "$name" -- sh -exc "
        HELENUS_ALLOW_OPEN_ACCESS=true docker-entrypoint.sh &
        trap 'kill \$!' EXIT
        $query"
}

step_shell()
{
    as_user
}

for step in "${@:2}"; do
    if ! declare -F "step_$step" >/dev/null; then
        echo "$0: there is no step $step" >&2
        exit 2
    fi
    "step_$step"
done

# shellcheck shell=bash disable=SC2034
# Sourced by up, down and nodetool. Every setting can be given in the environment.
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
CASSANDRA_HOME=${CASSANDRA_HOME:-$(cd "$here/../.." && pwd)/build/cassandra} # jars and data
CASSANDRA_VERSION=${CASSANDRA_VERSION:-5.0.9}
CLUSTER=${CLUSTER:-reference}
NODE=${NODE:-1} # the node's address is 127.0.0.$NODE
NODE_DIR=${NODE_DIR:-$CASSANDRA_HOME/$CLUSTER/node$NODE}
case $CASSANDRA_VERSION in
  3.*) # tools/setup --tier long installs this Java
    JAVA=${JAVA:-$(cd "$here/../.." && pwd)/build/java8/bin/java} java_versions='1.8' ;;
  *) JAVA=${JAVA:-$("$here/java17" 2>/dev/null || echo java)} java_versions='11 or 17' ;;
esac
lib=$CASSANDRA_HOME/lib/$CASSANDRA_VERSION

# JDK internals that Cassandra and its tools reach into.
modules=()
for name in java.base/{jdk.internal.{misc,ref},sun.nio.ch,java.lang.{ref,reflect}} \
  java.rmi/sun.rmi.{registry,server} java.management.rmi/com.sun.jmx.remote.internal.rmi \
  java.sql/java.sql jdk.attach/sun.tools.attach \
  jdk.compiler/com.sun.tools.javac.file jdk.unsupported/sun.misc; do
  modules+=("--add-exports=$name=ALL-UNNAMED")
done
for name in java.base/java.{io,lang,lang.module,lang.reflect,math,net,nio} \
  java.base/{java.{util,util.concurrent,util.concurrent.atomic},sun.nio.ch} \
  java.base/jdk.internal.{loader,math,module,ref,reflect,util.jar} java.rmi/sun.rmi.transport.tcp \
  jdk.management/com.sun.management.internal jdk.compiler/com.sun.tools.javac; do
  modules+=("--add-opens=$name=ALL-UNNAMED")
done
[ "$java_versions" != 1.8 ] || modules=()

# Prints the pid of the node in directory $1; fails when it is not running.
running() {
  local pid
  pid=$(cat "$1/pid" 2>/dev/null) &&
    grep -zqxF -- "-Dcassandra.storagedir=$1" "/proc/$pid/cmdline" 2>/dev/null && echo "$pid"
}

# Asks $1:$2 for its CQL options (an OPTIONS frame, version 4) and expects a SUPPORTED frame.
answers() {
  local reply
  reply=$({ exec 3<>"/dev/tcp/$1/$2" && printf '\4\0\0\0\5\0\0\0\0' >&3 &&
    timeout 2 head -c 5 <&3; } 2>/dev/null | od -An -tx1)
  [ "$reply" = ' 84 00 00 00 06' ]
}

#!/bin/sh
# The first process of the container: turns the variables of Cassandra's official image into options
# of helenusd, gives the data to its user, and becomes the server, so that `docker stop` drains the
# node.
#
#   docker run -e ... helenus                     a node
#   docker run -e ... helenus --log-level debug   a node with more options
#   docker run -e ... helenus cassandra -f        a node, as compose files for Cassandra say it
#   docker run -it helenus cqlsh HOST             another program
#
# A node needs HELENUS_PASSWORD, HELENUS_PASSWORD_FILE or HELENUS_ALLOW_OPEN_ACCESS, unless its
# options say how clients are admitted.
set -eu

case ${1-} in
'' | -*) ;;
helenusd | cassandra) shift ;;
*) exec "$@" ;;
esac

own_address()
{
    found=$(ip -4 addr show scope global | awk '$1 == "inet" { sub(/\/.*/, "", $2); print $2; exit }')
    if [ -z "$found" ]; then
        found=$(ip -6 addr show scope global | awk '$1 == "inet6" { sub(/\/.*/, "", $2); print $2; exit }')
    fi
    echo "${found:-127.0.0.1}"
}

note()
{
    echo "helenus: $*" >&2
}

refuse()
{
    note "$@"
    exit 2
}

# Of what Cassandra's script hands to Java, the dead node to be replaced counts here. Who is not
# told of the other properties would believe that they hold.
replaced=
take_java_option()
{
    case $1 in
    -Dcassandra.replace_address=* | -Dcassandra.replace_address_first_boot=*) replaced=${1#*=} ;;
    -Dcassandra.*) note "${1%%=*} has no effect here" ;;
    esac
}

set -f
for word in ${JVM_OPTS-} ${JVM_EXTRA_OPTS-}; do
    take_java_option "$word"
done
set +f
for word; do
    shift
    case $word in
    -f | -R) ;; # in the foreground, also as root: so it is anyway
    -D* | -X*) take_java_option "$word" ;;
    *) set -- "$@" "$word" ;;
    esac
done

listen=${CASSANDRA_LISTEN_ADDRESS:-auto}
if [ "$listen" = auto ]; then
    listen=$(own_address)
fi
broadcast=${CASSANDRA_BROADCAST_ADDRESS:-$listen}
if [ "$broadcast" = auto ]; then
    broadcast=$(own_address)
fi
snitch=${CASSANDRA_ENDPOINT_SNITCH-}

# As there, what the caller gives comes last and wins.
set -- --directory /var/lib/helenus --probe-port 7198 \
    --listen-address "$listen" --broadcast-address "$broadcast" \
    --rpc-address "${CASSANDRA_RPC_ADDRESS:-0.0.0.0}" \
    --broadcast-rpc-address "${CASSANDRA_BROADCAST_RPC_ADDRESS:-$broadcast}" \
    --seeds "${CASSANDRA_SEEDS:-$broadcast}" "$@"
if [ -n "${CASSANDRA_CLUSTER_NAME-}" ]; then
    set -- --cluster-name "$CASSANDRA_CLUSTER_NAME" "$@"
fi
if [ -n "${CASSANDRA_NUM_TOKENS-}" ]; then
    set -- --num-tokens "$CASSANDRA_NUM_TOKENS" "$@"
fi
case ${HELENUS_DYNAMODB_PORT-} in
'' | tcp://*) ;; # Kubernetes sets such a value for a Service named helenus-dynamodb
*) set -- --dynamodb-port "$HELENUS_DYNAMODB_PORT" "$@" ;;
esac
if [ -n "$replaced" ]; then
    set -- --replace-address-first-boot "$replaced" "$@"
fi
if [ -n "$snitch" ]; then
    set -- --endpoint-snitch "$snitch" "$@"
fi
case $snitch in
*GossipingPropertyFileSnitch)
    set -- --data-center "${CASSANDRA_DC:-dc1}" --rack "${CASSANDRA_RACK:-rack1}" "$@"
    ;;
*Ec2* | *Cloud* | *Azure*) # no cloud is asked here
    set -- ${CASSANDRA_DC:+--data-center "$CASSANDRA_DC"} \
        ${CASSANDRA_RACK:+--rack "$CASSANDRA_RACK"} "$@"
    ;;
*)
    if [ -n "${CASSANDRA_DC-}${CASSANDRA_RACK-}" ]; then
        note "CASSANDRA_DC and CASSANDRA_RACK count only with CASSANDRA_ENDPOINT_SNITCH=GossipingPropertyFileSnitch, as in Cassandra"
    fi
    ;;
esac
if [ "${CASSANDRA_START_RPC:-false}" = true ]; then
    note "CASSANDRA_START_RPC: there is no Thrift server, as in Cassandra since 4.0; CQL is served on port 9042"
fi
if [ -e /etc/helenus/helenus.yaml ]; then
    set -- --config /etc/helenus/helenus.yaml "$@"
fi

if [ -n "${HELENUS_PASSWORD-}" ] && [ -n "${HELENUS_PASSWORD_FILE-}" ]; then
    refuse "set only one of HELENUS_PASSWORD and HELENUS_PASSWORD_FILE"
fi
case ${HELENUS_ALLOW_OPEN_ACCESS:-false} in
true) set -- --allow-open-access "$@" ;;
false) ;;
*) refuse "HELENUS_ALLOW_OPEN_ACCESS must be true or false" ;;
esac
password=${HELENUS_PASSWORD-}
if [ -n "${HELENUS_PASSWORD_FILE-}" ]; then
    password=$(cat "$HELENUS_PASSWORD_FILE")
    [ -n "$password" ] || refuse "$HELENUS_PASSWORD_FILE is empty"
fi
unset HELENUS_PASSWORD
if [ "$password" = cassandra ]; then
    refuse "the password cannot be cassandra: a node that serves other machines never accepts it"
fi
if [ -n "$password" ]; then
    # The node's user may be unable to read a secret, and any user can read a command line. The
    # copy is in memory if the container has /dev/shm.
    copy=$(mktemp -p /dev/shm 2>/dev/null || mktemp)
    printf '%s\n' "$password" >"$copy"
    if [ "$(id -u)" = 0 ]; then
        chown helenus "$copy"
    fi
    set -- --authenticator PasswordAuthenticator --auth-superuser-password-file "$copy" "$@"
fi

# helenusd decides, as the configuration file and the options count too. Its own message does not
# know the variables.
if helenusd "$@" --print-config 2>&1 >/dev/null | grep -q 'authenticator that asks'; then
    refuse "anyone who can reach this container could read and delete all data. Set" \
        "HELENUS_PASSWORD or HELENUS_PASSWORD_FILE to require a login as the superuser" \
        "cassandra, or set HELENUS_ALLOW_OPEN_ACCESS=true to serve clients without one"
fi

# A volume that the containers of a cluster share: the first one puts the key there, by which they
# know each other.
shared=/var/lib/helenus-key
if [ -d $shared ]; then
    if [ -e /var/lib/helenus/internode.key ] && [ ! -e $shared/internode.key ]; then
        cp -p /var/lib/helenus/internode.key $shared/
    fi
    set -- --internode-key-file $shared/internode.key "$@"
fi

if [ "$(id -u)" = 0 ]; then
    find /var/lib/helenus* ! -user helenus -exec chown helenus:helenus {} +
    exec setpriv --reuid helenus --regid helenus --clear-groups --inh-caps=-all helenusd "$@"
fi
exec helenusd "$@"

# shellcheck shell=sh disable=SC2154 # `run` sources this file, and they share variables and functions.
# What a file for ZooKeeper mode needs: its brokers cannot find each other, and its volumes have data without metadata.
# The checks read the settings from $settings, which has the text of a properties file.

# The server skips a folder named .snapshots in a log directory.
aside=.snapshots/zookeeper

given() {
    printf '%s\n' "$settings" | value "$1" -
}

# Prints the metadata directory and the log directories, one to a line.
given_dirs() {
    list=$(given 'log\.dirs')
    list=${list:-$(given 'log\.dir')}
    printf '%s\n' "$(given 'metadata\.log\.dir'),${list:-dohle-data}" | tr ',' '\n' | sed 's/^ *//; s/ *$//' | awk 'NF && !seen[$0]++'
}

has_metadata_log() {
    given_dirs | while IFS= read -r directory; do
        if [ -d "$directory/__cluster_metadata-0" ] || { [ -d "$directory" ] && [ ! -x "$directory" ]; }; then echo "$directory"; fi
    done | grep -q .
}

# Kafka keeps version 0 after a migration to KRaft, so the version alone does not tell.
has_zookeeper_data() {
    [ "$(value version "$1/meta.properties" 2> /dev/null)" = 0 ] && [ ! -e "$1/__cluster_metadata-0" ]
}

# Prints NAME=VALUE for each setting that one broker cannot satisfy. A default proves nothing.
# Files for one broker often lower only the setting for offsets, because they use no transactions.
settings_for_several_brokers() {
    names='offsets.topic.replication.factor default.replication.factor min.insync.replicas'
    [ "$(given 'offsets\.topic\.replication\.factor')" = 1 ] || names="$names transaction.state.log.replication.factor transaction.state.log.min.isr"
    for name in $names; do
        count=$(given "$name")
        if [ "$count" -gt 1 ] 2> /dev/null; then echo "$name=$count"; fi
    done
}

# Prints NAME=VALUE for each broker id above 1. Only one broker of a file has the id 1, so that one may start alone.
ids_of_later_brokers() {
    for name in broker.id node.id; do
        number=$(given "${name%.id}\.id")
        if [ "$number" -gt 1 ] 2> /dev/null; then echo "$name=$number"; fi
    done
}

# Prints an advertised host such as kafka-0 or broker2. Single brokers often have the id 0 or none, so the name is the only sign for those.
# Without ids, kafka1 is the broker that may start alone.
numbered_host() {
    case $1 in 0) first='' ;; '' | -*) first='/[^0-9]0*1$/d' ;; *) return 0 ;; esac
    given 'advertised\.listeners' | tr ',' '\n' | sed -nE 's#^[^:]*://([^.:]*(kafka|broker)[^.:]*[0-9])[.:].*#\1#Ip' | sed "$first" | sed -n 1p
}

# Prints this container's name, such as shop-kafka-2, if Compose has numbered it above 1. The replicas of a service have the same
# settings, so only Docker's DNS tells them apart. A file that gives its broker an id could not be scaled with ZooKeeper either.
later_replica() {
    case $1 in '' | -*) ;; *) return 0 ;; esac
    grep -qs '^nameserver 127\.0\.0\.11$' "$root/etc/resolv.conf" || return 0
    address=$(awk -v name="$(uname -n)" '{ for (i = 2; i <= NF; i++) if ($i == name) { print $1; exit } }' "$root/etc/hosts") || return 0
    [ -n "$address" ] || return 0
    timeout 5 getent -s dns hosts "$address" | sed -nE '1s/^[^ ]+ +([^. ]+[-_][^. ]+[-_]([2-9]|[1-9][0-9]))[.].*/\1/p'
}

# $spell names one of these two. They print each NAME=VALUE in the form in which the user gives settings, after a blank.
as_variables() {
    for pair; do printf ' KAFKA_%s=%s' "$(printf '%s' "${pair%%=*}" | tr '[:lower:].' '[:upper:]_')" "${pair#*=}"; done
}

as_overrides() {
    printf ' --override %s' "$@"
}

# A node that has already run on its own keeps starting, so that its data stays readable.
check_zookeeper_brokers() {
    [ -n "$(given 'zookeeper\.connect')" ] || return 0
    [ -z "$(given 'controller\.quorum\.voters')$(given 'controller\.quorum\.bootstrap\.servers')${KAFKA_INITIAL_CONTROLLERS:-}" ] || return 0
    proof=$(ids_of_later_brokers && settings_for_several_brokers)
    id=$(given '(node|broker)\.id') own=$(given listeners | tr -d ' ') map=$(given 'listener\.security\.protocol\.map' | tr -d ' ')
    own=${own:-PLAINTEXT://:9092} host=$(numbered_host "$id")
    [ -n "$map" ] || map=$(printf '%s\n' "$own" | sed -E 's|([^,:]+)://[^,]*|\1:\1|g')
    replica=$(has_metadata_log || later_replica "$id")
    case $id in '' | -*) id=ID ;; esac
    case ,$own in *,CONTROLLER://*) ;; *) own=$own,CONTROLLER://:PORT ;; esac
    case ,$map in *,CONTROLLER:*) ;; *) map=$map,CONTROLLER:PLAINTEXT ;; esac
    cluster="its own form of these settings, with a free PORT and with all brokers as voters, and run \`docker compose up\`:"
    cluster=$cluster$("$spell" "node.id=$id" process.roles=broker,controller controller.quorum.voters=ID@HOST:PORT,ID@HOST:PORT \
        controller.listener.names=CONTROLLER "listeners=$own" "listener.security.protocol.map=$map")
    if [ -n "$replica" ]; then
        warn "$replica is named like a replica of a scaled service. ZooKeeper is not used, so each replica would be a cluster of its own."
        warn "For a cluster of several, write one service for each broker. Give each $cluster"
        refuse "For a single broker, run \`docker compose up --scale SERVICE=1\`. If the service is not scaled, add this setting, and run" \
            "\`docker compose up\`:$("$spell" broker.id=1)"
    fi
    if [ -z "$proof$host" ] || has_metadata_log; then
        warn "ZooKeeper is not used, so this broker is a cluster of its own. For a cluster of several, give each broker a new volume and $cluster"
        return 0
    fi
    renumbered=broker.id=1
    [ -z "$(given 'node\.id')" ] || renumbered="$renumbered node.id=1"
    # shellcheck disable=SC2046,SC2086 # Each word is a setting.
    {
        warn "this broker expects others, because of${proof:+$("$spell" $proof)}${host:+${proof:+ and} the number in its host name $host}. ZooKeeper is not used, so it would be a cluster of its own."
        warn "For a cluster of several, give each broker $cluster"
        refuse "For a single broker, change these settings, and run \`docker compose up\`:$("$spell" $(printf '%s\n' "$proof" | sed 's/=.*/=1/') ${host:+$renumbered})"
    }
}

# Prints "anonymous" if each of these directories is on an anonymous volume, "other" if one is not, and nothing if the mounts are unknown.
kind_of_volumes() {
    DIRECTORIES=$1 ROOT=$root awk '
        { source[ENVIRON["ROOT"] $5] = $4 }
        END {
            if (NR == 0) exit
            for (i = split(ENVIRON["DIRECTORIES"], paths, "\n"); i > 0; i--) {
                path = paths[i]
                while (!(path in source) && sub(/\/[^\/]*$/, "", path)) continue
                if (!match(source[path], /\/[0-9a-f]+\/_data$/) || RLENGTH != length("//_data") + 64) { print "other"; exit }
            }
            print "anonymous"
        }' "$root/proc/self/mountinfo" 2> /dev/null || true
}

# Without zookeeper.connect, this may be a migrated broker that has lost its metadata log. The server's own error covers that.
check_zookeeper_data() {
    ! has_metadata_log || return 0
    old=$(given_dirs | while IFS= read -r directory; do if has_zookeeper_data "$directory"; then printf '%s\n' "$directory"; fi; done)
    [ -n "$old" ] || return 0
    words=$(printf '%s\n' "$old" | sed "/[^A-Za-z0-9_./-]/s/.*/'&'/" | tr '\n' ' ')
    words=${words% }
    warn "$words belongs to a ZooKeeper cluster, and Dohle cannot serve it. To keep its topics, go back to the earlier image, and migrate to KRaft with Kafka first."
    kind=$(kind_of_volumes "$old")
    if [ "$kind" != other ]; then
        [ -n "$kind" ] && when='Compose has handed over the anonymous volume of the earlier container. To' || when='If that is an anonymous volume, and you want to'
        warn "$when start empty on a new one, run \`docker compose up --renew-anon-volumes SERVICE\`, where SERVICE is the name of this service."
    fi
    if [ "$kind" != anonymous ]; then
        as_root=$(printf '%s\n' "$old" | while IFS= read -r directory; do
            find "$directory/" -maxdepth 1 -type d ! -name lost+found ! -writable 2> /dev/null || true
        done | sed -n "1s/.*/ --user root --env DOHLE_OWNER=$(id -u)/p")
        warn "To start empty on a named volume or a mounted folder, move the old data to its subfolder $aside with" \
            "\`docker compose run --rm --no-deps$as_root --entrypoint /etc/kafka/docker/run SERVICE set-aside $words\`," \
            "where SERVICE is the name of this service. Then start it again."
    fi
    [ -z "$(given 'zookeeper\.connect')" ] || exit 1
}

# set_aside DIRECTORY... moves the data that Kafka wrote in ZooKeeper mode to a subfolder, and gives each directory to DOHLE_OWNER.
# meta.properties goes last, so that the command can be repeated after an interruption.
set_aside() {
    [ $# -gt 0 ] || refuse "usage: run set-aside LOG_DIRECTORY..."
    moved=
    for directory; do
        has_zookeeper_data "$directory" || { warn "$directory has no data of a ZooKeeper cluster, and stays as it is"; continue; }
        target=$directory/$aside count=1
        while [ -e "$target/meta.properties" ]; do count=$((count + 1)) && target=$directory/$aside-$count; done
        mkdir -p "$target"
        find "$directory/" -mindepth 1 -maxdepth 1 ! -name meta.properties ! -name '.snapshot*' ! -name .zfs ! -name lost+found \
            -exec mv --backup=numbered -t "$target" -- {} +
        [ -z "${DOHLE_OWNER:-}" ] || chown "$DOHLE_OWNER" "$directory"
        mv "$directory/meta.properties" "$target"
        echo "moved the data of $directory to $target"
        moved=yes
    done
    [ -n "$moved" ] || exit 1
}
